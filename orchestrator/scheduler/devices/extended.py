"""The claim that stands for the extended resources of a pod, where a DeviceClass provides them (KEP-5004)."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.requests import parse_amounts


class RequestMapping(NamedTuple):
    """Maps an extended resource of a container to a request of the claim.

    ``container`` is an index into the init containers followed by the regular containers.
    """

    container: int
    resource: str
    request: str


def build_extended_requests(spec: Object, classes: Mapping[str, str]) -> tuple[list[Object], list[RequestMapping]]:
    """The claim's device requests, and their mapping to containers.

    ``classes`` has the DeviceClass of each extended resource to claim.
    """
    init_containers = spec.get("initContainers") or ()
    containers = [*init_containers, *(spec.get("containers") or ())]
    container_requests = [parse_amounts((container.get("resources") or {}).get("requests")) for container in containers]
    transient = {index for index, container in enumerate(init_containers) if container.get("restartPolicy") != "Always"}
    requests: list[Object] = []
    mappings: list[RequestMapping] = []
    for resource in sorted(classes):
        counts, resource_mappings = _map_resource(resource, container_requests, transient)
        mappings += resource_mappings
        for name, count in counts.items():
            exactly = {"deviceClassName": classes[resource], "allocationMode": "ExactCount", "count": count}
            requests.append({"name": name, "exactly": exactly})
    return sorted(requests, key=lambda request: request["name"]), mappings


def _map_resource(
    resource: str, container_requests: Sequence[Mapping[str, int]], transient: set[int]
) -> tuple[dict[str, int], list[RequestMapping]]:
    """An init container borrows the devices of containers that start after it. If these are too few, all such init
    containers share one more request."""
    names = {
        index: f"container-{index}-request-{sorted(requests).index(resource)}"
        for index, requests in enumerate(container_requests)
        if requests.get(resource)
    }
    long_running = [index for index in names if index not in transient]
    mappings = [RequestMapping(index, resource, names[index]) for index in long_running]
    lacking: dict[int, int] = {}
    for index in sorted(transient & names.keys()):
        missing = container_requests[index][resource]
        for later in long_running:
            if later > index and missing > 0:
                mappings.append(RequestMapping(index, resource, names[later]))
                missing -= container_requests[later][resource]
        if missing > 0:
            lacking[index] = missing
    counts = {names[index]: container_requests[index][resource] for index in long_running}
    if lacking:
        largest = max(lacking, key=lacking.__getitem__)
        counts[names[largest]] = lacking[largest]
        mappings += [RequestMapping(index, resource, names[largest]) for index in lacking]
    return counts, mappings
