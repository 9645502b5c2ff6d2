"""Defaults, validation and table columns of RuntimeClass (``node.k8s.io``)."""

from orchestrator.api.kind_warnings import DEPRECATED_NODE_LABELS
from orchestrator.api.pod.placement_validation import validate_tolerations
from orchestrator.api.pod.resource_validation import validate_resources
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_unique
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required, validate_immutable_without_value
from orchestrator.apimachinery.meta import validate_labels
from orchestrator.apimachinery.names import check_dns_label

_SCHEDULING = Path("scheduling")


def _validate_runtime_class(obj: Object) -> list[FieldError]:
    handler = obj.get("handler") or ""
    errors = [invalid("handler", handler, text) for text in check_dns_label(handler)]
    overhead = obj.get("overhead")
    if overhead is not None:
        errors.extend(validate_resources({"limits": overhead.get("podFixed")}, Path("overhead")))
    scheduling = obj.get("scheduling")
    if scheduling is not None:
        errors.extend(validate_labels(scheduling.get("nodeSelector") or {}, _SCHEDULING.child("nodeSelector")))
        errors.extend(validate_tolerations(scheduling.get("tolerations") or [], _SCHEDULING.child("tolerations")))
        compared = (toleration | {"tolerationSeconds": None} for toleration in scheduling.get("tolerations") or ())
        errors.extend(ratchet(validate_unique(_SCHEDULING.child("tolerations"), compared)))
    return errors


def _collect_runtime_class_warnings(obj: Object) -> list[str]:
    labels = (obj.get("scheduling") or {}).get("nodeSelector") or ()
    return [
        f"scheduling.nodeSelector: {DEPRECATED_NODE_LABELS[key]}" for key in labels if key in DEPRECATED_NODE_LABELS
    ]


RULES = (
    Rules(
        group="node.k8s.io",
        kind="RuntimeClass",
        namespaced=False,
        create_on_update=True,
        unconditional_update=False,
        check=_validate_runtime_class,
        warn=_collect_runtime_class_warnings,
        check_update=lambda new, old: [
            *([] if new.get("handler") else [required("handler")]),
            *validate_immutable_without_value("handler", new.get("handler"), old.get("handler")),
        ],
        columns=parse_columns("Name", "Handler", "Age"),
        row=lambda obj, now: [name_of(obj), obj.get("handler") or "", format_object_age(obj, now)],
    ),
)
