"""Endpoints that users write for a Service without selector are copied into EndpointSlices."""

from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, SERVICES
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

MIRROR = "endpointslice-mirroring"
PORTS = [{"port": 5432}]


def service(**spec: Any) -> Object:
    return {"metadata": {"name": "db", "namespace": "default"}, "spec": {"ports": PORTS, **spec}}


def endpoints(*addresses: str, labels: dict[str, str] | None = None, **more: Any) -> Object:
    subset = {"addresses": [{"ip": address} for address in addresses], "ports": PORTS, **more}
    return {"metadata": {"name": "db", "namespace": "default", "labels": labels or {}}, "subsets": [subset]}


async def slices(s: ControlPlaneHarness) -> list[Object]:
    found = (await s.client.list(ENDPOINTSLICES, "default")).objects()
    return [one for one in found if one["metadata"]["labels"]["kubernetes.io/service-name"] == "db"]


async def addresses(s: ControlPlaneHarness) -> list[list[str]]:
    return sorted([address for each in one["endpoints"] for address in each["addresses"]] for one in await slices(s))


async def test_endpoints_by_hand_appear_in_a_slice() -> None:
    async with start_control_plane(MIRROR) as s:
        await s.client.create(SERVICES, service())
        await s.client.create(ENDPOINTS, endpoints("10.11.12.13", labels={"team": "a"}))
        await s.settle()
        (made,) = await slices(s)
        assert made["endpoints"] == [{"addresses": ["10.11.12.13"], "conditions": {"ready": True}}]
        assert made["ports"] == [{"name": "", "port": 5432, "protocol": "TCP"}]
        assert made["metadata"]["labels"] == {
            "team": "a",
            "kubernetes.io/service-name": "db",
            "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io",
        }
        assert made["metadata"]["ownerReferences"][0]["kind"] == "Endpoints"


async def test_each_address_family_has_a_slice_and_follows_its_endpoints() -> None:
    async with start_control_plane(MIRROR) as s:
        await s.client.create(SERVICES, service())
        await s.client.create(ENDPOINTS, endpoints("10.0.0.1", "2001:db8::1", notReadyAddresses=[{"ip": "10.0.0.2"}]))
        await s.settle()
        assert await addresses(s) == [["10.0.0.1", "10.0.0.2"], ["2001:db8::1"]]
        names = {one["metadata"]["name"] for one in await slices(s)}
        await s.client.update(ENDPOINTS, endpoints("10.0.0.3"))
        await s.settle()
        assert await addresses(s) == [["10.0.0.3"]]
        assert {one["metadata"]["name"] for one in await slices(s)} < names
        await s.client.delete(ENDPOINTS, "db", "default")
        await s.settle()
        assert await addresses(s) == []


async def test_only_endpoints_without_another_owner_are_copied() -> None:
    async with start_control_plane(MIRROR) as s:
        await s.client.create(ENDPOINTS, endpoints("10.0.0.1"))
        await s.settle()
        assert await addresses(s) == [], "there is no Service yet"
        await s.client.create(SERVICES, service())
        await s.settle()
        assert await addresses(s) == [["10.0.0.1"]]
        await s.client.patch(SERVICES, "db", "default", {"spec": {"selector": {"app": "db"}}})
        await s.settle()
        assert await addresses(s) == [], "the Service has a selector"


async def test_a_label_prevents_the_copy() -> None:
    async with start_control_plane(MIRROR) as s:
        await s.client.create(SERVICES, service())
        labels = {"endpointslice.kubernetes.io/skip-mirror": "true"}
        await s.client.create(ENDPOINTS, endpoints("10.0.0.1", labels=labels))
        await s.settle()
        assert await addresses(s) == []
