"""Information about pods: the fields of status and spec that controllers use, decoded once for each view. Pure."""

from sys import intern

import msgspec

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.timestamps import parse_time, predates_clock_change
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.view import View

PENDING, RUNNING, SUCCEEDED, FAILED, UNKNOWN = "Pending", "Running", "Succeeded", "Failed", "Unknown"
MAX_CACHED_PARTS = 2048
"""Maximum of cached specs, and of cached statuses of pods that do not run yet: replicas share them."""
POD_IP_KEY = msgspec.msgpack.encode("podIP")
"""The encoded field name ``podIP``. A status that contains it is unique to its pod, so it is not worth caching."""
DELETION_COST_ANNOTATION = "controller.kubernetes.io/pod-deletion-cost"


class PodCondition(msgspec.Struct, frozen=True, gc=False):
    type: str
    status: str = "Unknown"
    lastTransitionTime: str | None = None
    reason: str = ""
    message: str = ""


class ContainerStatus(msgspec.Struct, frozen=True, gc=False):
    restartCount: int = 0


class PodIP(msgspec.Struct, frozen=True, gc=False):
    ip: str = ""


class _Status(msgspec.Struct, frozen=True):
    phase: str = PENDING
    reason: str = ""
    conditions: tuple[PodCondition, ...] = ()
    podIP: str = ""
    podIPs: tuple[PodIP, ...] = ()
    containerStatuses: tuple[ContainerStatus, ...] = ()


class _Spec(msgspec.Struct, frozen=True):
    nodeName: str = ""
    hostname: str = ""
    subdomain: str = ""


class _PodBody(msgspec.Struct, frozen=True):
    spec: _Spec


class PodInfo(msgspec.Struct, frozen=True, gc=False):
    node: str
    phase: str
    ready: bool
    ready_since: float
    """Unix seconds of the last transition of the Ready condition; 0 if unknown."""
    restarts: int
    ips: tuple[str, ...]
    reason: str
    hostname: str
    subdomain: str
    finished: bool


_decode_status = msgspec.msgpack.Decoder(_Status).decode
_decode_rest = bounded_cache(MAX_CACHED_PARTS, PART_BYTES)(msgspec.msgpack.Decoder(_PodBody).decode)
_EMPTY_STATUS = _Status()


def _derive_pod_info(view: View) -> PodInfo:
    status = view.encoded.status
    return (_decode_pod_info if POD_IP_KEY in status else _decode_pod_info_cached)(status, view.encoded.rest)


def _decode_pod_info(encoded_status: bytes, rest: bytes) -> PodInfo:
    status = _decode_status(encoded_status) if encoded_status else _EMPTY_STATUS
    ready, since = False, 0.0
    for condition in status.conditions:
        if condition.type == "Ready":
            ready = condition.status == "True"
            since = parse_time(condition.lastTransitionTime) if condition.lastTransitionTime else 0.0
    ips = tuple([intern(pod_ip.ip) for pod_ip in status.podIPs]) or ((intern(status.podIP),) if status.podIP else ())
    spec = _decode_rest(rest).spec
    return PodInfo(
        node=intern(spec.nodeName),
        phase=intern(status.phase),
        ready=ready,
        ready_since=since,
        restarts=max((container.restartCount for container in status.containerStatuses), default=0),
        ips=ips,
        reason=status.reason,
        hostname=spec.hostname,
        subdomain=spec.subdomain,
        finished=status.phase in (SUCCEEDED, FAILED),
    )


_decode_pod_info_cached = bounded_cache(MAX_CACHED_PARTS, PART_BYTES)(_decode_pod_info)


def find_pod_condition(view: View, condition_type: str) -> PodCondition | None:
    """The pod's status condition of this type. Not cached."""
    status = view.encoded.status
    pod_conditions = _decode_status(status).conditions if status else ()
    return next((candidate for candidate in pod_conditions if candidate.type == condition_type), None)


def get_pod_info(view: View) -> PodInfo:
    return view.memoize(_derive_pod_info)


def fingerprint_replica(view: View) -> tuple[object, ...]:
    """The fields of a pod whose change can alter the plan or status of its workload. Its node and addresses cannot."""
    pod_info = get_pod_info(view)
    return view.meta, pod_info.phase, pod_info.ready_since if pod_info.ready else None


def is_pod_active(view: View) -> bool:
    """Neither finished nor being deleted: such pods count as replicas."""
    return view.meta.deletionTimestamp is None and not get_pod_info(view).finished


def is_pod_available(pod_info: PodInfo, min_ready_seconds: int, now: float) -> bool:
    """Ready for at least ``min_ready_seconds``."""
    if not pod_info.ready or min_ready_seconds == 0:
        return pod_info.ready
    since = pod_info.ready_since
    return since > 0 and (since + min_ready_seconds <= now or predates_clock_change(since, now))


def get_creation_time(view: View) -> float:
    text = view.meta.creationTimestamp
    return parse_time(text) if text else 0.0


def get_deletion_cost(view: View) -> int:
    if not view.meta.annotations:
        return 0
    try:
        return int(view.annotations.get(DELETION_COST_ANNOTATION, "0"))
    except ValueError:
        return 0


@mark_spec_index
def index_by_node(view: View) -> tuple[str, ...]:
    """Index: the pods of a node."""
    node = get_pod_info(view).node
    return (node,) if node else ()


BY_NODE = "spec.nodeName"
