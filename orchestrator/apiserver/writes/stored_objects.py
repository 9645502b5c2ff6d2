"""Decodes the stored value that a write changes. The fields outside the metadata keep their stored order."""

import msgspec

from orchestrator.apimachinery.encoded import Object, decode_part
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.store.protocol import Value


class _PhaseOnlyStatus(msgspec.Struct):
    phase: str | None = None


_decode_phase = msgspec.msgpack.Decoder(_PhaseOnlyStatus).decode


def decode_stored(value: Value) -> Object:
    """The object with its ``resourceVersion``."""
    metadata, status, rest = value.parts
    obj = decode_part(rest)
    obj["metadata"] = decode_part(metadata)
    obj["metadata"]["resourceVersion"] = str(value.mod_revision)
    if status:
        obj["status"] = decode_part(status)
    return obj


def decode_partially(value: Value) -> Object:
    """Enough for a delete and for quotas: managed fields stay encoded, and a pod's status has only its phase."""
    metadata, status, rest = value.parts
    obj = decode_part(rest)
    obj["metadata"] = decode_metadata_shallow(metadata, value.mod_revision)
    if status:
        is_pod = obj["kind"] == "Pod" and obj["apiVersion"] == "v1"
        obj["status"] = _decode_pod_phase(status) if is_pod else decode_part(status)
    return obj


def _decode_pod_phase(status: bytes) -> Object:
    try:
        return {"phase": _decode_phase(status).phase}
    except msgspec.ValidationError:  # a custom kind named Pod may have any status
        return decode_part(status)
