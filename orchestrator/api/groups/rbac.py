"""Defaults, validation and table columns of ``rbac.authorization.k8s.io``: roles and role bindings."""

from typing import Any

from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_subdomain, check_path_segment
from orchestrator.apimachinery.selectors import validate_label_selector

GROUP = "rbac.authorization.k8s.io"


def _set_binding_defaults(obj: Object) -> None:
    reference = obj.setdefault("roleRef", {})
    if not reference.get("apiGroup"):
        reference["apiGroup"] = GROUP
    for subject in obj.get("subjects") or ():
        if not subject.get("apiGroup") and subject.get("kind") in ("User", "Group"):
            subject["apiGroup"] = GROUP


def _validate_role(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, rule in enumerate(obj.get("rules") or ()):
        _validate_policy_rule(rule, Path("rules").index(position), obj["kind"] == "Role", errors)
    for position, selector in enumerate((obj.get("aggregationRule") or {}).get("clusterRoleSelectors") or ()):
        path = Path("aggregationRule", "clusterRoleSelectors").index(position)
        if selector_errors := validate_label_selector(selector, path):
            errors += [*selector_errors, invalid(path, selector, "invalid label selector.")]
    return errors


def _validate_aggregation_rule(new: Object, old: Object | None = None) -> list[FieldError]:
    """An aggregation rule needs a selector, unless it is already stored without one."""
    rule = new.get("aggregationRule")
    if rule is None or rule.get("clusterRoleSelectors") or (old is not None and rule == old.get("aggregationRule")):
        return []
    text = "at least one clusterRoleSelector required if aggregationRule is non-nil"
    return [required(Path("aggregationRule", "clusterRoleSelectors"), text)]


def _validate_policy_rule(rule: Object, path: Path, namespaced: bool, errors: list[FieldError]) -> None:
    if not rule.get("verbs"):
        errors.append(required(path.child("verbs")))
    urls = rule.get("nonResourceURLs")
    if urls:
        if namespaced:
            text = "namespaced rules cannot apply to non-resource URLs"
            errors.append(invalid(path.child("nonResourceURLs"), urls, text))
        if rule.get("apiGroups") or rule.get("resources") or rule.get("resourceNames"):
            text = "rules cannot apply to both regular resources and non-resource URLs"
            errors.append(invalid(path.child("nonResourceURLs"), urls, text))
        return
    if not rule.get("apiGroups"):
        text = "resource rules must supply at least one api group"
        errors.append(required(path.child("apiGroups"), text))
    if not rule.get("resources"):
        text = "resource rules must supply at least one resource"
        errors.append(required(path.child("resources"), text))


def _validate_binding(obj: Object) -> list[FieldError]:
    reference = obj.get("roleRef") or {}
    path = Path("roleRef")
    kinds = ("Role", "ClusterRole") if obj["kind"] == "RoleBinding" else ("ClusterRole",)
    errors: list[FieldError] = []
    if reference.get("apiGroup") != GROUP:
        errors.append(not_supported(path.child("apiGroup"), reference.get("apiGroup"), (GROUP,)))
    if reference.get("kind") not in kinds:
        errors.append(not_supported(path.child("kind"), reference.get("kind") or "", kinds))
    name = reference.get("name")
    if not name:
        errors.append(required(path.child("name")))
    else:
        errors.extend(invalid(path.child("name"), name, text) for text in check_path_segment(name))
    namespaced = obj["kind"] == "RoleBinding"
    for position, subject in enumerate(obj.get("subjects") or ()):
        _validate_subject(subject, Path("subjects").index(position), namespaced, errors)
    return errors


def _validate_subject(subject: Object, path: Path, namespaced: bool, errors: list[FieldError]) -> None:
    kind, name, group = subject.get("kind") or "", subject.get("name"), subject.get("apiGroup") or ""
    if not name:
        errors.append(required(path.child("name")))
    if kind == "ServiceAccount":
        if name:
            errors.extend(invalid(path.child("name"), name, text) for text in check_dns_subdomain(name))
        if group:
            errors.append(not_supported(path.child("apiGroup"), group, ("",)))
        if not namespaced and not subject.get("namespace"):
            errors.append(required(path.child("namespace")))
    elif kind in ("User", "Group"):
        if group != GROUP:
            errors.append(not_supported(path.child("apiGroup"), group, (GROUP,)))
    else:
        errors.append(not_supported(path.child("kind"), kind, ("ServiceAccount", "User", "Group")))


def _validate_binding_update(new: Object, old: Object) -> list[FieldError]:
    if new.get("roleRef") == old.get("roleRef"):
        return []
    reference = new.get("roleRef") or {}
    reported_fields = {name: reference.get(name[0].lower() + name[1:], "") for name in ("Kind", "Name")}
    return [invalid("roleRef", {"APIGroup": reference.get("apiGroup", ""), **reported_fields}, "field is immutable")]


def _build_binding_row(obj: Object, now: float) -> list[Any]:
    reference, subjects = obj.get("roleRef") or {}, obj.get("subjects") or ()
    names: dict[str, list[str]] = {"User": [], "Group": [], "ServiceAccount": []}
    for subject in subjects:
        text = subject.get("name", "")
        if subject.get("kind") == "ServiceAccount":
            text = f"{subject.get('namespace', '')}/{text}"
        names.setdefault(subject.get("kind", ""), []).append(text)
    role = f"{reference.get('kind', '')}/{reference.get('name', '')}"
    subject_cells = (", ".join(names[kind]) for kind in ("User", "Group", "ServiceAccount"))
    return [name_of(obj), role, format_object_age(obj, now), *subject_cells]


def _build_role_rules(kind: str, namespaced: bool) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=namespaced,
        name_rule=check_path_segment,
        create_on_update=True,
        default=_set_role_defaults,
        check=_validate_role,
        check_new=_validate_aggregation_rule,
        check_update=_validate_aggregation_rule,
    )


def _set_role_defaults(obj: Object) -> None:
    """A role without rules is written with ``rules: null``."""
    obj.setdefault("rules", None)


def _build_binding_rules(kind: str, namespaced: bool) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=namespaced,
        name_rule=check_path_segment,
        create_on_update=True,
        default=_set_binding_defaults,
        check=_validate_binding,
        check_update=_validate_binding_update,
        columns=parse_columns("Name", "Role", "Age", "Users*", "Groups*", "ServiceAccounts*"),
        row=_build_binding_row,
    )


RULES = (
    _build_role_rules("Role", True),
    _build_role_rules("ClusterRole", False),
    _build_binding_rules("RoleBinding", True),
    _build_binding_rules("ClusterRoleBinding", False),
)
