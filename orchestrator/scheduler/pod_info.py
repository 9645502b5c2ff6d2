"""The fields of a Pod that the scheduler reads, decoded from a view without decoding the others."""

import msgspec

from orchestrator.api.pod_totals import include_actual_resources
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import Owner, PartDecoder, View
from orchestrator.scheduler.constraints.terms import Labels

TERMINAL_PHASES = ("Succeeded", "Failed")
POD_PREEMPTED = "PreemptionByScheduler"
"""The reason of the condition ``DisruptionTarget`` of a victim."""
MAX_CACHED_STATUSES = 512
"""The most decoded pod statuses that are cached, about 1 KB each. Unbound pods of a template have equal statuses."""
MAX_CACHED_SPECS = 2048
"""The most decoded pod specs that are cached, keyed by their encoded bytes, which the informers hold anyway.
Pods of a template on one node share them."""


class ClaimStatus(msgspec.Struct, frozen=True, gc=False):
    """The ResourceClaim that was made for an entry of ``spec.resourceClaims``; None if it needs none."""

    name: str = ""
    resourceClaimName: str | None = None


class _PodStatusFields(msgspec.Struct, frozen=True):
    phase: str = ""
    nominatedNodeName: str = ""
    startTime: str = ""
    resourceClaimStatuses: tuple[ClaimStatus, ...] | None = None


class _PodSpecFields(msgspec.Struct, frozen=True):
    nodeName: str = ""
    schedulerName: str = ""


class _PodBody(msgspec.Struct, frozen=True):
    spec: _PodSpecFields


_decode_status = bounded_cache(MAX_CACHED_STATUSES, PART_BYTES)(msgspec.msgpack.Decoder(_PodStatusFields).decode)
_decode_body = bounded_cache(MAX_CACHED_SPECS, PART_BYTES)(msgspec.msgpack.Decoder(_PodBody).decode)
_NO_STATUS = _PodStatusFields()


class PodInfo(msgspec.Struct, frozen=True, gc=False):
    """The fields of one pod at one revision.

    It does not refer to the View that caches it, because only the garbage collector could free such a cycle.
    """

    key: str
    uid: str
    namespace: str
    name: str
    labels: Labels
    owner: Owner | None
    node: str
    scheduler: str
    nominated: str
    finished: bool
    terminating: bool
    created: float
    started: float
    """When the pod started on its node. For a pod that has not started yet, when it got its node."""
    rest: bytes
    """The encoded spec. During a resize it has the resources that the pod occupies."""
    parts: PartDecoder
    claims: tuple[ClaimStatus, ...] | None = None
    preempted: bool = False
    """Whether the pod is terminating because the scheduler has chosen it as a victim."""

    @property
    def spec(self) -> Object:
        """The whole spec, decoded when read."""
        spec: Object = self.parts.decode(self.rest).get("spec") or {}
        return spec


def read_pod_info(view: View) -> PodInfo:
    """Decodes the fields that the scheduler reads. Call it through ``View.memoize``, which caches the result per
    revision."""
    meta, status, spec = view.meta, _read_status(view), _decode_body(view.encoded.rest).spec
    return PodInfo(
        key=view.key,
        uid=meta.uid,
        namespace=meta.namespace,
        name=meta.name,
        labels=view.labels,
        owner=view.owner,
        node=spec.nodeName,
        scheduler=spec.schedulerName,
        nominated=status.nominatedNodeName,
        finished=status.phase in TERMINAL_PHASES,
        terminating=view.deleting,
        created=_parse_timestamp(meta.creationTimestamp),
        started=_parse_timestamp(status.startTime) or (_read_binding_time(view) if spec.nodeName else 0.0),
        rest=_encode_occupied_spec(view),
        parts=view.parts,
        claims=status.resourceClaimStatuses,
        preempted=view.deleting and POD_PREEMPTED.encode() in view.encoded.status and _is_victim(view),
    )


def _is_victim(view: View) -> bool:
    condition = conditions.find(view.status.get("conditions") or (), "DisruptionTarget") or {}
    return (condition.get("status"), condition.get("reason")) == ("True", POD_PREEMPTED)


def _read_binding_time(view: View) -> float:
    """When the pod got its node. This stands for its start time, whose arrival the scheduler does not wait for."""
    return _decode_binding_time(view.encoded.status) or _parse_timestamp(view.meta.creationTimestamp)


@bounded_cache(MAX_CACHED_STATUSES, PART_BYTES)
def _decode_binding_time(status: bytes) -> float:
    pod_conditions = (msgspec.msgpack.decode(status) if status else {}).get("conditions") or ()
    return _parse_timestamp((conditions.find(pod_conditions, "PodScheduled") or {}).get("lastTransitionTime"))


def _may_be_resized(view: View) -> bool:
    """Whether the spec of the pod has changed since its creation. A deletion also increases the generation."""
    return view.generation > 1 + view.deleting


def _encode_occupied_spec(view: View) -> bytes:
    if not _may_be_resized(view):
        return view.encoded.rest
    spec = include_actual_resources(view.spec, view.status, view.generation)
    return view.encoded.rest if spec == view.spec else encode_part({"spec": spec})


def _read_status(view: View) -> _PodStatusFields:
    return _decode_status(view.encoded.status) if view.encoded.status else _NO_STATUS


def _parse_timestamp(text: str | None) -> float:
    return parse_time(text) if text else 0.0


def is_pod_unchanged(old: View, new: View) -> bool:
    """Whether an update changes nothing that the scheduler reads. Most updates of a bound pod are about its
    containers."""
    if old.encoded.rest != new.encoded.rest or old.deleting != new.deleting or old.uid != new.uid:
        return False
    if old.meta.labels != new.meta.labels:
        return False
    if old.encoded.status == new.encoded.status:
        return True
    if _may_be_resized(new) and _encode_occupied_spec(old) != _encode_occupied_spec(new):
        return False
    before, after = _read_status(old), _read_status(new)
    if (
        before.resourceClaimStatuses != after.resourceClaimStatuses
        or before.nominatedNodeName != after.nominatedNodeName
    ):
        return False
    return (before.phase in TERMINAL_PHASES) == (after.phase in TERMINAL_PHASES)
