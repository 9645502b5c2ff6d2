"""Defaults and validation that admission webhooks and policies share: rules, selectors and match conditions."""

from collections.abc import Iterator

from orchestrator.api.admission.environment import get_admission_compiler
from orchestrator.api.admission.expressions import BOOL, PolicyScope
from orchestrator.api.cel.errors import CelError
from orchestrator.api.strategy import setdefault
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, not_supported, required, too_many
from orchestrator.apimachinery.names import check_label_key

GROUP = "admissionregistration.k8s.io"
REVIEWS = {
    ("authentication.k8s.io", "selfsubjectreviews"),
    ("authentication.k8s.io", "tokenreviews"),
    ("authorization.k8s.io", "localsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectrulesreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
}
"""No webhook or policy sees these resources. They hold tokens, and kubelets and aggregated servers need them."""
STATIC_SUFFIX = ".static.k8s.io"
"""The end of the names of webhook configurations, policies and bindings that are loaded from files."""
RESERVED_SUFFIX_MESSAGE = (
    f'names ending with "{STATIC_SUFFIX}" are reserved for static manifest-based configurations and cannot be managed '
    "via the API"
)
MAX_CONDITIONS = 64
"""The maximum number of match conditions of one webhook or policy, as in Kubernetes."""
_OPERATIONS = ("*", "CONNECT", "CREATE", "DELETE", "UPDATE")
_SCOPES = ("*", "Cluster", "Namespaced")
_RULE_LISTS = {"operations": "operations", "apiGroups": "API groups", "apiVersions": "API versions"}
"""The list fields of a rule that allow no other item beside ``*``, each with its name in error messages."""


def set_rule_defaults(rules: list[Object] | None) -> None:
    for rule in rules or ():
        setdefault(rule, "scope", "*")


def set_matching_defaults(holder: Object) -> None:
    setdefault(holder, "matchPolicy", "Equivalent")
    setdefault(holder, "namespaceSelector", {})
    setdefault(holder, "objectSelector", {})


def validate_admission_rule(rule: Object, path: Path) -> Iterator[FieldError]:
    for name, description in _RULE_LISTS.items():
        values = rule.get(name) or []
        if not values:
            yield required(path.child(name))
        if len(values) > 1 and "*" in values:
            yield invalid(path.child(name), values, f"if '*' is present, must not specify other {description}")
    for position, operation in enumerate(rule.get("operations") or ()):
        if operation not in _OPERATIONS:
            yield not_supported(path.child("operations").index(position), operation, _OPERATIONS)
    for position, version in enumerate(rule.get("apiVersions") or ()):
        if not version:
            yield required(path.child("apiVersions").index(position))
    if rule.get("scope") is not None and rule["scope"] not in _SCOPES:
        yield not_supported(path.child("scope"), rule["scope"], _SCOPES)
    yield from _validate_rule_resources(rule.get("resources") or [], path.child("resources"))


def _validate_rule_resources(resources: list[str], path: Path) -> Iterator[FieldError]:
    """The errors in a rule's ``resources``: empty names, and names that a wildcard in the list already covers."""
    if not resources:
        yield required(path)
    earlier: set[str] = set()
    for position, name in enumerate(resources):
        resource, _, subresource = name.partition("/")
        item_path = path.index(position)
        if not name:
            yield required(item_path)
        elif subresource and f"{resource}/*" in earlier:
            yield invalid(item_path, name, f"if '{resource}/*' is present, must not specify {name}")
        elif subresource and f"*/{subresource}" in earlier:
            yield invalid(item_path, name, f"if '*/{subresource}' is present, must not specify {name}")
        earlier.add(name)
    if len(resources) > 1 and "*/*" in resources:
        yield invalid(path, resources, "if '*/*' is present, must not specify other resources")
    if "*" in resources and any("/" not in name and name != "*" for name in resources):
        yield invalid(path, resources, "if '*' is present, must not specify other resources without subresources")


def validate_match_conditions(
    conditions: list[Object], path: Path, scope: PolicyScope | None = None
) -> Iterator[FieldError]:
    """Validates match conditions. ``scope`` is None if they belong to a webhook."""
    if len(conditions) > MAX_CONDITIONS:
        yield too_many(path, len(conditions), MAX_CONDITIONS)
        return
    seen: set[str] = set()
    for position, condition in enumerate(conditions):
        condition_path, name = path.index(position), condition.get("name") or ""
        expression = (condition.get("expression") or "").strip()
        if not expression:
            yield required(condition_path.child("expression"))
        else:
            try:
                get_admission_compiler(scope).compile(expression, BOOL)
            except CelError as error:
                yield invalid(condition_path.child("expression"), expression, str(error))
        if not name:
            yield required(condition_path.child("name"))
        else:
            yield from (invalid(condition_path.child("name"), name, text) for text in check_label_key(name))
        if name and name in seen:
            yield duplicate(condition_path.child("name"), name)
        seen.add(name)


def forbid_static_name(obj: Object) -> list[FieldError]:
    name = obj["metadata"].get("name") or ""
    return [invalid(Path("metadata", "name"), name, RESERVED_SUFFIX_MESSAGE)] if name.endswith(STATIC_SUFFIX) else []
