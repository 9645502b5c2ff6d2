"""What a Service gets that names no ports or addresses of its own."""

import random
from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.registry.allocator import ServiceAllocator
from orchestrator.apiserver.registry.services import reserve_addresses_and_ports
from tests.apiserver.harness import body_of, start_api_server


def load_balancer_service(name: str, **spec: Any) -> dict[str, Any]:
    needed = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": [{"port": 80}]}
    return {"metadata": {"name": name}, "spec": needed | spec}


async def test_load_balancers_get_a_port_for_health_checks_while_they_need_it() -> None:
    async with start_api_server() as api:
        created = body_of(await api.create("services", load_balancer_service("web")))["spec"]
        port = created["healthCheckNodePort"]
        assert 30000 <= port <= 32767
        assert port != created["ports"][0]["nodePort"]
        patched = body_of(await api.patch("services", "web", {"metadata": {"labels": {"a": "b"}}}))["spec"]
        assert patched["healthCheckNodePort"] == port
        changed = await api.patch("services", "web", {"spec": {"externalTrafficPolicy": "Cluster"}})
        assert changed.code == 200
        assert "healthCheckNodePort" not in body_of(changed)["spec"]
        codes = [
            (await api.create("services", load_balancer_service(name, healthCheckNodePort=port))).code
            for name in ("a", "b")
        ]
        assert codes == [201, 422], "the first gets the port that was given back"


def with_node_ports(name: str, *node_ports: int, **spec: Any) -> dict[str, Any]:
    ports = [{"name": f"p{port}", "port": port, "nodePort": port} for port in node_ports]
    return {"metadata": {"name": name}, "spec": {"type": "NodePort", "ports": ports} | spec}


def test_a_refused_service_releases_the_node_ports_of_its_earlier_ports() -> None:
    allocator = ServiceAllocator("10.96.0.0/24", 30001, 30002, random.Random(1))
    allocator.reserve_port("holder", 30002)
    service = with_node_ports("refused", 30002)
    service["spec"]["ports"].insert(0, {"name": "any", "port": 80})
    with pytest.raises(StatusError, match="already allocated"):
        reserve_addresses_and_ports(allocator, "refused", service, None)
    assert allocator.reserve_port("next") == 30001


async def test_a_refused_duplicate_releases_nothing_of_the_existing_service() -> None:
    async with start_api_server() as api:
        address = body_of(await api.create("services", with_node_ports("web", 30001)))["spec"]["clusterIP"]
        assert (await api.create("services", with_node_ports("web", 30001, clusterIP=address))).code == 422
        assert (await api.create("services", with_node_ports("same-port", 30001))).code == 422
        assert (await api.create("services", with_node_ports("same-address", 30002, clusterIP=address))).code == 422


@pytest.mark.parametrize(("tcp", "udp"), [({}, {}), ({"nodePort": 30053}, {}), ({}, {"nodePort": 30053})])
async def test_the_protocols_of_one_port_share_a_node_port(tcp, udp):
    ports = [{"name": "tcp", "port": 53, **tcp}, {"name": "udp", "port": 53, "protocol": "UDP", **udp}]
    service = {
        "metadata": {"name": "dns"},
        "spec": {"type": "NodePort", "ports": [*ports, {"name": "web", "port": 80}]},
    }
    async with start_api_server() as api:
        first, second, other = (
            port["nodePort"] for port in body_of(await api.create("services", service))["spec"]["ports"]
        )
    assert first == second == (tcp | udp).get("nodePort", first) != other


async def test_an_update_keeps_an_omitted_node_port_by_the_name_of_its_port():
    async def replace_ports(*ports, **spec):
        response = await api.update("services", load_balancer_service("web", ports=ports, **spec))
        return [port.get("nodePort") for port in body_of(response)["spec"]["ports"]]

    first, second = {"name": "a", "port": 81}, {"name": "b", "port": 82, "nodePort": 30080}
    async with start_api_server() as api:
        await replace_ports({"name": "a", "port": 80, "nodePort": 30080})
        assert await replace_ports(first) == [30080]
        allocated, moved = await replace_ports(first, second)
        assert allocated != moved == 30080
        assert await replace_ports(first, allocateLoadBalancerNodePorts=False) == [None]
