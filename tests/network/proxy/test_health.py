"""Load balancers learn which nodes have endpoints."""

from typing import Any

import aiohttp
import pytest

from orchestrator.network.proxy.health import HealthCheck, HealthCheckServer, build_health_checks
from orchestrator.network.proxy.topology import ProxyLocation

LOCATION = ProxyLocation(
    node_addresses=("127.0.0.1", "10.0.0.1", "10.0.0.2"), nodes=(("a", "10.0.0.1"), ("b", "10.0.0.2"))
)


def endpoint(address: str, node: str, **conditions: bool) -> dict[str, Any]:
    return {"addresses": [address], "nodeName": node, "conditions": conditions or {"ready": True}}


def test_each_node_counts_its_ready_endpoints() -> None:
    ports = [{"name": "http", "port": 80}, {"name": "admin", "port": 81}]
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": ports, "healthCheckNodePort": 30100}
    service = {"metadata": {"name": "web", "namespace": "shop"}, "spec": spec}
    endpoints = [
        endpoint("10.1.0.1", "a"),
        endpoint("10.1.0.2", "a"),
        endpoint("fd00::2", "a"),
        endpoint("10.1.0.3", "b", ready=False, serving=True, terminating=True),
    ]
    slices = [{"ports": [{"name": "http", "port": 80}, {"name": "admin", "port": 81}], "endpoints": endpoints}]
    checks = build_health_checks(service, slices, LOCATION)
    assert {address: check.endpoints for (address, _), check in checks.items()} == {
        "127.0.0.1": 2,
        "10.0.0.1": 2,
        "10.0.0.2": 0,
    }
    assert build_health_checks({**service, "spec": {"ports": ports}}, slices, LOCATION) == {}


@pytest.mark.real_loop
async def test_a_node_without_endpoints_answers_503(unused_tcp_port: int) -> None:
    site = ("127.0.0.1", unused_tcp_port)
    health = HealthCheckServer()
    try:
        async with aiohttp.ClientSession() as session:
            for count, status in ((2, 200), (0, 503)):
                assert await health.set_checks({site: HealthCheck("shop/web", count)}) == {}
                async with session.get(f"http://127.0.0.1:{unused_tcp_port}/healthz") as response:
                    assert response.status == status
                    assert (await response.json())["localEndpoints"] == count
            await health.set_checks({})
            with pytest.raises(aiohttp.ClientConnectionError):
                await session.get(f"http://127.0.0.1:{unused_tcp_port}/healthz")
    finally:
        await health.close()
