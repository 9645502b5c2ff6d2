"""Translates the owners of a workload's replicas to the managed fields of its Scale, and back."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet, difference, intersection

SCALE_VERSION = "autoscaling/v1"
_SCALE_REPLICAS: FieldSet = {"f:spec": {"f:replicas": MEMBER}}


def build_scale_entries(entries: list[Object], path: str) -> list[Object]:
    """The entries of a Scale: one for each manager that owns the workload's field at ``path``."""
    replicas = _build_field_set(path)
    return [
        entry | {"apiVersion": SCALE_VERSION, "fieldsV1": _SCALE_REPLICAS}
        for entry in entries
        if intersection(entry.get("fieldsV1") or {}, replicas)
    ]


def merge_scale_entries(entries: list[Object], scale_entries: list[Object], path: str, version: str) -> list[Object]:
    """The workload's ``entries``, in which the owners of the Scale's replicas own the field at ``path``."""
    replicas = _build_field_set(path)
    owners = {
        _identify(entry): entry for entry in scale_entries if intersection(entry.get("fieldsV1") or {}, _SCALE_REPLICAS)
    }
    kept, known = [], set()
    for entry in entries:
        fields = entry.get("fieldsV1") or {}
        if _identify(entry) in owners and intersection(fields, replicas):
            known.add(_identify(entry))
            kept.append(entry)
        elif remaining := difference(fields, replicas):
            kept.append(entry | {"fieldsV1": remaining})
    added = [  # Upstream records no time for them.
        {key: value for key, value in entry.items() if key != "time"} | {"apiVersion": version, "fieldsV1": replicas}
        for identity, entry in owners.items()
        if identity not in known
    ]
    return sorted([*added, *kept], key=lambda entry: entry.get("operation", ""))


def _identify(entry: Object) -> tuple[str, ...]:
    return tuple(entry.get(key, "") for key in ("manager", "operation", "subresource"))


def _build_field_set(path: str) -> FieldSet:
    fields = MEMBER
    for name in reversed(path.strip(".").split(".")):
        fields = {f"f:{name}": fields}
    return fields
