"""What the workloads have in common: a selector, a pod template and an update strategy."""

from orchestrator.api.groups.workload_validation import is_invalid_selector, validate_template_selector
from orchestrator.api.pod.validation import validate_template
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    validate_immutable,
)

_SPEC = Path("spec")
WIDE = ("Containers*", "Images*", "Selector*")
"""The columns that ``-o wide`` adds."""


def validate_workload_template(spec: Object, kind: str = "ReplicaSet") -> list[FieldError]:
    return validate_template(spec.get("template") or {}, _SPEC.child("template"), kind)


def validate_selector_and_template(spec: Object, kind: str) -> list[FieldError]:
    """Validates the selector, and the template unless the selector is unusable."""
    errors = validate_template_selector(spec, kind, _SPEC)
    return errors if is_invalid_selector(spec.get("selector")) else errors + validate_workload_template(spec)


def validate_selector_unchanged(new: Object, old: Object) -> list[FieldError]:
    after, before = (new.get("spec") or {}).get("selector"), (old.get("spec") or {}).get("selector")
    return validate_immutable(_SPEC.child("selector"), after, before)


def format_strategy_for_error(strategy: Object) -> Object:
    return {"Type": strategy.get("type") or "", "RollingUpdate": strategy.get("rollingUpdate")}
