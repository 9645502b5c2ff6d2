"""ServiceCIDRs and IPAddresses with the real API server, in virtual time."""

from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import IPADDRESSES, SERVICECIDRS, SERVICES
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane


async def add_range(harness: ControlPlaneHarness, name: str, *cidrs: str) -> None:
    await harness.client.create(SERVICECIDRS, {"metadata": {"name": name}, "spec": {"cidrs": list(cidrs)}})


async def get_ready_condition(harness: ControlPlaneHarness, name: str) -> dict[str, Any]:
    (condition,) = (await harness.client.get(SERVICECIDRS, name))["status"]["conditions"]
    return {key: condition.get(key, "") for key in ("type", "status", "reason")}


async def add_service(harness: ControlPlaneHarness, name: str, address: str = "") -> str:
    spec = {"ports": [{"port": 80}], **({"clusterIP": address} if address else {})}
    service = await harness.client.create(SERVICES, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})
    return str(service["spec"]["clusterIP"])


async def list_ip_address_names(harness: ControlPlaneHarness) -> set[str]:
    return {address["metadata"]["name"] for address in (await harness.client.list(IPADDRESSES)).objects()}


async def test_services_take_addresses_of_another_range_once_it_is_ready() -> None:
    async with start_control_plane("service-cidr", "ip-address") as harness:
        with pytest.raises(StatusError, match="not in the valid range"):
            await add_service(harness, "early", "10.200.0.5")
        await add_range(harness, "more", "10.200.0.0/28")
        await harness.settle()
        assert await get_ready_condition(harness, "more") == {"type": "Ready", "status": "True", "reason": ""}
        assert await add_service(harness, "web", "10.200.0.5") == "10.200.0.5"
        with pytest.raises(StatusError, match="already allocated"):
            await add_service(harness, "other", "10.200.0.5")


async def test_a_range_stays_while_a_service_has_an_address_of_it() -> None:
    async with start_control_plane("service-cidr", "ip-address") as harness:
        await add_range(harness, "more", "10.200.0.0/28")
        await harness.settle()
        await add_service(harness, "web", "10.200.0.5")
        await harness.settle()
        await harness.client.delete(SERVICECIDRS, "more")
        await harness.settle(60)
        assert await get_ready_condition(harness, "more") == {
            "type": "Ready",
            "status": "False",
            "reason": "Terminating",
        }
        with pytest.raises(StatusError, match="not in the valid range"):
            await add_service(harness, "late", "10.200.0.6")
        await harness.client.patch(SERVICES, "web", "default", {"metadata": {"labels": {"still": "served"}}})
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle(1)
        with pytest.raises(StatusError, match="not found"):
            await harness.client.get(SERVICECIDRS, "more")


async def test_a_free_range_goes_after_a_grace_period() -> None:
    async with start_control_plane("service-cidr", "ip-address") as harness:
        await add_range(harness, "more", "10.200.0.0/28")
        await harness.settle()
        await harness.client.delete(SERVICECIDRS, "more")
        await harness.settle(8)
        assert await harness.client.get(SERVICECIDRS, "more")
        await harness.settle(4)
        with pytest.raises(StatusError, match="not found"):
            await harness.client.get(SERVICECIDRS, "more")


async def test_a_larger_range_frees_the_one_inside() -> None:
    async with start_control_plane("service-cidr", "ip-address") as harness:
        await add_range(harness, "small", "10.200.0.0/28")
        await harness.settle()
        await add_service(harness, "web", "10.200.0.5")
        await harness.client.delete(SERVICECIDRS, "small")
        await harness.settle(20)
        assert (await get_ready_condition(harness, "small"))["reason"] == "Terminating"
        await add_range(harness, "large", "10.200.0.0/24")
        await harness.settle(20)
        assert [cidr["metadata"]["name"] for cidr in (await harness.client.list(SERVICECIDRS)).objects()] == [
            "kubernetes",
            "large",
        ]


async def test_each_address_of_a_service_has_an_object() -> None:
    async with start_control_plane("service-cidr", "ip-address") as harness:
        await harness.settle()
        first = await list_ip_address_names(harness)
        address = await add_service(harness, "web")
        await harness.client.create(
            SERVICES, {"metadata": {"name": "all", "namespace": "default"}, "spec": {"clusterIP": "None"}}
        )
        await harness.settle()
        assert await list_ip_address_names(harness) == first | {address}
        ip_address = await harness.client.get(IPADDRESSES, address)
        assert ip_address["metadata"]["labels"] == {
            "ipaddress.kubernetes.io/ip-family": "IPv4",
            "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
        }
        assert ip_address["spec"]["parentRef"] == {"resource": "services", "namespace": "default", "name": "web"}
        await harness.client.delete(IPADDRESSES, address)
        await harness.settle()
        assert address in await list_ip_address_names(harness)
        await harness.client.patch(
            SERVICES, "web", "default", {"spec": {"type": "ExternalName", "externalName": "a.test"}}
        )
        await harness.settle()
        assert await list_ip_address_names(harness) == first
