"""Fast functions for the two most frequent request bodies of equal writes. They give the same result as
``pieces.take_out`` in a third of the time.

The structs here declare the fields that hold per-object strings (``Alike.texts``); all other fields stay unchanged. A
body that has other fields, or lacks such a string, is left to ``take_out``.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec import UNSET, Raw, UnsetType

Reader = Callable[[bytes], tuple[bytes, list[str]] | None]
"""Splits a body into the part that equal writes share, and its per-object strings in the order of ``Alike.texts``."""
Other = Raw | UnsetType
OWN = 2
"""The number of per-object strings of a status patch that precede those in the status: uid and resourceVersion."""

_encode = msgspec.msgpack.Encoder().encode


class _Fields(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, gc=False):
    pass


class _BoundPod(_Fields):
    name: str
    uid: str
    namespace: Other = UNSET


class _Node(_Fields):
    name: str
    apiVersion: Other = UNSET
    kind: Other = UNSET


class _Binding(_Fields):
    metadata: _BoundPod
    target: _Node
    apiVersion: Other = UNSET
    kind: Other = UNSET


class _Pod(_Fields):
    uid: str
    resourceVersion: str


class _Address(_Fields):
    ip: str


class _Terminated(_Fields):
    containerID: str | UnsetType = UNSET
    exitCode: Other = UNSET
    signal: Other = UNSET
    reason: Other = UNSET
    message: Other = UNSET
    startedAt: Other = UNSET
    finishedAt: Other = UNSET


class _State(_Fields):
    waiting: Other = UNSET
    running: Other = UNSET
    terminated: _Terminated | UnsetType = UNSET


class _Container(_Fields):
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


class _Status(_Fields):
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


class _Report(_Fields):
    metadata: _Pod
    status: _Status


_binding = msgspec.msgpack.Decoder(_Binding).decode
_report = msgspec.msgpack.Decoder(_Report).decode
_status = msgspec.msgpack.Decoder(_Status).decode
_ADDRESSES = _encode("podIPs")


def binding(body: bytes) -> tuple[bytes, list[str]] | None:
    """The binding with pod name, pod uid and node name blanked, and these three values. None: use ``take_out``."""
    try:
        found = _binding(body)
    except msgspec.ValidationError:
        return None
    pod, node = found.metadata, found.target
    texts = [pod.name, pod.uid, node.name]
    pod.name = pod.uid = node.name = ""
    return None if "" in texts else (_encode(found), texts)


def report(body: bytes) -> tuple[bytes, list[str]] | None:
    """A kubelet's pod status patch with its per-object strings blanked, and those strings. None: use ``take_out``."""
    try:
        found = _report(body)
    except msgspec.ValidationError:
        return None
    pod, texts = found.metadata, _take_out(found.status)
    if texts is None or not pod.uid or not pod.resourceVersion:
        return None
    texts[:0] = pod.uid, pod.resourceVersion
    pod.uid = pod.resourceVersion = ""
    return _encode(found), texts


def repeated(status: bytes, texts: list[str]) -> tuple[bytes, list[str]] | None:
    """Returns the pod's current status without the per-object strings that the patch repeats, and the pod's addresses.

    Returns None if the patch changes one of these strings.
    """
    if _ADDRESSES not in status:
        return None  # the status has no addresses yet
    try:
        found = _status(status)
    except msgspec.ValidationError:
        return None
    addresses = [one.ip for one in found.podIPs]
    held = _take_out(found)
    if held is None or len(held) != len(texts) - OWN:
        return None
    same = all(had in ("", has) for had, has in zip(held, texts[OWN:], strict=True))
    return (_encode(found), addresses) if same else None


def _take_out(status: _Status) -> list[str] | None:
    """Blank the addresses and container IDs in a status, and return them. Returns None if one of them is empty; only a
    container ID may be absent."""
    containers = status.containerStatuses
    texts = [status.hostIP, *[one.ip for one in status.hostIPs]]
    texts += [status.podIP, *[one.ip for one in status.podIPs], *[one.containerID for one in containers]]
    if "" in texts:
        return None
    status.hostIP = status.podIP = ""
    for address in (*status.hostIPs, *status.podIPs):
        address.ip = ""
    for container in containers:
        container.containerID = ""
        ended = UNSET if container.state is UNSET else container.state.terminated
        if ended is UNSET or ended.containerID is UNSET:
            texts.append("")
        elif ended.containerID:
            texts.append(ended.containerID)
            ended.containerID = ""
        else:
            return None
    return texts
