"""Endpoints that users write for a Service without selector are copied into EndpointSlices."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, SERVICES
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

MIRROR = "endpointslice-mirroring"
PORTS = [{"port": 5432}]


def service(**spec: Any) -> Object:
    return {"metadata": {"name": "db", "namespace": "default"}, "spec": {"ports": PORTS, **spec}}


def endpoints(*addresses: str, labels: dict[str, str] | None = None, **fields: Any) -> Object:
    subset = {"addresses": [{"ip": address} for address in addresses], "ports": PORTS, **fields}
    return {"metadata": {"name": "db", "namespace": "default", "labels": labels or {}}, "subsets": [subset]}


async def list_slices(harness: ControlPlaneHarness) -> list[Object]:
    all_slices = (await harness.client.list(ENDPOINTSLICES, "default")).objects()
    return [
        endpoint_slice
        for endpoint_slice in all_slices
        if endpoint_slice["metadata"]["labels"]["kubernetes.io/service-name"] == "db"
    ]


async def list_slice_addresses(harness: ControlPlaneHarness) -> list[list[str]]:
    return sorted(
        [address for endpoint in endpoint_slice["endpoints"] for address in endpoint["addresses"]]
        for endpoint_slice in await list_slices(harness)
    )


async def test_endpoints_by_hand_appear_in_a_slice() -> None:
    async with start_control_plane(MIRROR) as harness:
        await harness.client.create(SERVICES, service())
        await harness.client.create(ENDPOINTS, endpoints("10.11.12.13", labels={"team": "a"}))
        await harness.settle()
        (endpoint_slice,) = await list_slices(harness)
        assert endpoint_slice["endpoints"] == [{"addresses": ["10.11.12.13"], "conditions": {"ready": True}}]
        assert endpoint_slice["ports"] == [{"name": "", "port": 5432, "protocol": "TCP"}]
        assert endpoint_slice["metadata"]["labels"] == {
            "team": "a",
            "kubernetes.io/service-name": "db",
            "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io",
        }
        assert endpoint_slice["metadata"]["ownerReferences"][0]["kind"] == "Endpoints"


async def test_each_address_family_has_a_slice_and_follows_its_endpoints() -> None:
    async with start_control_plane(MIRROR) as harness:
        await harness.client.create(SERVICES, service())
        await harness.client.create(
            ENDPOINTS, endpoints("10.0.0.1", "2001:db8::1", notReadyAddresses=[{"ip": "10.0.0.2"}])
        )
        await harness.settle()
        assert await list_slice_addresses(harness) == [["10.0.0.1", "10.0.0.2"], ["2001:db8::1"]]
        names = {endpoint_slice["metadata"]["name"] for endpoint_slice in await list_slices(harness)}
        await harness.client.update(ENDPOINTS, endpoints("10.0.0.3"))
        await harness.settle()
        assert await list_slice_addresses(harness) == [["10.0.0.3"]]
        assert {endpoint_slice["metadata"]["name"] for endpoint_slice in await list_slices(harness)} < names
        await harness.client.delete(ENDPOINTS, "db", "default")
        await harness.settle()
        assert await list_slice_addresses(harness) == []


async def test_only_endpoints_without_another_owner_are_copied() -> None:
    async with start_control_plane(MIRROR) as harness:
        await harness.client.create(ENDPOINTS, endpoints("10.0.0.1"))
        await harness.settle()
        assert await list_slice_addresses(harness) == [], "there is no Service yet"
        await harness.client.create(SERVICES, service())
        await harness.settle()
        assert await list_slice_addresses(harness) == [["10.0.0.1"]]
        await harness.client.patch(SERVICES, "db", "default", {"spec": {"selector": {"app": "db"}}})
        await harness.settle()
        assert await list_slice_addresses(harness) == [], "the Service has a selector"


async def test_a_label_prevents_the_copy() -> None:
    async with start_control_plane(MIRROR) as harness:
        await harness.client.create(SERVICES, service())
        labels = {"endpointslice.kubernetes.io/skip-mirror": "true"}
        await harness.client.create(ENDPOINTS, endpoints("10.0.0.1", labels=labels))
        await harness.settle()
        assert await list_slice_addresses(harness) == []
