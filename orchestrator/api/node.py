"""Defaults, validation and table columns of RuntimeClass (``node.k8s.io``)."""

from __future__ import annotations

from orchestrator.api.cells import age_of, columns, name_of
from orchestrator.api.core.placement_validation import validate_tolerations
from orchestrator.api.core.resource_validation import validate_resources
from orchestrator.api.kind_warnings import OLD_NODE_LABELS
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, fixed, invalid
from orchestrator.apimachinery.meta import validate_labels
from orchestrator.apimachinery.names import dns_label

_SCHEDULING = Path("scheduling")


def _check(obj: Object) -> list[FieldError]:
    handler = obj.get("handler") or ""
    errors = [invalid("handler", handler, text) for text in dns_label(handler)]
    overhead = obj.get("overhead")
    if overhead is not None:
        errors.extend(validate_resources({"limits": overhead.get("podFixed")}, Path("overhead")))
    scheduling = obj.get("scheduling")
    if scheduling is not None:
        errors.extend(validate_labels(scheduling.get("nodeSelector") or {}, _SCHEDULING.child("nodeSelector")))
        errors.extend(validate_tolerations(scheduling.get("tolerations") or [], _SCHEDULING.child("tolerations")))
    return errors


def _warnings(obj: Object) -> list[str]:
    labels = (obj.get("scheduling") or {}).get("nodeSelector") or ()
    return [f"scheduling.nodeSelector: {OLD_NODE_LABELS[key]}" for key in labels if key in OLD_NODE_LABELS]


RULES = (
    Rules(
        group="node.k8s.io",
        kind="RuntimeClass",
        namespaced=False,
        create_on_update=True,
        unconditional_update=False,
        check=_check,
        warn=_warnings,
        check_update=lambda new, old: fixed("handler", new.get("handler"), old.get("handler")),
        columns=columns("Name", "Handler", "Age"),
        row=lambda obj, now: [name_of(obj), obj.get("handler") or "", age_of(obj, now)],
    ),
)
