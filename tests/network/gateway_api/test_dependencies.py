"""A route follows the other objects on which it depends."""

import pytest

from orchestrator.client.kinds import NAMESPACES, SERVICES
from orchestrator.network.gateway_api.cluster_info import GROUP
from tests.network.gateway_api.harness import KINDS, start_router
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_an_unchanged_route_follows_its_gateway_namespace_grant_and_service(monkeypatch):
    async def wait_for_state(code, route_count):
        async def has_state():
            status = (await harness.client.get(KINDS["gateways"], "front", "default")).get("status") or {}
            counts = [listener["attachedRoutes"] for listener in status.get("listeners", ())]
            return counts == [route_count] and await harness.get_status(*harness.ports["default/front"], "shop") == code

        await wait_until(has_state)

    allowed = {"namespaces": {"from": "Selector", "selector": {"matchLabels": {"team": "red"}}}}
    grant = {"from": [{"group": GROUP, "kind": "HTTPRoute", "namespace": "other"}], "to": [{"kind": "Service"}]}
    async with start_router(monkeypatch) as harness:
        await harness.create_route("shop", "front", "other")
        await harness.create_gateway("early")
        await harness.serve_route("early", "early")
        await harness.create_gateway("front", allowedRoutes=allowed)
        await wait_for_state(404, 0)
        await harness.client.create(NAMESPACES, {"metadata": {"name": "other", "labels": {"team": "red"}}})
        await wait_for_state(500, 1)
        await harness.create("referencegrants", "first", grant)
        await wait_for_state(200, 1)
        await harness.client.delete(KINDS["referencegrants"], "first", "default")
        await wait_for_state(500, 1)
        await harness.create("referencegrants", "second", grant)
        await wait_for_state(200, 1)
        await harness.client.delete(SERVICES, "web", "default")
        await wait_for_state(500, 1)
        await harness.client.delete(KINDS["httproutes"], "shop", "other")
        await wait_for_state(404, 0)
