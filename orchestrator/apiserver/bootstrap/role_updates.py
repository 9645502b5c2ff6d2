"""Adds to a stored default role or binding what the running release needs, and keeps what users added.

Source: ``auth/rbac/reconciliation`` in kubernetes/component-helpers.
"""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.rbac import PolicyRule, find_uncovered_permissions, subject_key
from orchestrator.apiserver.bootstrap.roles import AUTO_UPDATE, RBAC

FORMER_AUTO_UPDATE = f"{RBAC}/autoupdate"
"""The key that earlier releases wrote in place of ``AUTO_UPDATE``. Users may have set it to "false"."""


def is_excluded_from_updates(stored: Object) -> bool:
    """Whether a user has excluded the role or binding from updates."""
    annotations = stored["metadata"].get("annotations") or {}
    return "false" in (annotations.get(AUTO_UPDATE), annotations.get(FORMER_AUTO_UPDATE))


def binds_another_role(stored: Object, wanted: Object) -> bool:
    """Whether ``stored`` is a binding to replace: its subjects were never meant to have the role of ``wanted``."""
    if "roleRef" not in wanted or is_excluded_from_updates(stored):
        return False
    return any(stored["roleRef"].get(field) != wanted["roleRef"][field] for field in ("kind", "name"))


def reconcile_default_role(stored: Object, wanted: Object) -> Object | None:
    """The role or binding ``stored`` with all that it lacks of ``wanted``; None if nothing changes."""
    if is_excluded_from_updates(stored):
        return None
    new = _add_missing_subjects(stored, wanted) if "roleRef" in wanted else _add_missing_permissions(stored, wanted)
    before = stored["metadata"]
    maps = {field: wanted["metadata"][field] | (before.get(field) or {}) for field in ("labels", "annotations")}
    new = new | {"metadata": before | maps}
    return None if new == stored else new


def _add_missing_subjects(stored: Object, wanted: Object) -> Object:
    namespace, subjects = stored["metadata"].get("namespace") or "", stored.get("subjects") or []
    bound = {subject_key(subject, namespace) for subject in subjects}
    missing = [subject for subject in wanted.get("subjects", ()) if subject_key(subject, namespace) not in bound]
    return stored | {"subjects": subjects + missing} if missing else stored


def _add_missing_permissions(stored: Object, wanted: Object) -> Object:
    if "aggregationRule" in wanted:
        # Its rules come from the selected roles. Adding the defaults would grant what a user took from a protected one.
        return _add_missing_selectors(stored, wanted["aggregationRule"]["clusterRoleSelectors"])
    if stored.get("aggregationRule") is not None:
        # The aggregation controller would overwrite the default rules.
        stored = {field: value for field, value in stored.items() if field != "aggregationRule"}
    rules = stored.get("rules") or []
    missing = [
        rule
        for rule in wanted["rules"]
        if rule not in rules
        and find_uncovered_permissions(map(PolicyRule.from_object, rules), [PolicyRule.from_object(rule)])
    ]
    return stored | {"rules": rules + missing} if missing else stored


def _add_missing_selectors(stored: Object, wanted: list[Object]) -> Object:
    selectors = (stored.get("aggregationRule") or {}).get("clusterRoleSelectors") or []
    stated = [{field: value for field, value in selector.items() if value} for selector in selectors]
    missing = [selector for selector in wanted if selector not in stated]
    return stored | {"aggregationRule": {"clusterRoleSelectors": selectors + missing}} if missing else stored
