"""What admission webhooks and admission policies declare alike: rules, selectors and match conditions."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.admission_cel import language
from orchestrator.api.admission_terms import BOOL, Scope
from orchestrator.api.cel.errors import CelError
from orchestrator.api.strategy import setdefault
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, not_supported, required, too_many
from orchestrator.apimachinery.names import label_key

GROUP = "admissionregistration.k8s.io"
MAX_CONDITIONS = 64
"""The maximum number of match conditions of one webhook or policy, as in Kubernetes."""
_OPERATIONS = ("*", "CONNECT", "CREATE", "DELETE", "UPDATE")
_SCOPES = ("*", "Cluster", "Namespaced")
_RULE_LISTS = {"operations": "operations", "apiGroups": "API groups", "apiVersions": "API versions"}
"""The list fields of a rule that allow no other item beside ``*``, each with its name in error messages."""


def default_rules(rules: list[Object] | None) -> None:
    for rule in rules or ():
        setdefault(rule, "scope", "*")


def default_matching(holder: Object) -> None:
    setdefault(holder, "matchPolicy", "Equivalent")
    setdefault(holder, "namespaceSelector", {})
    setdefault(holder, "objectSelector", {})


def rule_errors(rule: Object, path: Path) -> Iterator[FieldError]:
    for name, what in _RULE_LISTS.items():
        given = rule.get(name) or []
        if not given:
            yield required(path.child(name))
        if len(given) > 1 and "*" in given:
            yield invalid(path.child(name), given, f"if '*' is present, must not specify other {what}")
    for position, operation in enumerate(rule.get("operations") or ()):
        if operation not in _OPERATIONS:
            yield not_supported(path.child("operations").index(position), operation, _OPERATIONS)
    for position, version in enumerate(rule.get("apiVersions") or ()):
        if not version:
            yield required(path.child("apiVersions").index(position))
    if rule.get("scope") is not None and rule["scope"] not in _SCOPES:
        yield not_supported(path.child("scope"), rule["scope"], _SCOPES)
    yield from _resource_errors(rule.get("resources") or [], path.child("resources"))


def _resource_errors(resources: list[str], path: Path) -> Iterator[FieldError]:
    """The errors in a rule's ``resources``: empty names, and names that a wildcard in the list already covers."""
    if not resources:
        yield required(path)
    for position, name in enumerate(resources):
        resource, _, below = name.partition("/")
        place, before = path.index(position), resources[:position]
        if not name:
            yield required(place)
        elif below and f"{resource}/*" in before:
            yield invalid(place, name, f"if '{resource}/*' is present, must not specify {name}")
        elif below and f"*/{below}" in before:
            yield invalid(place, name, f"if '*/{below}' is present, must not specify {name}")
    if len(resources) > 1 and "*/*" in resources:
        yield invalid(path, resources, "if '*/*' is present, must not specify other resources")
    if "*" in resources and any("/" not in name and name != "*" for name in resources):
        yield invalid(path, resources, "if '*' is present, must not specify other resources without subresources")


def condition_errors(conditions: list[Object], path: Path, scope: Scope | None = None) -> Iterator[FieldError]:
    """Validates match conditions. ``scope`` is None if they belong to a webhook."""
    if len(conditions) > MAX_CONDITIONS:
        yield too_many(path, len(conditions), MAX_CONDITIONS)
        return
    seen: set[str] = set()
    for position, condition in enumerate(conditions):
        place, name = path.index(position), condition.get("name") or ""
        expression = (condition.get("expression") or "").strip()
        if not expression:
            yield required(place.child("expression"))
        else:
            try:
                language(scope).compile(expression, BOOL)
            except CelError as error:
                yield invalid(place.child("expression"), expression, str(error))
        if not name:
            yield required(place.child("name"))
        else:
            yield from (invalid(place.child("name"), name, text) for text in label_key(name))
        if name and name in seen:
            yield duplicate(place.child("name"), name)
        seen.add(name)
