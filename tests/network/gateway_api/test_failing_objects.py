"""A Gateway or a route that the router cannot handle fails alone, and a status shows only addresses that work."""

import pytest

from orchestrator.network.gateway_api import router, routes
from orchestrator.network.gateway_api.servers import GatewayServers, gateway_addresses
from orchestrator.network.gateway_api.status import build_gateway_status
from tests.network.gateway_api.harness import KINDS, start_router
from tests.network.suspensions import describe_failures, plant_exception
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_a_route_that_raises_keeps_its_entries_until_a_retry_succeeds(monkeypatch, contained_exceptions):
    async with start_router(monkeypatch) as harness:
        await harness.create_gateway("front")
        port = await harness.serve_route("bad", "front")
        with monkeypatch.context() as patch:
            plant_exception(patch, routes, "build_route_entries", lambda route, hosts, info: "moved" in hosts)
            await harness.client.patch(KINDS["httproutes"], "bad", "default", {"spec": {"hostnames": ["moved"]}})
            await harness.wait_for_warnings("HTTPRoute/bad")
            await harness.serve_route("later", "front")
            assert [await harness.get_status(port, host) for host in ("bad", "moved")] == [200, 404]
        assert "planted" in contained_exceptions[0]
        await harness.wait_for_answer(port, "moved")
        assert describe_failures(harness) == ""


async def test_a_gateway_that_raises_keeps_its_listeners(monkeypatch, contained_exceptions):
    async with start_router(monkeypatch) as harness:
        await harness.create_gateway("bad")
        port = await harness.serve_route("early", "bad")
        plant_exception(monkeypatch, router, "validate_listeners", lambda obj, info: obj["metadata"]["name"] == "bad")
        await harness.client.patch(KINDS["gateways"], "bad", "default", {"spec": {"listeners": []}})
        await harness.create_gateway("later")
        await harness.serve_route("late", "later")
        await harness.wait_for_warnings("Gateway/bad")
        assert await harness.get_status(port, "early") == 200
        await harness.client.delete(KINDS["gateways"], "bad", "default")
        await wait_until(lambda: describe_failures(harness) == "")


@pytest.mark.parametrize(
    ("owner", "function", "is_affected"),
    [
        (GatewayServers, "sync_ports", lambda self, ports: 81 in ports),
        (router, "build_gateway_status", lambda gateway, *_: gateway["metadata"]["name"] == "bad"),
    ],
)
async def test_each_step_contains_its_exception(monkeypatch, contained_exceptions, owner, function, is_affected):
    plant_exception(monkeypatch, owner, function, is_affected)
    async with start_router(monkeypatch) as harness:
        await harness.create_gateway("bad", 81)
        await harness.create_gateway("later")
        await harness.serve_route("late", "later")
        await harness.wait_for_warnings("Gateway/bad")


async def test_an_invalid_selector_and_an_empty_grant_allow_nothing(monkeypatch):
    selector = {"matchExpressions": [{"key": "team", "operator": "Like"}]}
    async with start_router(monkeypatch) as harness:
        await harness.client.create(KINDS["referencegrants"], {"metadata": {"name": "empty"}}, "default")
        await harness.create_gateway("picky", allowedRoutes={"namespaces": {"from": "Selector", "selector": selector}})
        await harness.create_gateway("open", allowedRoutes={"namespaces": {"from": "All"}})
        await harness.create_route("unselected", "picky")
        await harness.create_route("foreign", "open", "other")
        port = await harness.serve_route("late", "open")
        assert await harness.get_status(port, "foreign") == 500
        assert await harness.get_status(*harness.ports["default/picky"], "unselected") == 404


def test_a_gateway_that_waits_for_an_address_of_the_pool_does_not_show_its_cluster_ip():
    service = {"spec": {"clusterIPs": ["10.96.0.7"]}}
    assert [gateway_addresses(service, has_pool=has_pool) for has_pool in (False, True)] == [("10.96.0.7",), ()]


def test_a_gateway_that_serves_no_listener_loses_its_addresses():
    gateway = {"metadata": {"generation": 2}, "spec": {}, "status": {"addresses": [{"value": "192.0.2.7"}]}}
    assert build_gateway_status(gateway, [], {}, (), 0.0)["addresses"] is None
