"""In-place resize: what the containers of a pod ask for, what the node has granted, and what they have. Pure.

The spec says what is wanted. Only a pod with an unfinished resize has a ``Resize``. After a kubelet restart, the
``Resize`` is rebuilt from the pod's status.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Protocol

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet import action
from orchestrator.kubelet.action import Action
from orchestrator.kubelet.pod import Container, Pod, Resources, Spec, is_sidecar
from orchestrator.kubelet.runtime.runtime import ContainerSize

PENDING, IN_PROGRESS = "PodResizePending", "PodResizeInProgress"
CONDITIONS = (PENDING, IN_PROGRESS)
DEFERRED, INFEASIBLE, ERROR = "Deferred", "Infeasible", "Error"
COMPUTE = ("cpu", "memory")
NOTHING = Resources()
WHOLE = ""
"""The key for pod-level resources in ``Sizes``, whose other keys are container names."""

replace = msgspec.structs.replace

Sizes = dict[str, Resources]
"""The resources of each container by name.

A container inherits the pod's limits that it does not set. The pod-level resources, if any, have the key ``WHOLE``.
"""


class Finding(msgspec.Struct, frozen=True):
    """The contents of a pod condition about a resize."""

    reason: str
    message: str
    generation: int
    since: float


class Resize(msgspec.Struct):
    """``allocated`` is what the node has granted, ``actuated`` what the running containers have."""

    allocated: Sizes
    actuated: Sizes
    pending: Finding | None = None
    """Why the node has not granted what the spec asks for."""
    progress: Finding | None = None
    retry_at: float = 0.0
    """When a failed change is tried again."""


class Steps(Protocol):
    actions: list[Action]

    def at(self, moment: float) -> None: ...


def sizes(spec: Spec) -> Sizes:
    """The requests and limits that a pod's spec asks for, by container name."""
    found = {one.name: _plain(one.resources) for one in (*(spec.init_containers or ()), *spec.containers)}
    return found if spec.resources is None else _within(found, _plain(spec.resources))


def _within(containers: Sizes, whole: Resources) -> Sizes:
    """The sizes of a pod with pod-level resources. Containers inherit the limits that they do not set."""
    shared = {item: amount for item, amount in (whole.limits or {}).items() if item in COMPUTE}
    each = {name: one for name, one in containers.items() if name != WHOLE}
    found = {name: Resources(one.requests, {**shared, **(one.limits or {})} or None) for name, one in each.items()}
    return {WHOLE: whole, **found}


def own(container: Container, resources: Resources | None) -> Resources | None:
    """``resources`` without the limits that a container has from its pod."""
    if resources is None or not resources.limits:
        return resources
    named = (container.resources or NOTHING).limits or {}
    return _plain(Resources(resources.requests, {item: one for item, one in resources.limits.items() if item in named}))


def _plain(resources: Resources | None) -> Resources:
    """``resources`` with empty requests or limits replaced by None, so that equivalent values compare equal."""
    return NOTHING if resources is None else Resources(resources.requests or None, resources.limits or None)


def noticed(held: Resize | None, old: Spec, new: Spec) -> Resize | None:
    """The pod's resize state after its spec changed from ``old`` to ``new``; None if there is no resize."""
    before = sizes(old)
    if held is None and sizes(new) == before:
        return None
    return held or Resize(before, dict(before))


def restored(pod: Pod) -> Resize | None:
    """The resize that a former kubelet had not finished, by the pod's status. None if there was none."""
    known = [*(pod.status.get("containerStatuses") or ()), *(pod.status.get("initContainerStatuses") or ())]
    told = {one["name"]: one for one in known if one.get("resources") is not None}
    wanted = sizes(pod.spec)
    allocated, actuated = dict(wanted), dict(wanted)
    for name, one in told.items():
        if name in wanted:
            has = one["resources"]
            actuated[name] = Resources(has.get("requests"), has.get("limits"))
            allocated[name] = Resources(one.get("allocatedResources"), has.get("limits"))
    if WHOLE in wanted:
        whole = pod.status.get("resources") or shown(wanted[WHOLE])
        requests = pod.status.get("allocatedResources") or whole.get("requests")
        actuated = _within(actuated, Resources(whole.get("requests"), whole.get("limits")))
        allocated = _within(allocated, Resources(requests, whole.get("limits")))
    return None if wanted == allocated == actuated else Resize(allocated, actuated)


def is_done(resize: Resize, running: Iterable[str]) -> bool:
    """Whether these running containers, and the pod if ``WHOLE`` is among them, have what was granted. Other containers
    get their new size when they start."""
    return all(resize.actuated.get(name) == resize.allocated.get(name) for name in running)


def plan_resize(container: Container, resize: Resize, now: float, steps: Steps) -> str:
    """Plan the resize of a running container. Returns why it must be restarted instead; "" if it need not."""
    has, may = resize.actuated.get(container.name, NOTHING), resize.allocated.get(container.name, NOTHING)
    if has == may:
        return ""
    policies = container.resize_policy or ()
    restarting = [one.resource_name for one in policies if one.restart_policy == "RestartContainer"]
    if any(_amounts(has, item) != _amounts(may, item) for item in restarting):
        return f"Container {container.name} resize requires restart"
    if now < resize.retry_at:
        steps.at(resize.retry_at)
    else:
        steps.actions.append(action.ResizeContainer(container.name))
    return ""


def plan_whole(resize: Resize, now: float, steps: Steps) -> None:
    """Plan the change of the pod-level resources.

    The containers must never have more than the pod, so the pod grows before they do and shrinks after they do.
    """
    if resize.actuated.get(WHOLE) == resize.allocated.get(WHOLE):
        return
    if now < resize.retry_at:
        steps.at(resize.retry_at)
    else:
        steps.actions.insert(0, action.ResizePod(grow=True))
        steps.actions.append(action.ResizePod(grow=False))


def _amounts(resources: Resources, item: str) -> tuple[object, object]:
    return (resources.requests or {}).get(item), (resources.limits or {}).get(item)


def lacking(wanted: Mapping[str, int], used: Mapping[str, int], allocatable: Object) -> str:
    """Why the node cannot grant ``wanted`` in addition to what other pods use; "" if it can."""
    for item in COMPUTE:
        capacity = units(item, allocatable.get(item, "0"))
        if wanted[item] and used[item] + wanted[item] > capacity:
            numbers = f"requested: {wanted[item]}, used: {used[item]}, capacity: {capacity}"
            return f"Node didn't have enough resource: {item}, {numbers}"
    return ""


def requested(spec: Spec, given: Sizes, items: Iterable[str] = COMPUTE) -> dict[str, int]:
    """The requests of a pod whose containers have these sizes: millicores and bytes.

    What the spec requests for the pod as a whole replaces the sum of the containers.
    """
    found = {}
    whole = given.get(WHOLE, NOTHING).requests or {}
    for item in items:
        each = {name: units(item, (size.requests or {}).get(item, "0")) for name, size in given.items()}
        beside = peak = 0
        for one in spec.init_containers or ():
            size = each.get(one.name, 0)
            beside += size if is_sidecar(one) else 0
            peak = max(peak, beside if is_sidecar(one) else beside + size)
        needed = max(beside + sum(each.get(one.name, 0) for one in spec.containers), peak)
        found[item] = units(item, whole[item]) if item in whole else needed
        found[item] += units(item, (spec.overhead or {}).get(item, "0"))
    return found


def granted(pod: Pod, obj: Object, resize: Resize) -> tuple[Pod, Object]:
    """Copies of the pod and of its object (which may be empty) with the granted resources in place of the spec's."""

    def fit(containers: list[Container]) -> list[Container]:
        return [replace(one, resources=resize.allocated.get(one.name, one.resources)) for one in containers]

    init = pod.spec.init_containers
    whole = resize.allocated.get(WHOLE)
    spec = replace(
        pod.spec,
        containers=fit(pod.spec.containers),
        init_containers=None if init is None else fit(init),
        resources=whole,
    )
    if obj:
        kinds = {kind: obj["spec"][kind] for kind in ("initContainers", "containers") if obj["spec"].get(kind)}
        fitted: Object = {kind: [_fitted(one, resize) for one in each] for kind, each in kinds.items()}
        if whole is not None:
            fitted["resources"] = shown(whole)
        obj = {**obj, "spec": {**obj["spec"], **fitted}}
    return replace(pod, spec=spec), obj


def _fitted(container: Object, resize: Resize) -> Object:
    return {**container, "resources": shown(resize.allocated.get(container["name"]))}


def container_size(whole: Resources | None, resources: Resources | None) -> ContainerSize:
    """Requests and limits of a container in the form that the runtime expects. Missing limits are those of the pod."""
    one = resources or NOTHING
    requests, limits, shared = one.requests or {}, one.limits or {}, (whole or NOTHING).limits or {}
    cpu, memory = (units(item, limits.get(item, 0)) or units(item, shared.get(item, 0)) for item in COMPUTE)
    return ContainerSize(cpu, units("cpu", requests["cpu"]) if "cpu" in requests else cpu, memory)


def pod_size(spec: Spec, given: Sizes) -> ContainerSize | None:
    """What the containers of a pod may use together. None if the pod has no resources itself."""
    whole = given.get(WHOLE, NOTHING)
    if not (whole.requests or whole.limits):
        return None
    limits = whole.limits or {}
    cpu, memory = (units(item, limits.get(item, 0)) for item in COMPUTE)
    return ContainerSize(cpu, requested(spec, given)["cpu"], memory)


def larger(one: ContainerSize, other: ContainerSize) -> ContainerSize:
    """The larger of the two sizes in each request and limit. A limit of 0 means unlimited, so it is the largest."""
    limits = [0 if 0 in pair else max(pair) for pair in zip(_limits(one), _limits(other), strict=True)]
    return ContainerSize(limits[0], max(one.cpu_request_millis, other.cpu_request_millis), limits[1])


def _limits(size: ContainerSize) -> tuple[int, int]:
    return size.cpu_millis, size.memory_bytes


def units(item: str, amount: object) -> int:
    parsed = Quantity.parse(str(amount))
    return int(parsed.milli()) if item == "cpu" else int(parsed.value())


def conditions(resize: Resize) -> list[Object]:
    found = []
    for kind, one in ((PENDING, resize.pending), (IN_PROGRESS, resize.progress)):
        if one is not None:
            told = {name: text for name, text in (("reason", one.reason), ("message", one.message)) if text}
            since = rfc3339(one.since)
            condition = {"type": kind, "observedGeneration": one.generation, "status": "True"}
            found.append({**condition, "lastTransitionTime": since, **told, "lastProbeTime": None})
    return found


def whole_status(spec: Spec, resize: Resize | None) -> Object:
    """The pod-level status fields ``resources`` (in effect) and ``allocatedResources`` (the granted requests)."""
    has = may = spec.resources
    if resize is not None:
        has, may = resize.actuated.get(WHOLE), resize.allocated.get(WHOLE)
    requests = may.requests if may is not None else None
    return {"resources": shown(has), **({"allocatedResources": requests} if requests else {})}


def told(what: str, pod: Pod, generation: int, error: str = "") -> str:
    """The message of an Event, with the sizes that the spec asks for."""
    found: Object = {}
    for kind, containers in (("initContainers", pod.spec.init_containers), ("containers", pod.spec.containers)):
        if containers:
            found[kind] = [{"name": one.name, "resources": shown(one.resources)} for one in containers]
    found |= {"generation": generation, **({"error": error} if error else {})}
    return f"{what}: {json.dumps(found, separators=(',', ':'))}"


def shown(resources: Resources | None) -> Object:
    """Requests and limits as in the API, without empty parts."""
    if resources is None:
        return {}
    parts = (("limits", resources.limits), ("requests", resources.requests))
    return {name: amounts for name, amounts in parts if amounts}
