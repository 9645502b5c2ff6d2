"""Adds to a stored default role or binding what the running release needs, and keeps what users added.

Source: ``auth/rbac/reconciliation`` in kubernetes/component-helpers.
"""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.bootstrap.roles import AUTO_UPDATE, RBAC
from orchestrator.apiserver.rbac import Rule, covers, subject_key

FORMER_AUTO_UPDATE = f"{RBAC}/autoupdate"
"""The key that earlier releases wrote in place of ``AUTO_UPDATE``. Users may have set it to "false"."""


def is_protected(held: Object) -> bool:
    """Whether a user has excluded the role or binding from updates."""
    annotations = held["metadata"].get("annotations") or {}
    return "false" in (annotations.get(AUTO_UPDATE), annotations.get(FORMER_AUTO_UPDATE))


def binds_another_role(held: Object, wanted: Object) -> bool:
    """Whether ``held`` is a binding to replace: its subjects were never meant to have the role of ``wanted``."""
    if "roleRef" not in wanted or is_protected(held):
        return False
    return any(held["roleRef"].get(field) != wanted["roleRef"][field] for field in ("kind", "name"))


def completed(held: Object, wanted: Object) -> Object | None:
    """The role or binding ``held`` with all that it lacks of ``wanted``; None if nothing changes."""
    if is_protected(held):
        return None
    new = _with_subjects(held, wanted) if "roleRef" in wanted else _with_permissions(held, wanted)
    before = held["metadata"]
    maps = {field: wanted["metadata"][field] | (before.get(field) or {}) for field in ("labels", "annotations")}
    new = new | {"metadata": before | maps}
    return None if new == held else new


def _with_subjects(held: Object, wanted: Object) -> Object:
    namespace, subjects = held["metadata"].get("namespace") or "", held.get("subjects") or []
    bound = {subject_key(each, namespace) for each in subjects}
    missing = [each for each in wanted["subjects"] if subject_key(each, namespace) not in bound]
    return held | {"subjects": subjects + missing} if missing else held


def _with_permissions(held: Object, wanted: Object) -> Object:
    if "aggregationRule" in wanted:
        # Its rules come from the selected roles. Adding the defaults would grant what a user took from a protected one.
        return _with_selectors(held, wanted["aggregationRule"]["clusterRoleSelectors"])
    if held.get("aggregationRule") is not None:
        # The aggregation controller would overwrite the default rules.
        held = {field: value for field, value in held.items() if field != "aggregationRule"}
    rules = held.get("rules") or []
    missing = [rule for rule in wanted["rules"] if rule not in rules and covers(map(Rule.of, rules), [Rule.of(rule)])]
    return held | {"rules": rules + missing} if missing else held


def _with_selectors(held: Object, wanted: list[Object]) -> Object:
    selectors = (held.get("aggregationRule") or {}).get("clusterRoleSelectors") or []
    stated = [{field: value for field, value in each.items() if value} for each in selectors]
    missing = [each for each in wanted if each not in stated]
    return held | {"aggregationRule": {"clusterRoleSelectors": selectors + missing}} if missing else held
