"""The claim that stands for the extended resources of a pod, where a DeviceClass provides them (KEP-5004)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.requests import amounts


class Served(NamedTuple):
    """Maps an extended resource of a container to a request of the claim.

    ``container`` is an index into the init containers followed by the regular containers.
    """

    container: int
    resource: str
    request: str


def extended_requests(spec: Object, classes: Mapping[str, str]) -> tuple[list[Object], list[Served]]:
    """The claim's device requests, and their mapping to containers.

    ``classes`` has the DeviceClass of each extended resource to claim.
    """
    first = spec.get("initContainers") or ()
    containers = [*first, *(spec.get("containers") or ())]
    asked = [amounts((each.get("resources") or {}).get("requests")) for each in containers]
    ending = {index for index, each in enumerate(first) if each.get("restartPolicy") != "Always"}
    requests: list[Object] = []
    served: list[Served] = []
    for resource in sorted(classes):
        counts, more = _for_resource(resource, asked, ending)
        served += more
        for name, count in counts.items():
            exactly = {"deviceClassName": classes[resource], "allocationMode": "ExactCount", "count": count}
            requests.append({"name": name, "exactly": exactly})
    return sorted(requests, key=lambda request: request["name"]), served


def _for_resource(
    resource: str, asked: Sequence[Mapping[str, int]], ending: set[int]
) -> tuple[dict[str, int], list[Served]]:
    """An init container borrows the devices of containers that start after it. If these are too few, all such init
    containers share one more request."""
    names = {
        index: f"container-{index}-request-{sorted(own).index(resource)}"
        for index, own in enumerate(asked)
        if own.get(resource)
    }
    lasting = [index for index in names if index not in ending]
    served = [Served(index, resource, names[index]) for index in lasting]
    lacking: dict[int, int] = {}
    for index in sorted(ending & names.keys()):
        left = asked[index][resource]
        for later in lasting:
            if later > index and left > 0:
                served.append(Served(index, resource, names[later]))
                left -= asked[later][resource]
        if left > 0:
            lacking[index] = left
    counts = {names[index]: asked[index][resource] for index in lasting}
    if lacking:
        largest = max(lacking, key=lacking.__getitem__)
        counts[names[largest]] = lacking[largest]
        served += [Served(index, resource, names[largest]) for index in lacking]
    return counts, served
