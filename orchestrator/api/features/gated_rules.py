"""Adapts the rules of a built-in kind to the feature gates that are off."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from orchestrator.api.features.dropping import DisabledFields, remove_matches
from orchestrator.api.features.fields import EMBEDDED_SPECS, POD_SPEC, list_gated_fields, locate_in_kind
from orchestrator.api.features.probe_protocol import add_protocol_default
from orchestrator.api.features.restrictions import REPLACED_RULES, RESTRICTIONS, Restriction
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path


def apply_gates(rules: Rules, gates: frozenset[str], minor: int) -> Rules:
    """The rules of a kind on a server of Kubernetes 1.``minor`` whose enabled gates are ``gates``."""
    changes: dict[str, Any] = {}
    for gate, kind, replacements in REPLACED_RULES:
        if kind == rules.kind and gate not in gates:
            changes |= replacements
    fields = [
        field._replace(path=path)
        for field in list_gated_fields(minor)
        if field.gate not in gates and (path := locate_in_kind(field.holder, field.path, rules.kind))
    ]
    if fields:
        changes["drop_disabled_fields"] = DisabledFields(fields).drop_fields
    if defaulted := [field for field in fields if field.has_default]:
        changes["default"] = partial(_set_enabled_defaults, rules.default, DisabledFields(defaulted))
    holders = (rules.kind, POD_SPEC) if rules.kind in EMBEDDED_SPECS[POD_SPEC] else (rules.kind,)
    if restrictions := [row for row in RESTRICTIONS if row.gate not in gates and row.holder in holders]:
        changes["check_disabled_features"] = partial(_check_restrictions, restrictions, rules.kind)
    rules = replace(rules, **changes) if changes else rules
    return add_protocol_default(rules) if rules.kind == "Pod" and "H2CContainerProbe" in gates else rules


def _set_enabled_defaults(set_defaults: Callable[[Object], None], disabled: DisabledFields, obj: Object) -> None:
    """Set the defaults of a kind, and remove those that belong to disabled features."""
    sent = disabled.find_fields(obj)
    set_defaults(obj)
    remove_matches(obj, [match for match in disabled.find_fields(obj) if match not in sent])


def _check_restrictions(
    restrictions: Sequence[Restriction], kind: str, new: Object, old: Object | None, subresource: str
) -> list[FieldError]:
    errors: list[FieldError] = []
    for restriction in restrictions:
        uses = _find_uses(restriction, kind, new)
        if uses and (old is None or not _find_uses(restriction, kind, old)):
            errors += uses
        check_change = restriction.check_resize if subresource == "resize" else restriction.check_update
        if old is not None and check_change is not None:
            errors += check_change(new, old)
    return errors


def _find_uses(restriction: Restriction, kind: str, obj: Object) -> list[FieldError]:
    if restriction.check is None:
        return []
    first, *others = (EMBEDDED_SPECS[POD_SPEC][kind] if restriction.holder == POD_SPEC else "spec").split(".")
    for key in (first, *others):
        obj = obj.get(key) or {}
    return list(restriction.check(obj, Path(first).child(*others) if others else Path(first)))
