"""Allocated ResourceClaims and the status of their devices."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Response
from tests.apiserver.harness import ApiServerHarness
from tests.scheduler.devices.objects import claim

CLAIMS = "resourceclaims"
GPU, NIC = "gpu.example.com", "nic.example.com"
BY_NAME = {"key": "metadata.name", "operator": "In", "values": ["n1"]}
ON_NODE = {"matchFields": [BY_NAME]}


def device_entry(driver: str, **fields: Any) -> Object:
    return {"driver": driver, "pool": "p", "device": "d", **fields}


def allocation(*terms: Object) -> Object:
    selector = {"nodeSelector": {"nodeSelectorTerms": list(terms)}} if terms else {}
    return {"devices": {"results": [device_entry(driver, request="gpu") for driver in (GPU, NIC)]}, **selector}


async def create_allocated_claim(api: ApiServerHarness, terms: tuple[Object, ...] = (ON_NODE,), **status: Any) -> None:
    assert (await api.create(CLAIMS, claim("c"))).code == 201
    assert (await patch_claim_status(api, allocation=allocation(*terms), **status)).code == 200


async def patch_claim_status(api: ApiServerHarness, **status: Any) -> Response:
    return await api.patch(CLAIMS, "c", {"status": status}, subresource="status")
