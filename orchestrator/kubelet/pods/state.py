"""One pod that a kubelet holds: the bytes of its object, what is observed of it, what was written of it."""

from sys import intern
from typing import NamedTuple

from msgspec import Raw

from orchestrator.apimachinery.encoded import Object, decode_parts, encode_part
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.client import requests
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, decode_metadata, decode_pod

MERGED_STATUS_FIELDS = frozenset(("allocatedResources", "resources", "extendedResourceClaimStatus"))
"""The fields of a pod's status that are objects. A merge patch replaces all others as a whole."""


class StatusUpdate(NamedTuple):
    """A merge patch, and the encoded status that results from applying it."""

    patch: Object | Raw
    status: bytes


class PodState:
    """Keeps a pod encoded, and drops the decoded view while the pod is idle: thousands of nodes share one process."""

    __slots__ = (
        "_object",
        "_pod",
        "conflicted",
        "final_status",
        "finished",
        "metadata",
        "name",
        "namespace",
        "needs_object",
        "needs_resync",
        "observed",
        "plan_at",
        "probed",
        "requests",
        "rest",
        "revision",
        "status",
        "status_in_flight",
        "syncing",
        "uid",
        "wake_at",
    )

    static = False
    """Whether the pod comes from a file of the node, and not from the API server."""

    def __init__(self, metadata: bytes, status: bytes, rest: bytes, revision: int, now: float) -> None:
        self.metadata, self.status, self.rest, self.revision = metadata, status, rest, revision
        self._pod: Pod | None = decode_pod(metadata, status, rest)
        self._object: Object | None = None
        meta = self._pod.metadata
        self.uid, self.namespace, self.name = intern(meta.uid), intern(meta.namespace), intern(meta.name)
        self.observed = ObservedPod(start_time=self._pod.start_time() or now)
        self.needs_object: bool | None = None
        """Whether the node's ``VolumeManager`` needs the whole object; None if that is unknown since the pod last
        changed.
        """
        self.syncing = False
        """Whether a task is currently driving the pod. Only then can the pod change in the middle of a sync."""
        self.needs_resync = False
        """Whether something changed while the pod was being driven."""
        self.conflicted = False
        """A status write was refused because the object is newer. Its watch event will follow."""
        self.finished = False
        """Whether the pod is gone from this node, so that only its API object remains to be deleted."""
        self.final_status: bytes | None = None
        """The last status of a pod that is being deleted."""
        self.requests: tuple[bytes, dict[str, int]] | None = None
        """A value of ``rest``, with the requests that the check of the node's room has computed from it."""
        self.wake_at: float | None = None
        self.plan_at: float | None = None
        """When the pod must be planned again. Earlier wake-ups are only for probes."""
        self.probed: tuple[Container, ...] = ()
        """The containers that are probed while nothing else is to be done."""
        self.status_in_flight: bytes | None = None
        """The status that is being written. Its watch event may arrive before the response to the write."""

    @property
    def title(self) -> str:
        return f"{self.namespace}/{self.name}"

    def pod(self) -> Pod:
        """The decoded view of the pod. It is decoded on demand and cached."""
        if self._pod is None:
            self._pod = decode_pod(self.metadata, self.status, self.rest)
        return self._pod

    def drop_decoded_view(self) -> None:
        """Drop the decoded view until it is wanted again."""
        self._pod = None

    def object(self) -> Object:
        """The whole object, decoded."""
        return decode_parts(self.metadata, self.status, self.rest, self.revision)

    def get_shared_object(self) -> Object:
        """Like ``object``, but cached until the pod changes or ``drop_shared_object``. Callers must not change it."""
        if self._object is None:
            self._object = self.object()
        return self._object

    def drop_shared_object(self) -> None:
        self._object = None

    def set_object(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> None:
        """The only way to change the object, so that no decoded view outlives its bytes."""
        if status != self.status or metadata != self.metadata or rest != self.rest:
            self._pod = self._object = None
        self.metadata, self.status, self.rest, self.revision = metadata, status, rest, revision

    def update_object(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> bool:
        """Store a new revision of the object. Returns True if the change may need work."""
        if revision <= self.revision:
            # For the watch event of our own write, take its bytes: other caches of the process share them.
            if revision == self.revision:
                self.set_object(metadata, status, rest, revision)
            return False
        same = rest == self.rest and (metadata == self.metadata or _is_same_metadata(metadata, self.metadata))
        status_same = status in (self.status, self.status_in_flight)
        self.set_object(metadata, status, rest, revision)
        conflicted, self.conflicted = self.conflicted, False
        if same and status_same and not conflicted:
            return False
        self.needs_object = None
        return True

    def cancel_deletion(self) -> None:
        """Let the pod go on after its deletion was undone. The next ``update_object`` counts as a change."""
        observed = self.observed
        observed.object_deleted, observed.terminating_since, self.conflicted = False, None, True
        self.final_status = None
        for local_state in observed.container_states.values():
            if local_state.stopping is not None:
                local_state.restart_reason = "The container was stopping when the deletion of its pod was undone"

    def record_status_write(self, status: bytes, revision: int) -> None:
        """Record a successful status write, so that its watch event is not treated as a change."""
        if revision > self.revision:
            self.set_object(self.metadata, status, self.rest, revision)

    def build_status_update(self, status: Object) -> StatusUpdate | None:
        """The update that gives the pod this status; None if it would change nothing."""
        current = self.pod().status
        result = current | status
        absent = current.keys() - status.keys()
        removed_keys = [key for key in absent if current[key]] if absent else []
        if not removed_keys:
            if result == current:
                return None
            merged_keys = MERGED_STATUS_FIELDS.intersection(current)
            if not merged_keys or all(current[key] == result[key] for key in merged_keys):
                encoded = encode_part(result)  # once, for both
                return StatusUpdate(Raw(encoded), encoded)
        for key in removed_keys:
            del result[key]
        return StatusUpdate(merge_patch.diff(current, result), encode_part(result))

    def build_delete_request(self) -> Request:
        return requests.delete(PODS, self.name, self.namespace, uid=self.uid, grace_seconds=0)


def _is_same_metadata(metadata: bytes, before: bytes) -> bool:
    """Whether the metadata that a kubelet reads is equal. Every status write changes ``managedFields``."""
    return decode_metadata(metadata) == decode_metadata(before)
