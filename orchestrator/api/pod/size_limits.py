"""Limits on the parts of a pod that the scheduler and the kubelet process in one turn of the event loop.

Kubernetes limits only the size of the object. These limits are far above the needs of real pods.
"""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, too_many

MAX_CONTAINERS = 500
"""The limit for each of ``containers``, ``initContainers`` and ``ephemeralContainers``."""
MAX_VOLUMES = 5_000
MAX_TOLERATIONS = 5_000
MAX_PORTS = 20_000
"""The limit for the ports of all containers together. A media server may list a range of 10,000 ports."""
MAX_PLACEMENT_FIELDS = 2_500
"""The limit for the fields at all levels of each of ``PLACEMENT_RULES``. A typical term has five fields."""

CONTAINER_LISTS = ("containers", "initContainers", "ephemeralContainers")
LIST_LIMITS = dict.fromkeys(CONTAINER_LISTS, MAX_CONTAINERS) | {"volumes": MAX_VOLUMES, "tolerations": MAX_TOLERATIONS}
PLACEMENT_RULES = ("affinity", "topologySpreadConstraints", "nodeSelector")
_SPEC = Path("spec")


def validate_pod_growth(new_spec: Object, old_spec: Object) -> list[FieldError]:
    """The size errors of an update. A pod of an earlier release may stay above a limit."""
    errors = validate_pod_size(new_spec)
    stored_errors = validate_pod_size(old_spec) if errors else []
    return [error for error in errors if error not in stored_errors]


def validate_pod_size(spec: Object) -> list[FieldError]:
    errors = [
        too_many(_SPEC.child(name), len(spec[name]), limit)
        for name, limit in LIST_LIMITS.items()
        if len(spec.get(name) or ()) > limit
    ]
    ports = sum([len(container.get("ports") or ()) for name in CONTAINER_LISTS for container in spec.get(name) or ()])
    if ports > MAX_PORTS:
        errors.append(forbidden(_SPEC.child("containers"), f"must have at most {MAX_PORTS} ports, but has {ports}"))
    for name in PLACEMENT_RULES:
        if name in spec and (fields := _count_fields(spec[name])) > MAX_PLACEMENT_FIELDS:
            text = f"must have at most {MAX_PLACEMENT_FIELDS} fields at all levels, but has {fields}"
            errors.append(forbidden(_SPEC.child(name), text))
    return errors


def _count_fields(value: Any) -> int:
    if isinstance(value, dict):
        return len(value) + sum(map(_count_fields, value.values()))
    return sum(map(_count_fields, value)) if isinstance(value, list) else 0
