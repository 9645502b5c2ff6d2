"""Tells whether the part of a Node's status that its kubelet maintains has changed, apart from timestamps."""

import msgspec

from orchestrator.kubelet.node.objects import HEALTHY_CONDITIONS

OWN_CONDITIONS = frozenset(condition[0] for condition in HEALTHY_CONDITIONS)


class _Condition(msgspec.Struct, frozen=True):
    type: str = ""
    status: str = ""


class _StatusFields(msgspec.Struct):
    capacity: object = None
    allocatable: object = None
    addresses: object = None
    conditions: list[_Condition] | None = None


_decode_status = msgspec.msgpack.Decoder(_StatusFields).decode


def compute_status_digest(encoded_status: bytes) -> int:
    """The result is comparable only within one process."""
    fields = _decode_status(encoded_status) if encoded_status else _StatusFields()
    fields.conditions = [condition for condition in fields.conditions or () if condition.type in OWN_CONDITIONS]
    return hash(msgspec.msgpack.encode(fields, order="deterministic"))
