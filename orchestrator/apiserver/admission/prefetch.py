"""Finds the objects that admission will look up and the mirror lacks. One store read fetches them together with the
object that is written."""

from collections.abc import Iterator

import msgspec

from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.client.protocol import PatchType, Verb


class _PodSpec(msgspec.Struct):
    serviceAccountName: str = ""
    priorityClassName: str = ""
    runtimeClassName: str | None = None


class _Pod(msgspec.Struct):
    spec: _PodSpec | None = None


_decode_pod = msgspec.msgpack.Decoder(_Pod).decode


PrefetchRequest = tuple[str, bytes]
"""What determines the objects that admission looks up: the namespace, and the request body of a new pod (empty for
other kinds)."""


def build_prefetch_request(call: Call) -> PrefetchRequest | None:
    """The objects that admission has to look up for a request; None if there are none."""
    request = call.request
    if not call.namespace or not (request.verb == Verb.CREATE or request.patch_type is PatchType.APPLY):
        return None
    is_pod = call.resource.kind == "Pod" and not call.resource.group and not call.subresource
    return call.namespace, request.body if is_pod else b""


def iter_prefetch_keys(mirror: ObjectMirror, prefetch: PrefetchRequest) -> Iterator[str]:
    """The store keys of the namespace and of a new pod's service account and classes, except those in the mirror."""
    namespace, body = prefetch
    yield from _yield_if_not_mirrored(mirror, object_key("", "namespaces", "", namespace))
    if body:
        spec = _decode_pod_spec(body)
        account = spec.serviceAccountName or "default"
        yield from _yield_if_not_mirrored(mirror, object_key("", "serviceaccounts", namespace, account))
        if spec.priorityClassName:
            yield from _yield_if_not_mirrored(
                mirror, object_key("scheduling.k8s.io", "priorityclasses", "", spec.priorityClassName)
            )
        if spec.runtimeClassName:
            yield from _yield_if_not_mirrored(
                mirror, object_key("node.k8s.io", "runtimeclasses", "", spec.runtimeClassName)
            )


def _decode_pod_spec(body: bytes) -> _PodSpec:
    try:
        return _decode_pod(body).spec or _PodSpec()
    except msgspec.DecodeError, msgspec.ValidationError:
        return _PodSpec()  # the handler of the verb reports the invalid body later


def _yield_if_not_mirrored(mirror: ObjectMirror, key: str) -> Iterator[str]:
    if mirror.get(key) is None:
        yield key
