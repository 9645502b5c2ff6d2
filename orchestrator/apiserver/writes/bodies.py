"""Fast functions for the two most frequent request bodies of equal writes. They give the same result as
``msgpack_template.extract_placeholders`` in a third of the time.

The structs here declare the fields that hold per-object strings (``TemplateSpec.request_paths``); all other fields stay
unchanged. A body that has other fields, or lacks such a string, is left to ``extract_placeholders``.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec import UNSET, Raw, UnsetType

BodySplitter = Callable[[bytes], tuple[bytes, list[str]] | None]
"""Splits a body into the part that equal writes share, and its per-object strings in the order of
``TemplateSpec.request_paths``."""
Other = Raw | UnsetType
METADATA_STRING_COUNT = 2
"""The number of per-object strings of a status patch that precede those in the status: uid and resourceVersion."""

_encode = msgspec.msgpack.Encoder().encode


class _StrictStruct(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, gc=False):
    pass


class _BoundPod(_StrictStruct):
    name: str
    uid: str
    namespace: Other = UNSET


class _Node(_StrictStruct):
    name: str
    apiVersion: Other = UNSET
    kind: Other = UNSET


class _Binding(_StrictStruct):
    metadata: _BoundPod
    target: _Node
    apiVersion: Other = UNSET
    kind: Other = UNSET


class _Pod(_StrictStruct):
    uid: str
    resourceVersion: str


class _Address(_StrictStruct):
    ip: str


class _Terminated(_StrictStruct):
    containerID: str | UnsetType = UNSET
    exitCode: Other = UNSET
    signal: Other = UNSET
    reason: Other = UNSET
    message: Other = UNSET
    startedAt: Other = UNSET
    finishedAt: Other = UNSET


class _State(_StrictStruct):
    waiting: Other = UNSET
    running: Other = UNSET
    terminated: _Terminated | UnsetType = UNSET


class _Container(_StrictStruct):
    containerID: str
    name: Other = UNSET
    state: _State | UnsetType = UNSET
    lastState: Other = UNSET
    ready: Other = UNSET
    restartCount: Other = UNSET
    image: Other = UNSET
    imageID: Other = UNSET
    started: Other = UNSET
    resources: Other = UNSET
    allocatedResources: Other = UNSET


class _Status(_StrictStruct):
    hostIP: str
    hostIPs: list[_Address]
    podIP: str
    podIPs: list[_Address]
    containerStatuses: list[_Container]
    observedGeneration: Other = UNSET
    phase: Other = UNSET
    conditions: Other = UNSET
    startTime: Other = UNSET
    qosClass: Other = UNSET


class _StatusPatch(_StrictStruct):
    metadata: _Pod
    status: _Status


_decode_binding = msgspec.msgpack.Decoder(_Binding).decode
_decode_status_patch = msgspec.msgpack.Decoder(_StatusPatch).decode
_decode_status = msgspec.msgpack.Decoder(_Status).decode
_ADDRESSES = _encode("podIPs")


def split_binding(body: bytes) -> tuple[bytes, list[str]] | None:
    """The binding with pod name, pod uid and node name blanked, and these three values. None: use
    ``extract_placeholders``."""
    try:
        decoded = _decode_binding(body)
    except msgspec.ValidationError:
        return None
    pod, node = decoded.metadata, decoded.target
    placeholders = [pod.name, pod.uid, node.name]
    pod.name = pod.uid = node.name = ""
    return None if "" in placeholders else (_encode(decoded), placeholders)


def split_status_patch(body: bytes) -> tuple[bytes, list[str]] | None:
    """A kubelet's pod status patch with its per-object strings blanked, and those strings. None: use
    ``extract_placeholders``."""
    try:
        decoded = _decode_status_patch(body)
    except msgspec.ValidationError:
        return None
    pod, placeholders = decoded.metadata, _extract_placeholders(decoded.status)
    if placeholders is None or not pod.uid or not pod.resourceVersion:
        return None
    placeholders[:0] = pod.uid, pod.resourceVersion
    pod.uid = pod.resourceVersion = ""
    return _encode(decoded), placeholders


def split_current_status(status: bytes, placeholders: list[str]) -> tuple[bytes, list[str]] | None:
    """Returns the pod's current status without the per-object strings that the patch repeats, and the pod's addresses.

    Returns None if the patch changes one of these strings.
    """
    if _ADDRESSES not in status:
        return None  # the status has no addresses yet
    try:
        decoded = _decode_status(status)
    except msgspec.ValidationError:
        return None
    addresses = [address.ip for address in decoded.podIPs]
    current_values = _extract_placeholders(decoded)
    if current_values is None or len(current_values) != len(placeholders) - METADATA_STRING_COUNT:
        return None
    same = all(
        current in ("", patched)
        for current, patched in zip(current_values, placeholders[METADATA_STRING_COUNT:], strict=True)
    )
    return (_encode(decoded), addresses) if same else None


def _extract_placeholders(status: _Status) -> list[str] | None:
    """Blank the addresses and container IDs in a status, and return them. Returns None if one of them is empty; only a
    container ID may be absent."""
    containers = status.containerStatuses
    placeholders = [status.hostIP, *[entry.ip for entry in status.hostIPs]]
    placeholders += [status.podIP, *[entry.ip for entry in status.podIPs], *[entry.containerID for entry in containers]]
    if "" in placeholders:
        return None
    status.hostIP = status.podIP = ""
    for address in (*status.hostIPs, *status.podIPs):
        address.ip = ""
    for container in containers:
        container.containerID = ""
        ended = UNSET if container.state is UNSET else container.state.terminated
        if ended is UNSET or ended.containerID is UNSET:
            placeholders.append("")
        elif ended.containerID:
            placeholders.append(ended.containerID)
            ended.containerID = ""
        else:
            return None
    return placeholders
