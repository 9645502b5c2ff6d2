import asyncio
import gzip
import io
import json
import zlib
from typing import Any

import pytest
from yarl import URL

from orchestrator.apiserver.http.encoding.bodies import MAX_BODY_BYTES
from orchestrator.apiserver.http.encoding.gzip_stream import FLUSH_BLOCK
from orchestrator.apiserver.http.server import STOP_SECONDS
from tests.api.custom.definitions import definition
from tests.apiserver.harness import config_map, install_crd
from tests.apiserver.http.harness import TABLE, fetch, open_http_session, start_http_server
from tests.cluster.objects import deployment

pytestmark = pytest.mark.real_loop


async def test_an_object_travels_as_json() -> None:
    async with open_http_session() as session:
        path = "/api/v1/namespaces/default/configmaps"
        code, created = await fetch(session, path, "POST", json=config_map("a", x="1"))
        assert (code, created["kind"], created["data"]) == (201, "ConfigMap", {"x": "1"})
        assert await fetch(session, f"{path}/a") == (200, created)


async def test_a_list_may_be_a_table() -> None:
    async with open_http_session() as session:
        _, table = await fetch(session, "/api/v1/namespaces", headers=TABLE)
        assert table["kind"] == "Table"
        assert table["rows"][0]["cells"][0] == "default"


async def test_a_scale_may_be_a_table() -> None:
    path = "/apis/apps/v1/namespaces/default/deployments"
    async with open_http_session() as session:
        await fetch(session, path, "POST", json=deployment("web", 2))
        _, table = await fetch(session, f"{path}/web/scale", headers=TABLE)
    assert [column["name"] for column in table["columnDefinitions"]] == ["Name", "Desired", "Available", "Age"]
    assert table["rows"][0]["cells"][:3] == ["web", 2, 0]


async def test_a_body_that_is_too_large_is_refused() -> None:
    path, body = "/api/v1/namespaces/default/configmaps", json.dumps(config_map("a")).encode().ljust(MAX_BODY_BYTES)
    headers = {"Content-Type": "application/json"}
    async with open_http_session() as session:
        assert (await fetch(session, path, "POST", data=io.BytesIO(body), headers=headers))[0] == 201
        code, status = await fetch(session, path, "POST", data=io.BytesIO(body + b" "), headers=headers)
        assert (code, status["reason"]) == (413, "RequestEntityTooLarge")


@pytest.mark.parametrize(("name", "code"), [("%64efault", 200), ("%2564efault", 404)])
async def test_a_path_is_decoded_once(name: str, code: int) -> None:
    async with open_http_session() as session, session.get(URL(f"/api/v1/namespaces/{name}", encoded=True)) as response:
        assert response.status == code


async def test_an_unknown_content_type_is_refused() -> None:
    async with open_http_session() as session:
        headers = {"Content-Type": "text/html"}
        code, status = await fetch(session, "/api/v1/namespaces", "POST", data=b"<p>", headers=headers)
        assert (code, status["reason"]) == (415, "UnsupportedMediaType")


async def test_initial_events_end_with_their_bookmark() -> None:
    async with open_http_session() as session:
        query = "watch=true&timeoutSeconds=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
        async with session.get(f"/api/v1/namespaces?{query}&allowWatchBookmarks=true") as response:
            lines = [json.loads(await response.content.readline()) for _ in range(5)]
        assert [line["type"] for line in lines] == ["ADDED"] * 4 + ["BOOKMARK"]
        assert lines[-1]["object"]["metadata"]["annotations"] == {"k8s.io/initial-events-end": "true"}


@pytest.mark.parametrize("selector", ["", "&labelSelector=a%3Db"])
async def test_a_watch_from_an_expired_revision_gets_an_error_event(selector: str) -> None:
    async with start_http_server() as (session, api):
        path = "/api/v1/namespaces/default/configmaps"
        _, first = await fetch(session, path, "POST", json=config_map("a"))
        await fetch(session, path, "POST", json=config_map("b"))
        await api.compact()
        code, event = await fetch(
            session, f"{path}?watch=true&resourceVersion={first['metadata']['resourceVersion']}{selector}"
        )
        assert (code, event["type"], event["object"]["kind"]) == (200, "ERROR", "Status")
        assert (event["object"]["code"], event["object"]["reason"]) == (410, "Expired")


async def test_a_watch_from_a_revision_that_does_not_exist_yet_gets_an_error_event() -> None:
    async with open_http_session() as session:
        query = "watch=true&resourceVersion=999999&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
        code, event = await fetch(session, f"/api/v1/namespaces?{query}")
        assert (code, event["type"], event["object"]["code"]) == (200, "ERROR", 504)


async def test_a_watch_ends_in_order_when_the_http_server_stops() -> None:
    async with start_http_server() as (session, api), session.get("/api/v1/namespaces?watch=true") as response:
        await response.content.readline()
        async with asyncio.timeout(STOP_SECONDS):
            await api.system.stop_actor(api.system.ref("http-server"))
            rest = (await response.content.read()).splitlines()
        assert {json.loads(line)["type"] for line in rest} == {"ADDED"}


async def test_aggregated_discovery_is_named_in_its_content_type() -> None:
    async with open_http_session() as session:
        accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"
        async with session.get("/apis", headers={"Accept": accept}) as response:
            assert response.headers["Content-Type"] == accept.partition(",")[0]


@pytest.mark.parametrize("path", ["/healthz", "/livez", "/readyz", "/livez/ping"])
async def test_a_healthy_server_says_ok(path: str) -> None:
    async with open_http_session() as session, session.get(path) as response:
        assert await response.text() == "ok"


async def test_requests_and_actors_are_counted_in_the_metrics() -> None:
    async with open_http_session() as session:
        await fetch(session, "/api/v1/namespaces/default")
        async with session.get("/metrics") as response:
            lines = (await response.text()).splitlines()
        labels = 'code="200",component="apiserver",dry_run="",group="",resource="namespaces",scope="resource"'
        labels += ',subresource="",verb="GET",version="v1"'
        assert f"apiserver_request_total{{{labels}}} 1.0" in lines
        assert 'podium_actors{kind="ApiServer"} 1.0' in lines


async def test_a_request_line_may_have_hundreds_of_kilobytes() -> None:
    async with open_http_session() as session:
        code, listing = await fetch(session, f"/api/v1/namespaces/default/configmaps?command={'x' * 500_000}")
        assert (code, listing["kind"]) == (200, "ConfigMapList")


async def test_health_checks_are_metrics_too() -> None:
    async with open_http_session() as session, session.get("/metrics/slis") as response:
        assert 'kubernetes_healthcheck{name="etcd",type="readyz"} 1.0\n' in await response.text()


async def test_a_default_of_a_custom_kind_shows_in_objects_that_were_read_before() -> None:
    async with open_http_session() as session:
        names = {"plural": "mugs", "singular": "mug", "kind": "Mug", "listKind": "MugList"}
        schema: dict[str, Any] = {"type": "object", "properties": {"size": {"type": "string"}}}
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
        spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
        definition = {"metadata": {"name": "mugs.example.com"}, "spec": spec}
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        await fetch(session, definitions, "POST", json=definition)
        established = {"status": {"conditions": [{"type": "Established", "status": "True"}]}}
        merge = {"Content-Type": "application/merge-patch+json"}
        path = f"{definitions}/mugs.example.com"
        await fetch(session, f"{path}/status", "PATCH", data=json.dumps(established), headers=merge)
        mugs = "/apis/example.com/v1/mugs"
        mug = {"apiVersion": "example.com/v1", "kind": "Mug", "metadata": {"name": "one"}}
        assert "size" not in (await fetch(session, mugs, "POST", json=mug))[1]
        assert "size" not in (await fetch(session, f"{mugs}/one"))[1]
        schema["properties"]["size"]["default"] = "small"
        await fetch(session, path, "PATCH", data=json.dumps({"spec": {"versions": [version]}}), headers=merge)
        assert (await fetch(session, f"{mugs}/one"))[1]["size"] == "small"
        assert (await fetch(session, mugs))[1]["items"][0]["size"] == "small"


async def test_the_warning_of_a_deprecation_comes_first() -> None:
    body = {"metadata": {"name": "a"}, "x": 1}
    async with (
        open_http_session() as session,
        session.post("/api/v1/namespaces/default/endpoints", json=body) as response,
    ):
        first, second = response.headers.getall("Warning")
        assert "is deprecated" in first
        assert "unknown field" in second


async def test_a_deleted_collection_is_listed_in_the_requested_version() -> None:
    async with open_http_session() as session:
        event = {"metadata": {"name": "e"}, "message": "text", "involvedObject": {"namespace": "default"}}
        await fetch(session, "/api/v1/namespaces/default/events", "POST", json=event)
        _, deleted = await fetch(session, "/apis/events.k8s.io/v1/namespaces/default/events", "DELETE")
        assert [item["note"] for item in deleted["items"]] == ["text"]


@pytest.mark.slow
async def test_a_strategic_patch_of_a_custom_object_is_refused_before_its_options() -> None:
    async with start_http_server() as (session, api):
        defined = definition()
        await install_crd(api, defined)
        path = f"/apis/{defined['spec']['group']}/v1/namespaces/default/crontabs/a?fieldValidation=Maybe"
        headers = {"Content-Type": "application/strategic-merge-patch+json"}
        assert (await fetch(session, path, "PATCH", data=b"{}", headers=headers))[0] == 415


async def test_a_watch_with_initial_events_is_one_gzip_member_and_delivers_each_event_at_once() -> None:
    path = "/api/v1/namespaces/default/configmaps"
    query = "watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
    async with start_http_server() as (session, api):
        await fetch(session, path, "POST", json=config_map("initial", text="a" * 100_000))
        async with session.get(f"{path}?{query}", auto_decompress=False) as response:
            assert response.headers["Content-Encoding"] == "gzip"
            decompressor, compressed, text = zlib.decompressobj(wbits=31), b"", b""
            for line_count in (2, 3):
                while text.count(b"\n") < line_count or not compressed.endswith(FLUSH_BLOCK):
                    compressed += (chunk := await response.content.readany())
                    text += decompressor.decompress(chunk)
                if line_count == 2:
                    assert len(compressed) < 5000
                    await fetch(session, path, "POST", json=config_map("later", text="b" * 100_000))
            await api.system.stop_actor(api.system.ref("http-server"))
            lines = gzip.decompress(compressed + await response.content.read()).splitlines()
    assert [json.loads(line)["type"] for line in lines[:3]] == ["ADDED", "BOOKMARK", "ADDED"]


@pytest.mark.parametrize(
    ("name", "options", "code"), [("/a", {}, 409), ("/a", {"gracePeriodSeconds": 0}, 422), ("", {}, 422)]
)
async def test_the_option_for_unreadable_objects_deletes_no_readable_object(name: str, options: Any, code: int) -> None:
    path = "/api/v1/namespaces/default/configmaps"
    async with open_http_session() as session:
        await fetch(session, path, "POST", json=config_map("a"))
        body = {"ignoreStoreReadErrorWithClusterBreakingPotential": True, **options}
        assert (await fetch(session, path + name, "DELETE", json=body))[0] == code
        assert (await fetch(session, f"{path}/a"))[0] == 200
