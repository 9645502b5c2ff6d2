"""ServiceCIDRs and IPAddresses with the real API server, in virtual time."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import IPADDRESSES, SERVICECIDRS, SERVICES
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane


async def add_range(s: ControlPlaneHarness, name: str, *cidrs: str) -> None:
    await s.client.create(SERVICECIDRS, {"metadata": {"name": name}, "spec": {"cidrs": list(cidrs)}})


async def ready(s: ControlPlaneHarness, name: str) -> dict[str, Any]:
    (condition,) = (await s.client.get(SERVICECIDRS, name))["status"]["conditions"]
    return {key: condition.get(key, "") for key in ("type", "status", "reason")}


async def add_service(s: ControlPlaneHarness, name: str, address: str = "") -> str:
    spec = {"ports": [{"port": 80}], **({"clusterIP": address} if address else {})}
    made = await s.client.create(SERVICES, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})
    return str(made["spec"]["clusterIP"])


async def names(s: ControlPlaneHarness) -> set[str]:
    return {one["metadata"]["name"] for one in (await s.client.list(IPADDRESSES)).objects()}


async def test_services_take_addresses_of_another_range_once_it_is_ready() -> None:
    async with start_control_plane("service-cidr", "ip-address") as s:
        with pytest.raises(StatusError, match="not in the valid range"):
            await add_service(s, "early", "10.200.0.5")
        await add_range(s, "more", "10.200.0.0/28")
        await s.settle()
        assert await ready(s, "more") == {"type": "Ready", "status": "True", "reason": ""}
        assert await add_service(s, "web", "10.200.0.5") == "10.200.0.5"
        with pytest.raises(StatusError, match="already allocated"):
            await add_service(s, "other", "10.200.0.5")


async def test_a_range_stays_while_a_service_has_an_address_of_it() -> None:
    async with start_control_plane("service-cidr", "ip-address") as s:
        await add_range(s, "more", "10.200.0.0/28")
        await s.settle()
        await add_service(s, "web", "10.200.0.5")
        await s.settle()
        await s.client.delete(SERVICECIDRS, "more")
        await s.settle(60)
        assert await ready(s, "more") == {"type": "Ready", "status": "False", "reason": "Terminating"}
        with pytest.raises(StatusError, match="not in the valid range"):
            await add_service(s, "late", "10.200.0.6")
        await s.client.patch(SERVICES, "web", "default", {"metadata": {"labels": {"still": "served"}}})
        await s.client.delete(SERVICES, "web", "default")
        await s.settle(1)
        with pytest.raises(StatusError, match="not found"):
            await s.client.get(SERVICECIDRS, "more")


async def test_a_free_range_goes_after_a_grace_period() -> None:
    async with start_control_plane("service-cidr", "ip-address") as s:
        await add_range(s, "more", "10.200.0.0/28")
        await s.settle()
        await s.client.delete(SERVICECIDRS, "more")
        await s.settle(8)
        assert await s.client.get(SERVICECIDRS, "more")
        await s.settle(4)
        with pytest.raises(StatusError, match="not found"):
            await s.client.get(SERVICECIDRS, "more")


async def test_a_larger_range_frees_the_one_inside() -> None:
    async with start_control_plane("service-cidr", "ip-address") as s:
        await add_range(s, "small", "10.200.0.0/28")
        await s.settle()
        await add_service(s, "web", "10.200.0.5")
        await s.client.delete(SERVICECIDRS, "small")
        await s.settle(20)
        assert (await ready(s, "small"))["reason"] == "Terminating"
        await add_range(s, "large", "10.200.0.0/24")
        await s.settle(20)
        assert [one["metadata"]["name"] for one in (await s.client.list(SERVICECIDRS)).objects()] == [
            "kubernetes",
            "large",
        ]


async def test_each_address_of_a_service_has_an_object() -> None:
    async with start_control_plane("service-cidr", "ip-address") as s:
        await s.settle()
        first = await names(s)
        address = await add_service(s, "web")
        await s.client.create(
            SERVICES, {"metadata": {"name": "all", "namespace": "default"}, "spec": {"clusterIP": "None"}}
        )
        await s.settle()
        assert await names(s) == first | {address}
        made = await s.client.get(IPADDRESSES, address)
        assert made["metadata"]["labels"] == {
            "ipaddress.kubernetes.io/ip-family": "IPv4",
            "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
        }
        assert made["spec"]["parentRef"] == {"resource": "services", "namespace": "default", "name": "web"}
        await s.client.delete(IPADDRESSES, address)
        await s.settle()
        assert address in await names(s)
        await s.client.patch(SERVICES, "web", "default", {"spec": {"type": "ExternalName", "externalName": "a.test"}})
        await s.settle()
        assert await names(s) == first
