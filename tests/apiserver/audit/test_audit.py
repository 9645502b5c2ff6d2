"""The events of requests by mailbox and by HTTPS."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from orchestrator.apiserver.audit.policy import read_policy
from orchestrator.apiserver.audit.settings import AuditSettings, LogSettings
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.limits.list_memory import ListMemory
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.reads import item_slices
from tests.apiserver.harness import ApiServerHarness, config_map, start_api_server

pytestmark = pytest.mark.real_loop
POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitManagedFields: true
rules:
- {level: None, resources: [{resources: [serviceaccounts]}]}
- {level: RequestResponse, resources: [{resources: [configmaps]}]}
- {level: Metadata}
"""


class AuditedServer:
    def __init__(self, api: ApiServerHarness, session: aiohttp.ClientSession) -> None:
        self.api = api
        self.session = session


@asynccontextmanager
async def start_audited_server(folder: Path, *, authorize: bool = False) -> AsyncIterator[AuditedServer]:
    """An API server with its HTTPS front end and an audit log, which is complete when the context ends."""
    (folder / "policy.yaml").write_text(POLICY)
    audit = AuditSettings(read_policy(folder / "policy.yaml"), LogSettings(str(folder / "audit.log")))
    config = ServerConfig(authorize=authorize, audit=audit)
    async with start_api_server(config) as api:
        server = HttpServer(api.api, config)
        actor = await api.system.spawn(partial(lambda: server), name="http-server")
        async with aiohttp.ClientSession(f"http://127.0.0.1:{server.port}") as session:
            yield AuditedServer(api, session)
        await api.system.stop_actor(actor)


def read_events(folder: Path, stage: str = "ResponseComplete", **expected: Any) -> list[Any]:
    lines = [json.loads(line) for line in (folder / "audit.log").read_text().splitlines()]
    return [
        event for event in lines if event["stage"] == stage and all(event[key] == expected[key] for key in expected)
    ]


async def test_writes_of_components_are_recorded(tmp_path: Path) -> None:
    async with start_audited_server(tmp_path) as server:
        await server.api.create("configmaps", config_map("a", x="1"))
        await server.api.create("configmaps", config_map("a", x="1"))
    first, second = read_events(tmp_path, verb="create")
    assert first["user"] == {"username": "admin", "groups": ["system:masters", "system:authenticated"]}
    assert first["requestURI"] == "/api/v1/namespaces/default/configmaps"
    assert first["objectRef"] == {"resource": "configmaps", "namespace": "default", "name": "a", "apiVersion": "v1"}
    assert first["requestObject"]["data"] == first["responseObject"]["data"] == {"x": "1"}
    assert "managedFields" not in first["responseObject"]["metadata"]
    assert first["responseStatus"] == {"metadata": {}, "code": 201}
    assert (second["responseStatus"]["reason"], second["responseStatus"]["code"]) == ("AlreadyExists", 409)
    assert len(read_events(tmp_path, "RequestReceived", auditID=first["auditID"])) == 1


async def test_a_request_by_https_says_where_it_is_from(tmp_path: Path) -> None:
    headers = {"User-Agent": "me", "X-Forwarded-For": "192.0.2.1, nonsense", "Audit-Id": "chosen"}
    async with (
        start_audited_server(tmp_path) as server,
        server.session.get("/api/v1/namespaces/default/pods?limit=1", headers=headers) as response,
    ):
        assert response.headers["Audit-Id"] == "chosen"
    [event] = read_events(tmp_path, auditID="chosen")
    assert (event["level"], event["verb"], event["userAgent"]) == ("Metadata", "list", "me")
    assert event["requestURI"] == "/api/v1/namespaces/default/pods?limit=1"
    assert event["sourceIPs"] == ["192.0.2.1", "127.0.0.1"]
    assert event["user"] == {"username": "system:anonymous", "groups": ["system:unauthenticated"]}
    assert event["annotations"]["authorization.k8s.io/decision"] == "allow"
    assert "responseObject" not in event


@pytest.mark.parametrize(
    ("path", "code", "decision"),
    [
        ("/api/v1/namespaces/default/pods", 403, "forbid"),
        ("/version", 200, "allow"),
        ("/metrics", 403, "forbid"),
        ("/api/v1/nonsense", 403, "forbid"),
        ("/api/v1/namespaces/default/pods/a/log", 403, "forbid"),
    ],
)
async def test_every_answer_is_recorded_once(tmp_path: Path, path: str, code: int, decision: str) -> None:
    async with start_audited_server(tmp_path, authorize=True) as server, server.session.get(path) as response:
        assert response.status == code
    [event] = read_events(tmp_path, requestURI=path)
    assert event["responseStatus"]["code"] == code
    assert event["annotations"]["authorization.k8s.io/decision"] == decision
    assert len(read_events(tmp_path, "RequestReceived", requestURI=path)) == 1


async def test_a_caller_who_is_unknown_is_recorded(tmp_path: Path) -> None:
    async with (
        start_audited_server(tmp_path) as server,
        server.session.get("/api/v1/nodes", headers={"Authorization": "Bearer x"}) as response,
    ):
        assert response.status == 401
    [event] = read_events(tmp_path, "ResponseStarted")
    assert (event["user"], event["verb"], event["responseStatus"]["reason"]) == ({}, "list", "Unauthorized")


async def test_an_impersonated_user_stands_beside_the_caller(tmp_path: Path) -> None:
    headers = {"Impersonate-User": "jane"}
    async with start_audited_server(tmp_path) as server, server.session.get("/api/v1/nodes", headers=headers):
        pass
    [event] = read_events(tmp_path, requestURI="/api/v1/nodes")
    assert event["user"]["username"] == "system:anonymous"
    assert event["impersonatedUser"]["username"] == "jane"


async def test_a_watch_has_a_start_and_an_end(tmp_path: Path) -> None:
    path = "/api/v1/namespaces/default/configmaps?watch=true&fieldSelector=metadata.name%3Da"
    async with start_audited_server(tmp_path) as server, server.session.get(path) as response:
        assert response.status == 200
    [started] = read_events(tmp_path, "ResponseStarted")
    [ended] = read_events(tmp_path, auditID=started["auditID"])
    assert started["verb"] == ended["verb"] == "watch"
    assert started["objectRef"] == ended["objectRef"]
    assert started["responseStatus"] == ended["responseStatus"] == {"metadata": {}, "code": 200}


async def test_nothing_is_recorded_of_what_no_rule_wants(tmp_path: Path) -> None:
    async with start_audited_server(tmp_path) as server:
        await server.api.get("serviceaccounts", "default")
        await server.api.get("configmaps", "a")
    text = (tmp_path / "audit.log").read_text()
    assert "configmaps" in text
    assert "serviceaccounts" not in text


async def test_the_annotations_of_admission_are_recorded(tmp_path: Path) -> None:
    check = {"expression": "false", "message": "no"}
    constraints = {"resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}]}
    constraints["resourceRules"][0]["resources"] = ["configmaps"]
    spec = {"matchConstraints": constraints, "validations": [check], "failurePolicy": "Fail"}
    binding = {"policyName": "p", "validationActions": ["Audit"]}
    async with start_audited_server(tmp_path) as server:
        await server.api.create("validatingadmissionpolicies", {"metadata": {"name": "p"}, "spec": spec})
        await server.api.create("validatingadmissionpolicybindings", {"metadata": {"name": "b"}, "spec": binding})
        assert (await server.api.create("configmaps", config_map("a"))).code == 201
    event = read_events(tmp_path, verb="create")[-1]
    assert "validation.policy.admission.k8s.io/validation_failure" in event["annotations"]


async def test_an_error_that_is_sent_compressed_is_recorded(tmp_path: Path) -> None:
    invalid = config_map("a", **{f"{number}!{'k' * 200}": "" for number in range(300)})
    async with (
        start_audited_server(tmp_path) as server,
        server.session.post("/api/v1/namespaces/default/configmaps", json=invalid) as response,
    ):
        assert (response.status, response.headers["Content-Encoding"]) == (422, "gzip")
        await response.read()
    assert [event["responseStatus"]["code"] for event in read_events(tmp_path, verb="create")] == [422]


async def test_the_items_of_a_list_are_recorded_without_managed_fields(tmp_path: Path) -> None:
    async with start_audited_server(tmp_path) as server:
        await server.api.create("configmaps", config_map("a", x="1"))
        await server.api.list("configmaps")
    [item] = read_events(tmp_path, verb="list")[0]["responseObject"]["items"]
    assert (item["kind"], item["data"], "managedFields" in item["metadata"]) == ("ConfigMap", {"x": "1"}, False)


async def test_pod_security_records_violations_of_the_audit_level(tmp_path: Path) -> None:
    prefix, path = "pod-security.kubernetes.io/", "/api/v1/namespaces/default/pods"
    labels = {f"{prefix}audit": "restricted", f"{prefix}enforce": "baseline"}
    async with start_audited_server(tmp_path) as server:
        await server.api.patch("namespaces", "default", {"metadata": {"labels": labels}})
        await server.session.post("/api/v1/namespaces/default/serviceaccounts", json={"metadata": {"name": "default"}})
        for name, code in (("a", 201), ("b", 201), ("c", 201), ("d", 403)):
            spec = {"containers": [{"name": "app", "image": "app"}], "hostPID": code == 403}
            async with server.session.post(path, json={"metadata": {"name": name}, "spec": spec}) as response:
                assert response.status == code
    annotations = [event["annotations"] for event in read_events(tmp_path, requestURI=path)]
    assert [entry[f"{prefix}enforce-policy"] for entry in annotations] == ["baseline:latest"] * 4
    for entry in annotations:
        assert entry[f"{prefix}audit-violations"].startswith('would violate PodSecurity "restricted:latest": ')


async def test_a_large_list_that_has_to_wait_is_recorded_once(tmp_path, monkeypatch):
    answers = iter([False])
    monkeypatch.setattr(ListMemory, "_may_build", lambda *_: next(answers, True))
    async with start_audited_server(tmp_path) as server:
        for name in "abc":
            await server.api.create("secrets", {"metadata": {"name": name}, "stringData": {"a": "x" * 500_000}})
        async with server.session.get("/api/v1/secrets") as response:
            assert len((await response.json())["items"]) == 3
    assert len(read_events(tmp_path, "RequestReceived", requestURI="/api/v1/secrets")) == 1
    [event] = read_events(tmp_path, requestURI="/api/v1/secrets")
    assert event["responseStatus"]["code"] == 200


@pytest.mark.parametrize("view", ["", ";as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"])
async def test_the_event_of_a_list_that_travels_in_slices_has_the_whole_objects(tmp_path, monkeypatch, view):
    monkeypatch.setattr(item_slices, "LONG_LIST_ITEMS", 1)
    async with start_audited_server(tmp_path) as server:
        for name in "ab":
            await server.api.create("configmaps", config_map(name, text=name))
        path, headers = "/api/v1/namespaces/default/configmaps", {"Accept": f"application/json{view}"}
        async with server.session.get(path, headers=headers) as response:
            assert [item["metadata"]["name"] for item in (await response.json())["items"]] == ["a", "b"]
    (event,) = read_events(tmp_path, verb="list", requestURI=path)
    assert [item["data"] for item in event["responseObject"]["items"]] == [{"text": "a"}, {"text": "b"}]
