"""FlowSchemas and PriorityLevelConfigurations limit the requests over HTTPS."""

from collections.abc import AsyncIterator
from functools import partial

import aiohttp
import pytest
from structlog.testing import capture_logs

from actors import System
from orchestrator.apiserver.bootstrap.flow_control import AUTO_UPDATE
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.protocol import Identity
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, body_of, start_api_server

pytestmark = pytest.mark.real_loop
HEADERS = ("X-Kubernetes-PF-FlowSchema-UID", "X-Kubernetes-PF-PriorityLevel-UID")


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server(ServerConfig(authorize=False)) as api:
        yield api


async def create_schema_and_level(api: ApiServerHarness, name: str, shares: int) -> tuple[str, str]:
    """A schema with a level of its own, for the user of this name."""
    limited = {"nominalConcurrencyShares": shares, "borrowingLimitPercent": 0, "limitResponse": {"type": "Reject"}}
    level = {"metadata": {"name": name}, "spec": {"type": "Limited", "limited": limited}}
    everything = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
    paths = {"verbs": ["*"], "nonResourceURLs": ["*"]}
    rule = {"subjects": [{"kind": "User", "user": {"name": name}}], "resourceRules": [everything]}
    rule["nonResourceRules"] = [paths]
    spec = {"priorityLevelConfiguration": {"name": name}, "matchingPrecedence": 5, "rules": [rule]}
    uids = []
    for plural, obj in (("flowschemas", {"metadata": {"name": name}, "spec": spec}), (LEVELS, level)):
        response = await api.create(plural, obj)
        assert response.code == 201, body_of(response)
        uids.append(body_of(response)["metadata"]["uid"])
    return uids[0], uids[1]


LEVELS = "prioritylevelconfigurations"


@pytest.mark.parametrize("path", ["/version", "/api/v1/namespaces", "/api/v1/pods?watch=true&timeoutSeconds=1"])
async def test_a_response_names_schema_and_level(api: ApiServerHarness, path: str) -> None:
    server = HttpServer(api.api, ServerConfig(authorize=False))
    actor = await api.system.spawn(partial(lambda: server), name="http-server")
    uids = await create_schema_and_level(api, "jane", 10)
    async with aiohttp.ClientSession(f"http://127.0.0.1:{server.port}") as session:
        async with session.get(path, headers={"Impersonate-User": "jane"}) as response:
            assert tuple(response.headers[name] for name in HEADERS) == uids
        async with session.get(path) as response:
            assert response.headers[HEADERS[0]] not in ("", uids[0])
        async with session.get("/metrics") as response:
            lines = (await response.text()).splitlines()
            assert 'apiserver_flowcontrol_nominal_limit_seats{priority_level="jane"} 24.0' in lines
            assert (
                'apiserver_flowcontrol_dispatched_requests_total{flow_schema="jane",priority_level="jane"} 1.0' in lines
            )
    await api.system.stop_actor(actor)


async def test_a_scrape_logs_no_warning(api, monkeypatch):
    monkeypatch.setattr("actors.log._warned", set())
    server = HttpServer(api.api, ServerConfig(authorize=False))
    actor = await api.system.spawn(partial(lambda: server), name="http-server")
    with capture_logs() as entries:
        async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{server.port}/metrics") as reply:
            assert "apiserver_flowcontrol_" in await reply.text()
    assert [entry for entry in entries if entry["log_level"] == "warning"] == []
    await api.system.stop_actor(actor)


async def test_metrics_count_requests_by_schema_level_and_reason(api: ApiServerHarness) -> None:
    server = HttpServer(api.api, ServerConfig(authorize=False))
    actor = await api.system.spawn(partial(lambda: server), name="http-server")
    await create_schema_and_level(api, "jane", 0)
    await create_schema_and_level(api, "joe", 10)
    await api.patch("flowschemas", "joe", {"spec": {"priorityLevelConfiguration": {"name": "workload-low"}}})
    for user in ("jane", "joe", "joe"):
        await ApiServerHarness(api.system, api.api, Identity(user, remote=True)).list("pods")
    async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{server.port}/metrics") as response:
        lines = {line.removeprefix("apiserver_flowcontrol_") for line in (await response.text()).splitlines()}
    assert lines >= {
        'rejected_requests_total{flow_schema="jane",priority_level="jane",reason="concurrency-limit"} 1.0',
        'dispatched_requests_total{flow_schema="joe",priority_level="workload-low"} 2.0',
        'current_executing_requests{flow_schema="joe",priority_level="workload-low"} 0.0',
        'current_inqueue_requests{flow_schema="joe",priority_level="workload-low"} 0.0',
    }
    await api.system.stop_actor(actor)


async def test_a_level_without_seats_refuses(api: ApiServerHarness) -> None:
    await create_schema_and_level(api, "jane", 0)
    jane = ApiServerHarness(api.system, api.api, Identity("jane", remote=True))
    refused = await jane.list("pods")
    assert (refused.code, body_of(refused)["reason"]) == (429, "TooManyRequests")
    assert (
        await ApiServerHarness(api.system, api.api, Identity("joe", ("system:authenticated",), remote=True)).list(
            "pods"
        )
    ).code == 200
    assert (await api.as_("jane").list("pods")).code == 200, "components are not limited by the objects"
    spec = {"spec": {"limited": {"nominalConcurrencyShares": 5}}}
    assert (await api.patch(LEVELS, "jane", spec)).code == 200
    assert (await jane.list("pods")).code == 200


async def test_a_schema_says_whether_its_level_exists(api: ApiServerHarness) -> None:
    await create_schema_and_level(api, "jane", 1)
    jane = ApiServerHarness(api.system, api.api, Identity("jane", ("system:authenticated",), remote=True))

    async def read_dangling_status() -> str:
        await jane.list("pods")
        await jane.list("pods")
        [condition] = (await api.get("flowschemas", "jane"))["status"]["conditions"]
        return str(condition["status"])

    assert await read_dangling_status() == "False"
    await api.delete(LEVELS, "jane")
    assert await read_dangling_status() == "True"


async def test_flow_control_can_be_turned_off() -> None:
    async with start_api_server(ServerConfig(authorize=False, seats=0)) as api:
        await create_schema_and_level(api, "jane", 0)
        assert (await ApiServerHarness(api.system, api.api, Identity("jane", remote=True)).list("pods")).code == 200


async def test_default_objects_follow_the_version_unless_users_change_them() -> None:
    """A new server updates the default objects of an earlier version."""
    async with System(seed=1) as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        make = partial(ApiServer, store, ServerConfig())
        first = await system.spawn(make, name="first")
        api = ApiServerHarness(system, first)
        for name in ("service-accounts", "global-default"):
            await api.patch("flowschemas", name, {"spec": {"matchingPrecedence": 77}})
        opt_out = {"metadata": {"annotations": {AUTO_UPDATE: "false"}}}
        await api.patch("flowschemas", "global-default", opt_out)
        spec = (await api.get("flowschemas", "catch-all"))["spec"]
        old = {"metadata": {"name": "endpoint-controller", "annotations": {AUTO_UPDATE: "true"}}, "spec": spec}
        assert (await api.create("flowschemas", old)).code == 201
        await system.stop_actor(first)
        api = ApiServerHarness(system, await system.spawn(make, name="second"))
        assert (await api.get("flowschemas", "service-accounts"))["spec"]["matchingPrecedence"] == 9000
        assert (await api.get("flowschemas", "global-default"))["spec"]["matchingPrecedence"] == 77
        assert (await api.get("flowschemas", "endpoint-controller"))["code"] == 404
        await system.stop_actor(api.api)
