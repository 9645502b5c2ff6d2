"""What the workloads have in common: a selector, a pod template and an update strategy."""

from __future__ import annotations

from orchestrator.api.core.pod_validation import validate_template
from orchestrator.api.counts import (
    is_unusable,
    selector_of_template,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    immutable,
)

_SPEC = Path("spec")
WIDE = ("Containers*", "Images*", "Selector*")
"""The columns that ``-o wide`` adds."""


def check_template(spec: Object, kind: str = "ReplicaSet") -> list[FieldError]:
    return validate_template(spec.get("template") or {}, _SPEC.child("template"), kind)


def check_selected(spec: Object, kind: str) -> list[FieldError]:
    """Validates the selector, and the template unless the selector is unusable."""
    errors = selector_of_template(spec, kind, _SPEC)
    return errors if is_unusable(spec.get("selector")) else errors + check_template(spec)


def selector_fixed(new: Object, old: Object) -> list[FieldError]:
    after, before = (new.get("spec") or {}).get("selector"), (old.get("spec") or {}).get("selector")
    return immutable(_SPEC.child("selector"), after, before)


def shown_strategy(strategy: Object) -> Object:
    return {"Type": strategy.get("type") or "", "RollingUpdate": strategy.get("rollingUpdate")}
