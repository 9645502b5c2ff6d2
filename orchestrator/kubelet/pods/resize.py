"""In-place resize: what the containers of a pod ask for, what the node has granted, and what they have. Pure.

The spec says what is wanted. Only a pod with an unfinished resize has a ``ResizeState``. After a kubelet restart, the
``ResizeState`` is rebuilt from the pod's status.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Protocol

import msgspec

from orchestrator.api.pod_totals import sum_pod
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.pod import Container, Pod, PodSpec, Resources, is_sidecar
from orchestrator.kubelet.runtime.runtime import ContainerSize

PENDING, IN_PROGRESS = "PodResizePending", "PodResizeInProgress"
RESIZE_CONDITIONS = (PENDING, IN_PROGRESS)
DEFERRED, INFEASIBLE, ERROR = "Deferred", "Infeasible", "Error"
COMPUTE_RESOURCES = ("cpu", "memory")
NO_RESOURCES = Resources()
POD_LEVEL = ""
"""The key for pod-level resources in ``ResourcesByContainer``, whose other keys are container names."""
VOLUME_PREFIX = "volume/"
"""The key for a volume in memory is this prefix and the volume's name. No container has such a name."""

replace = msgspec.structs.replace

ResourcesByContainer = dict[str, Resources]
"""The resources of each container by name.

A container inherits the pod's limits that it does not set. The pod-level resources, if any, have the key ``POD_LEVEL``.
The size of a volume in memory is the memory limit under a key with ``VOLUME_PREFIX``.
"""


class ResizeCondition(msgspec.Struct, frozen=True):
    """The contents of a pod condition about a resize."""

    reason: str
    message: str
    generation: int
    since: float


class ResizeState(msgspec.Struct):
    """The state of an unfinished resize. ``allocated`` is what the node has granted, ``actuated`` what the running
    containers have."""

    allocated: ResourcesByContainer
    actuated: ResourcesByContainer
    pending: ResizeCondition | None = None
    """Why the node has not granted what the spec asks for."""
    progress: ResizeCondition | None = None
    retry_at: float = 0.0
    """When a failed change is tried again."""


class PlanSink(Protocol):
    actions: list[Action]

    def wake_up_at(self, timestamp: float) -> None: ...


def spec_resources(spec: PodSpec) -> ResourcesByContainer:
    """The requests and limits that a pod's spec asks for, by container name."""
    by_container = {
        container.name: _normalize_resources(container.resources)
        for container in (*(spec.init_containers or ()), *spec.containers)
    }
    if spec.resources is not None:
        by_container = _inherit_pod_limits(by_container, _normalize_resources(spec.resources))
    return by_container | dict(_compute_volume_sizes(spec, by_container))


def _compute_volume_sizes(spec: PodSpec, resources: ResourcesByContainer) -> Iterator[tuple[str, Resources]]:
    """A volume in memory is as large as the lower of its ``sizeLimit`` and the memory limit of its pod."""
    for volume in spec.volumes or ():
        if volume.empty_dir is not None and volume.empty_dir.medium == "Memory":
            limits = to_base_units("memory", volume.empty_dir.size_limit or 0), _compute_memory_limit(spec, resources)
            yield VOLUME_PREFIX + volume.name, Resources(limits={"memory": min(filter(None, limits), default=0)})


def _compute_memory_limit(spec: PodSpec, resources: ResourcesByContainer) -> int:
    """The memory limit of a pod as a whole; 0 if any container may use all of the node's memory."""
    limits = {name: Resources(requests=size.limits) for name, size in resources.items()}
    is_limited = all(container_size(None, size).memory_bytes for name, size in resources.items() if name != POD_LEVEL)
    return pod_requests(spec, limits, ("memory",))["memory"] if is_limited else 0


def get_volume_bytes(resources: ResourcesByContainer, volume: str) -> int:
    """The size of a volume in memory; 0 if only the node limits it."""
    return container_size(None, resources.get(VOLUME_PREFIX + volume)).memory_bytes


def list_volume_keys(resources: ResourcesByContainer) -> list[str]:
    return [name for name in resources if name.startswith(VOLUME_PREFIX)]


def _inherit_pod_limits(containers: ResourcesByContainer, pod_level: Resources) -> ResourcesByContainer:
    """The sizes of a pod with pod-level resources. Containers inherit the limits that they do not set."""
    shared = {item: amount for item, amount in (pod_level.limits or {}).items() if item in COMPUTE_RESOURCES}
    own_resources = {name: resources for name, resources in containers.items() if name != POD_LEVEL}
    inherited = {
        name: Resources(resources.requests, {**shared, **(resources.limits or {})} or None)
        for name, resources in own_resources.items()
    }
    return {POD_LEVEL: pod_level, **inherited}


def without_inherited_limits(container: Container, resources: Resources | None) -> Resources | None:
    """Return ``resources`` without the limits that a container inherits from its pod."""
    if resources is None or not resources.limits:
        return resources
    declared = (container.resources or NO_RESOURCES).limits or {}
    return _normalize_resources(
        Resources(resources.requests, {item: amount for item, amount in resources.limits.items() if item in declared})
    )


def _normalize_resources(resources: Resources | None) -> Resources:
    """Replace empty requests or limits by None, so that equivalent values compare equal."""
    return NO_RESOURCES if resources is None else Resources(resources.requests or None, resources.limits or None)


def detect_resize(current: ResizeState | None, old: PodSpec, new: PodSpec) -> ResizeState | None:
    """The pod's resize state after its spec changed from ``old`` to ``new``; None if there is no resize."""
    before = spec_resources(old)
    if current is None and spec_resources(new) == before:
        return None
    return current or ResizeState(before, dict(before))


def restore_resize(pod: Pod) -> ResizeState | None:
    """The resize that a former kubelet had not finished, by the pod's status. None if there was none."""
    statuses = [*(pod.status.get("containerStatuses") or ()), *(pod.status.get("initContainerStatuses") or ())]
    reported = {status["name"]: status for status in statuses if status.get("resources") is not None}
    wanted = spec_resources(pod.spec)
    allocated, actuated = dict(wanted), dict(wanted)
    for name, status in reported.items():
        if name in wanted:
            in_effect = status["resources"]
            actuated[name] = Resources(in_effect.get("requests"), in_effect.get("limits"))
            allocated[name] = Resources(status.get("allocatedResources"), in_effect.get("limits"))
    if POD_LEVEL in wanted:
        pod_level = pod.status.get("resources") or resources_to_api(wanted[POD_LEVEL])
        requests = pod.status.get("allocatedResources") or pod_level.get("requests")
        actuated = _inherit_pod_limits(actuated, Resources(pod_level.get("requests"), pod_level.get("limits")))
        allocated = _inherit_pod_limits(allocated, Resources(requests, pod_level.get("limits")))
    for key in list_volume_keys(wanted):
        # The status does not report the sizes of volumes, so those of a changed pod are applied again.
        allocated[key], actuated[key] = wanted[key], NO_RESOURCES if pod.metadata.generation > 1 else wanted[key]
    if wanted == allocated == actuated:
        return None
    return ResizeState(allocated, actuated, _read_condition(pod, PENDING), _read_condition(pod, IN_PROGRESS))


def _read_condition(pod: Pod, condition_type: str) -> ResizeCondition | None:
    for stored in pod.status.get("conditions") or ():
        if stored["type"] == condition_type and stored.get("lastTransitionTime"):
            generation, since = stored.get("observedGeneration", 0), parse_time(stored["lastTransitionTime"])
            return ResizeCondition(stored.get("reason", ""), stored.get("message", ""), generation, since)
    return None


def is_resize_done(resize: ResizeState, running: Iterable[str]) -> bool:
    """Whether these running containers, and the pod if ``POD_LEVEL`` is among them, have what was granted. Other
    containers get their new size when they start."""
    return all(resize.actuated.get(name) == resize.allocated.get(name) for name in running)


def plan_resize(container: Container, resize: ResizeState, now: float, builder: PlanSink) -> str:
    """Plan the resize of a running container. Returns why it must be restarted instead; "" if it need not."""
    actuated, allocated = (
        resize.actuated.get(container.name, NO_RESOURCES),
        resize.allocated.get(container.name, NO_RESOURCES),
    )
    if actuated == allocated:
        return ""
    policies = container.resize_policy or ()
    restarting = [policy.resource_name for policy in policies if policy.restart_policy == "RestartContainer"]
    if any(_request_and_limit(actuated, item) != _request_and_limit(allocated, item) for item in restarting):
        return f"Container {container.name} resize requires restart"
    if now < resize.retry_at:
        builder.wake_up_at(resize.retry_at)
    else:
        builder.actions.append(action.ResizeContainer(container.name))
    return ""


def plan_pod_level_resize(resize: ResizeState, now: float, builder: PlanSink) -> None:
    """Plan the change of the pod-level resources.

    The containers must never have more than the pod, so the pod grows before they do and shrinks after they do.
    """
    if resize.actuated.get(POD_LEVEL) == resize.allocated.get(POD_LEVEL):
        return
    if now < resize.retry_at:
        builder.wake_up_at(resize.retry_at)
    else:
        builder.actions.insert(0, action.ResizePod(grow=True))
        builder.actions.append(action.ResizePod(grow=False))


def plan_volume_resizes(resize: ResizeState, now: float, builder: PlanSink) -> None:
    for key in list_volume_keys(resize.allocated):
        if resize.actuated.get(key) == resize.allocated[key]:
            continue
        if now < resize.retry_at:
            builder.wake_up_at(resize.retry_at)
        else:
            builder.actions.append(action.ResizeVolume(key.removeprefix(VOLUME_PREFIX)))


def _request_and_limit(resources: Resources, item: str) -> tuple[object, object]:
    return (resources.requests or {}).get(item), (resources.limits or {}).get(item)


def explain_shortfall(wanted: Mapping[str, int], used: Mapping[str, int], allocatable: Object) -> str:
    """Why the node cannot grant ``wanted`` in addition to what other pods use; "" if it can."""
    for item in COMPUTE_RESOURCES:
        capacity = to_base_units(item, allocatable.get(item, "0"))
        if wanted[item] and used[item] + wanted[item] > capacity:
            numbers = f"requested: {wanted[item]}, used: {used[item]}, capacity: {capacity}"
            return f"Node didn't have enough resource: {item}, {numbers}"
    return ""


def pod_requests(
    spec: PodSpec, resources: ResourcesByContainer, items: Iterable[str] = COMPUTE_RESOURCES
) -> dict[str, int]:
    """The requests of a pod whose containers have these sizes: millicores and bytes.

    What the spec requests for the pod as a whole replaces the sum of the containers.
    """
    requests = {}
    pod_level = resources.get(POD_LEVEL, NO_RESOURCES).requests or {}
    for item in items:
        by_container = {
            name: to_base_units(item, (size.requests or {}).get(item, "0")) for name, size in resources.items()
        }
        sidecar_total = peak = 0
        for container in spec.init_containers or ():
            size = by_container.get(container.name, 0)
            sidecar_total += size if is_sidecar(container) else 0
            peak = max(peak, sidecar_total if is_sidecar(container) else sidecar_total + size)
        needed = max(sidecar_total + sum(by_container.get(container.name, 0) for container in spec.containers), peak)
        requests[item] = to_base_units(item, pod_level[item]) if item in pod_level else needed
        requests[item] += to_base_units(item, (spec.overhead or {}).get(item, "0"))
    return requests


def with_granted_resources(pod: Pod, obj: Object, resize: ResizeState) -> tuple[Pod, Object]:
    """Copies of the pod and of its object (which may be empty) with the granted resources in place of the spec's."""

    def apply_allocations(containers: list[Container]) -> list[Container]:
        return [
            replace(container, resources=resize.allocated.get(container.name, container.resources))
            for container in containers
        ]

    init = pod.spec.init_containers
    pod_level = resize.allocated.get(POD_LEVEL)
    spec = replace(
        pod.spec,
        containers=apply_allocations(pod.spec.containers),
        init_containers=None if init is None else apply_allocations(init),
        resources=pod_level,
    )
    if obj:
        kinds = {kind: obj["spec"][kind] for kind in ("initContainers", "containers") if obj["spec"].get(kind)}
        fitted: Object = {
            kind: [_with_allocation(container, resize) for container in group] for kind, group in kinds.items()
        }
        if pod_level is not None:
            fitted["resources"] = resources_to_api(pod_level)
        obj = {**obj, "spec": {**obj["spec"], **fitted}}
    return replace(pod, spec=spec), obj


def _with_allocation(container: Object, resize: ResizeState) -> Object:
    return {**container, "resources": resources_to_api(resize.allocated.get(container["name"]))}


def container_size(pod_level: Resources | None, resources: Resources | None) -> ContainerSize:
    """Requests and limits of a container in the form that the runtime expects. Missing limits are those of the pod."""
    effective = resources or NO_RESOURCES
    requests, limits, shared = (
        effective.requests or {},
        effective.limits or {},
        (pod_level or NO_RESOURCES).limits or {},
    )
    cpu, memory = (
        to_base_units(item, limits.get(item, 0)) or to_base_units(item, shared.get(item, 0))
        for item in COMPUTE_RESOURCES
    )
    return ContainerSize(cpu, to_base_units("cpu", requests["cpu"]) if "cpu" in requests else cpu, memory)


def pod_size(spec: PodSpec, resources: ResourcesByContainer) -> ContainerSize | None:
    """What the containers of a pod may use together. None if the pod has no resources itself."""
    pod_level = resources.get(POD_LEVEL, NO_RESOURCES)
    if not (pod_level.requests or pod_level.limits):
        return None
    limits = pod_level.limits or {}
    cpu, memory = (to_base_units(item, limits.get(item, 0)) for item in COMPUTE_RESOURCES)
    return ContainerSize(cpu, pod_requests(spec, resources)["cpu"], memory)


def max_container_size(first: ContainerSize, second: ContainerSize) -> ContainerSize:
    """The larger of the two sizes in each request and limit. A limit of 0 means unlimited, so it is the largest."""
    limits = [
        0 if 0 in pair else max(pair)
        for pair in zip(_cpu_and_memory_limits(first), _cpu_and_memory_limits(second), strict=True)
    ]
    return ContainerSize(limits[0], max(first.cpu_request_millis, second.cpu_request_millis), limits[1])


def _cpu_and_memory_limits(size: ContainerSize) -> tuple[int, int]:
    return size.cpu_millis, size.memory_bytes


def to_base_units(item: str, amount: object) -> int:
    parsed = Quantity.parse(str(amount))
    return int(parsed.milli()) if item == "cpu" else int(parsed.value())


def resize_conditions(resize: ResizeState) -> list[Object]:
    result = []
    for kind, state in ((PENDING, resize.pending), (IN_PROGRESS, resize.progress)):
        if state is not None:
            texts = {name: text for name, text in (("reason", state.reason), ("message", state.message)) if text}
            since = rfc3339(state.since)
            condition = {"type": kind, "observedGeneration": state.generation, "status": "True"}
            result.append({**condition, "lastTransitionTime": since, **texts, "lastProbeTime": None})
    return result


def pod_level_status(spec: PodSpec, resize: ResizeState | None) -> Object:
    """The pod-level status fields ``resources`` (in effect) and ``allocatedResources`` (the granted requests)."""
    actuated = allocated = spec.resources
    if resize is not None:
        actuated, allocated = resize.actuated.get(POD_LEVEL), resize.allocated.get(POD_LEVEL)
    requests = allocated.requests if allocated is not None else None
    return {"resources": resources_to_api(actuated), **({"allocatedResources": requests} if requests else {})}


def sum_allocated_requests(spec: PodSpec, resize: ResizeState | None) -> Object:
    """The status field ``allocatedResources`` of a pod without pod-level resources."""
    allocated = spec_resources(spec) if resize is None else resize.allocated

    def describe(containers: Iterable[Container]) -> list[Object]:
        return [
            {"restartPolicy": container.restart_policy, "resources": resources_to_api(allocated.get(container.name))}
            for container in containers
        ]

    parts = {"containers": describe(spec.containers), "initContainers": describe(spec.init_containers or ())}
    return {name: str(amount) for name, amount in sum_pod({**parts, "overhead": spec.overhead}, "requests").items()}


def resize_event_message(summary: str, pod: Pod, generation: int, error: str = "") -> str:
    """The message of an Event, with the sizes that the spec asks for."""
    details: Object = {}
    for kind, containers in (("initContainers", pod.spec.init_containers), ("containers", pod.spec.containers)):
        if containers:
            details[kind] = [
                {"name": container.name, "resources": resources_to_api(container.resources)} for container in containers
            ]
    details |= {"generation": generation, **({"error": error} if error else {})}
    return f"{summary}: {json.dumps(details, separators=(',', ':'))}"


def resources_to_api(resources: Resources | None) -> Object:
    """Requests and limits as in the API, without empty parts."""
    if resources is None:
        return {}
    parts = (("limits", resources.limits), ("requests", resources.requests))
    return {name: amounts for name, amounts in parts if amounts}
