"""An API group that a server of the test's own serves behind the API server."""

import asyncio
import base64
import datetime
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp
import pytest
from aiohttp import web
from yarl import URL

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.aggregation.front_proxy import CLIENT_NAME, FrontProxy
from orchestrator.apiserver.aggregation.reading import read_aggregated_document, send_aggregated_request
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Identity, Target, Verb
from orchestrator.pki.certificates import make_ca, make_client_cert, make_serving_cert
from tests.apiserver.harness import ApiServerHarness
from tests.pki.serving import build_server_tls_context
from tests.support.grants import build_binding, build_cluster_role

pytestmark = pytest.mark.real_loop
LOOPBACK = "127.0.0.1"
GROUP, NAME = "wardle.example.com", "v1alpha1.wardle.example.com"
ROOT = f"/apis/{GROUP}/v1alpha1"
FLUNDERS = f"{ROOT}/namespaces/default/flunders"
RESOURCES = {
    "kind": "APIResourceList",
    "groupVersion": f"{GROUP}/v1alpha1",
    "resources": [
        {"name": "flunders", "singularName": "flunder", "namespaced": True, "kind": "Flunder", "verbs": ["list"]},
        {"name": "flunders/status", "singularName": "", "namespaced": True, "kind": "Flunder", "verbs": ["get"]},
    ],
}
OWN_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
DESCRIPTION = {
    "paths": {"/healthz": {}, f"{ROOT}/flunders": {"get": {}}},
    "definitions": {"example.Flunder": {"type": "object"}, OWN_META: {"description": "mine"}},
}
AGGREGATED = {"Accept": "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"}


async def handle_extension_request(request: web.BaseRequest) -> web.StreamResponse:
    """The server of the API group. Its response contains the request and the identity of the caller."""
    assert request.transport is not None
    certificate = request.transport.get_extra_info("peercert")
    if request.path == ROOT:
        return web.json_response(RESOURCES)
    if request.method in ("PATCH", "DELETE"):
        return web.json_response({"request": [request.method, request.content_type, await request.json()]})
    if request.path == "/openapi/v2":
        return web.json_response(DESCRIPTION)
    remote = [[name, value] for name, value in request.headers.items() if name.startswith("X-Remote-")]
    subject = dict(pair for part in certificate["subject"] for pair in part)
    body = (await request.read()).decode()
    echo = {"path": request.raw_path, "host": request.host, "remote": remote, "client": subject["commonName"]}
    return web.json_response({**echo, "body": body}, status=201 if body else 200)


class AggregationHarness(NamedTuple):
    session: aiohttp.ClientSession
    api: ApiServerHarness
    service: dict[str, Any]
    proxy: FrontProxy | None

    async def json(self, path: str, **options: Any) -> Any:
        async with self.session.get(path, **options) as response:
            return await response.json(content_type=None)

    async def discovered(self) -> dict[str, Any]:
        """The group in the aggregated discovery document."""
        items = (await self.json("/apis", headers=AGGREGATED))["items"]
        return next(item for item in items if item["metadata"]["name"] == GROUP)

    async def available(self) -> dict[str, Any]:
        """Register the group and wait for the next condition of its APIService."""
        assert (await self.api.create("apiservices", self.service)).code == 201
        while True:
            stored = await self.api.get("apiservices", NAME)
            if (stored.get("status") or {}).get("conditions"):
                return {key: stored["status"]["conditions"][0][key] for key in ("status", "reason", "message")}
            await asyncio.sleep(0)


@asynccontextmanager
async def run_extension_server(tls: ssl.SSLContext) -> AsyncIterator[int]:
    runner = web.ServerRunner(web.Server(handle_extension_request), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, LOOPBACK, 0, ssl_context=tls).start()
    try:
        yield runner.addresses[0][1]
    finally:
        await runner.cleanup()


@asynccontextmanager
async def start_aggregation(folder: Path, *, authorize: bool = False) -> AsyncIterator[AggregationHarness]:
    now = datetime.datetime.now(datetime.UTC)
    proxies, authority = make_ca(now, "proxies"), make_ca(now, "own")
    client = make_client_cert(proxies, now, CLIENT_NAME)
    tls = build_server_tls_context(make_serving_cert(authority, now, ["sample-api.default.svc"]), proxies, folder)
    tls.verify_mode = ssl.CERT_REQUIRED
    config = ServerConfig(
        authorize=authorize, front_proxy=FrontProxy(proxies.certificate.decode(), client.certificate, client.key)
    )
    async with (
        run_extension_server(tls) as port,
        ApiServerHarness.start(config) as api,
        api.serve_http(config) as api_port,
    ):
        await add_service(api, port)
        async with aiohttp.ClientSession(f"http://{LOOPBACK}:{api_port}") as session:
            yield AggregationHarness(session, api, api_service(authority.certificate), config.front_proxy)


async def add_service(api: ApiServerHarness, port: int) -> None:
    spec = {"ports": [{"name": "api", "port": 7443}]}
    assert (await api.create("services", {"metadata": {"name": "sample-api"}, "spec": spec})).code == 201
    endpoints = {
        "metadata": {"name": "sample-api-1", "labels": {"kubernetes.io/service-name": "sample-api"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [LOOPBACK]}],
        "ports": [{"name": "api", "port": port}],
    }
    assert (await api.create("endpointslices", endpoints)).code == 201


def api_service(authorities: bytes) -> dict[str, Any]:
    spec = {
        "group": GROUP,
        "version": "v1alpha1",
        "service": {"namespace": "default", "name": "sample-api", "port": 7443},
        "caBundle": base64.b64encode(authorities).decode(),
        "groupPriorityMinimum": 2000,
        "versionPriority": 200,
    }
    return {"metadata": {"name": NAME}, "spec": spec}


async def test_requests_reach_the_server_with_the_identity_of_the_user(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        assert await harness.available() == {"status": "True", "reason": "Passed", "message": "all checks passed"}
        forged = {"X-Remote-Group": "system:masters", "X-Remote-Extra-Scopes": "all"}
        url = URL(f"{FLUNDERS}?dryRun=All&a=%2F", encoded=True)
        async with harness.session.post(url, data=b"{}", headers=forged) as response:
            assert response.status == 201
            assert await response.json() == {
                "path": f"{FLUNDERS}?dryRun=All&a=%2F",
                "host": "sample-api.default.svc",
                "remote": [["X-Remote-User", "system:anonymous"], ["X-Remote-Group", "system:unauthenticated"]],
                "client": CLIENT_NAME,
                "body": "{}",
            }


async def test_components_read_from_the_server_with_their_own_identity(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        await harness.available()
        identity, clock = Identity("system:serviceaccount:kube-system:reader", ("a",)), harness.api.system.clock
        target = Target(GROUP, "v1alpha1", "flunders", "default", "*", "ripe/ness")
        echo = await read_aggregated_document(
            harness.api.api, identity, harness.proxy, clock, target, {"labelSelector": "a=b,c"}
        )
        assert echo["path"] == f"{FLUNDERS}/*/ripe%2Fness?labelSelector=a%3Db,c"
        assert echo["remote"] == [["X-Remote-User", identity.user], ["X-Remote-Group", "a"]]
        with pytest.raises(StatusError, match="service unavailable"):
            await read_aggregated_document(
                harness.api.api, identity, harness.proxy, clock, Target("gone.example.com", "v1", "flunders"), {}
            )


async def test_components_patch_and_delete_objects_of_the_server(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        await harness.available()
        connection = (harness.api.api, Identity("collector"), harness.proxy, harness.api.system.clock)
        target = Target(GROUP, "v1alpha1", "flunders", "default", "a")
        patched = await send_aggregated_request(*connection, Verb.PATCH, target, {}, {"metadata": {}})
        assert patched["request"] == ["PATCH", "application/merge-patch+json", {"metadata": {}}]
        deleted = await send_aggregated_request(*connection, Verb.DELETE, target, {}, {"kind": "DeleteOptions"})
        assert deleted["request"] == ["DELETE", "application/json", {"kind": "DeleteOptions"}]


async def test_the_caller_needs_permission(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path, authorize=True) as harness:
        await harness.available()
        async with harness.session.get(FLUNDERS) as response:
            message = (await response.json())["message"]
            assert response.status == 403
        reason = 'cannot list resource "flunders" in API group "wardle.example.com" in the namespace "default"'
        assert message == f'flunders.wardle.example.com is forbidden: User "system:anonymous" {reason}'


async def test_discovery_lists_the_group(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        await harness.available()
        names = [group["name"] for group in (await harness.json("/apis"))["groups"]]
        assert names.index("storagemigration.k8s.io") < names.index(GROUP) < names.index("metrics.k8s.io")
        [item] = [
            entry
            for entry in (await harness.json("/apis", headers=AGGREGATED))["items"]
            if entry["metadata"]["name"] == GROUP
        ]
        [version] = item["versions"]
        [flunders] = version["resources"]
        assert (version["freshness"], flunders["resource"], flunders["scope"]) == ("Current", "flunders", "Namespaced")
        assert [entry["subresource"] for entry in flunders["subresources"]] == ["status"]
        assert (await harness.json(f"/apis/{GROUP}"))["preferredVersion"]["version"] == "v1alpha1"
        assert await harness.json(ROOT) == RESOURCES
        path = f"/openapi/v3{ROOT}"
        assert (await harness.json("/openapi/v3"))["paths"][ROOT[1:]] == {"serverRelativeURL": path}
        assert (await harness.json(path))["path"] == path


async def test_the_openapi_document_has_its_types(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        before = await harness.json("/openapi/v2")
        await harness.available()
        after = await harness.json("/openapi/v2")
        assert after["paths"].keys() - before["paths"].keys() == {f"{ROOT}/flunders"}
        assert after["definitions"].keys() - before["definitions"].keys() == {"example.Flunder"}
        assert after["definitions"][OWN_META] == before["definitions"][OWN_META]
        protobuf = {"Accept": "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"}
        async with harness.session.get("/openapi/v2", headers=protobuf) as response:
            assert b"example.Flunder" in await response.read()


async def test_a_deleted_group_is_served_no_more(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path) as harness:
        await harness.available()
        await harness.api.delete("apiservices", NAME)
        async with harness.session.get(FLUNDERS) as response:
            assert response.status == 404
        assert GROUP not in [group["name"] for group in (await harness.json("/apis"))["groups"]]


def service_reference(service: str, port: int) -> dict[str, Any]:
    return {"service": {"namespace": "default", "name": service, "port": port}}


@pytest.mark.parametrize(
    ("change", "reason", "message"),
    [
        (service_reference("none", 1), "ServiceNotFound", 'service/none in "default" is not present'),
        (
            service_reference("sample-api", 1),
            "ServicePortError",
            'service/sample-api in "default" is not listening on port 1',
        ),
        ({"caBundle": ""}, "FailedDiscoveryCheck", "certificate signed by unknown authority"),
    ],
)
async def test_a_server_that_cannot_be_reached_is_unavailable(
    tmp_path: Path, change: dict[str, Any], reason: str, message: str
) -> None:
    async with start_aggregation(tmp_path) as harness:
        harness.service["spec"].update(change)
        condition = await harness.available()
        assert (condition["status"], condition["reason"]) == ("False", reason)
        assert message in condition["message"]
        async with harness.session.get(FLUNDERS) as response:
            assert (response.status, (await response.json())["message"]) == (503, "service unavailable")
        [item] = [
            entry
            for entry in (await harness.json("/apis", headers=AGGREGATED))["items"]
            if entry["metadata"]["name"] == GROUP
        ]
        assert item["versions"] == [{"version": "v1alpha1", "resources": [], "freshness": "Stale"}]


async def test_a_forwarded_request_is_authorized_like_a_local_request(tmp_path: Path) -> None:
    async with start_aggregation(tmp_path, authorize=True) as harness:
        await harness.available()
        await harness.api.create("clusterroles", build_cluster_role("named", ["get", "list"], names=["a"]))
        await harness.api.create("rolebindings", build_binding("named", "default", "system:anonymous"))
        for path, code in (
            (f"{FLUNDERS}?fieldSelector=metadata.name=a", 200),
            (f"{FLUNDERS}/a?watch=true", 200),
            (f"{ROOT}/watch/namespaces/default/flunders/a", 403),
            (f"{ROOT}/namespaces//default/flunders/a", 403),
        ):
            async with harness.session.get(path) as response:
                assert response.status == code, path
