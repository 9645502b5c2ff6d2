"""Validation of pod updates. The spec allows only new images, a new deadline, more tolerations and fewer gates."""

from typing import Any

from orchestrator.api.pod.annotations import validate_annotation_changes
from orchestrator.api.pod.size_limits import validate_pod_growth
from orchestrator.apimachinery.differences import format_refused_changes
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid

MUTABLE_FIELDS_MESSAGE = (
    "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
    "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
    "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"
)
_SPEC = Path("spec")
_CONTAINERS = ("containers", "initContainers")
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def validate_pod_update(new: Object, old: Object) -> list[FieldError]:
    return validate_annotation_changes(new, old) + _validate_spec_update(new.get("spec") or {}, old.get("spec") or {})


def _validate_spec_update(after: Object, before: Object) -> list[FieldError]:
    if after is before or after == before:
        return []
    errors: list[FieldError] = []
    for key in _CONTAINERS:
        if len(after.get(key) or ()) != len(before.get(key) or ()):
            text = "pod updates may not add or remove containers"
            return [forbidden(_SPEC.child(key), text)]
    errors.extend(validate_pod_growth(after, before))
    errors.extend(deadline_errors := _validate_deadline(after, before))
    if deadline_errors and "activeDeadlineSeconds" in after:
        return errors
    errors.extend(_validate_tolerations(after, before))
    errors.extend(_validate_scheduling_gates(after, before))
    if before.get("schedulingGates"):
        errors.extend(_validate_selector(after, before))
        errors.extend(_validate_node_terms_update(_get_required_node_terms(after), _get_required_node_terms(before)))
    old_fields, new_fields = _extract_immutable_fields(before, before), _extract_immutable_fields(after, before)
    if new_fields != old_fields:
        errors.append(forbidden(_SPEC, MUTABLE_FIELDS_MESSAGE + format_refused_changes(old_fields, new_fields, _SPEC)))
    return errors


def _validate_deadline(after: Object, before: Object) -> list[FieldError]:
    new, old = after.get("activeDeadlineSeconds"), before.get("activeDeadlineSeconds")
    path = _SPEC.child("activeDeadlineSeconds")
    if old is not None and new is None:
        return [invalid(path, new, "must not update from a positive integer to nil value")]
    if old is not None and new is not None and new > old:
        return [invalid(path, new, "must be less than or equal to previous value")]
    return []


def _validate_tolerations(after: Object, before: Object) -> list[FieldError]:
    new = [_strip_toleration_seconds(new_toleration) for new_toleration in after.get("tolerations") or ()]
    for toleration in before.get("tolerations") or ():
        if _strip_toleration_seconds(toleration) not in new:
            text = "existing toleration can not be modified except its tolerationSeconds"
            return [forbidden(_SPEC.child("tolerations"), text)]
    return []


def _strip_toleration_seconds(toleration: Object) -> Object:
    return {key: value for key, value in toleration.items() if key != "tolerationSeconds" and value}


def _validate_scheduling_gates(after: Object, before: Object) -> list[FieldError]:
    old = [old_gate.get("name") for old_gate in before.get("schedulingGates") or ()]
    return [
        forbidden(
            _SPEC.child("schedulingGates").index(position).child("name"),
            f"only deletion is allowed, but found new scheduling gate '{gate.get('name', '')}'",
        )
        for position, gate in enumerate(after.get("schedulingGates") or ())
        if gate.get("name") not in old
    ]


def _validate_selector(after: Object, before: Object) -> list[FieldError]:
    selector = after.get("nodeSelector")
    if (before.get("nodeSelector") or {}).items() <= (selector or {}).items():
        return []
    text = "only additions to spec.nodeSelector are allowed (no mutations or deletions)"
    return [invalid(_SPEC.child("nodeSelector"), selector, text)]


def _get_required_node_terms(spec: Object) -> list[Object]:
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    return (affinity.get(_REQUIRED) or {}).get("nodeSelectorTerms") or []


def _validate_node_terms_update(new: list[Object], old: list[Object]) -> list[FieldError]:
    """Validates that the required node affinity of a gated pod changes only to select fewer nodes."""
    path = _SPEC.child("affinity", "nodeAffinity", _REQUIRED, "nodeSelectorTerms")
    if old and len(new) != len(old):
        return [invalid(path, new or None, "no additions/deletions to non-empty NodeSelectorTerms list are allowed")]
    return [
        invalid(path.index(position), new[position], "only additions are allowed (no mutations or deletions)")
        for position, old_term in enumerate(old)
        if not _is_narrower_term(new[position], old_term)
    ]


def _is_narrower_term(term: Object, old_term: Object) -> bool:
    if not any(old_term.values()):
        return not any(term.values())  # an empty term selects no node
    return all((term.get(key) or [])[: len(items)] == items for key, items in old_term.items() if items)


def _extract_immutable_fields(spec: Object, before: Object) -> Object:
    """The fields of a spec that must not change. A gated pod may still change its node selector and node affinity."""
    gated = bool(before.get("schedulingGates"))
    mutable_keys = {"activeDeadlineSeconds", "tolerations", "schedulingGates", *_CONTAINERS}
    if gated:
        mutable_keys.update(("nodeSelector", "affinity"))
    if (before.get("terminationGracePeriodSeconds") or 0) < 0 and spec.get("terminationGracePeriodSeconds") == 1:
        mutable_keys.add("terminationGracePeriodSeconds")
    immutable_fields: dict[str, Any] = {
        key: value for key, value in spec.items() if key not in mutable_keys and value is not None
    }
    if gated:
        immutable_fields["affinity"] = {
            key: value for key, value in (spec.get("affinity") or {}).items() if key != "nodeAffinity"
        }
    for key in _CONTAINERS:
        immutable_fields[key] = [
            {name: value for name, value in container.items() if name != "image"} for container in spec.get(key) or ()
        ]
    return immutable_fields
