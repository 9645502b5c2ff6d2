"""Checks the expressions of a ValidatingAdmissionPolicy against the types of the objects that it covers. Pure.

Source: ``apiserver/pkg/admission/plugin/policy/validating/typechecking.go`` in kubernetes/kubernetes.
"""

from __future__ import annotations

from itertools import product

from orchestrator.api.admission_language import Language
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.names import escaped
from orchestrator.api.cel.types import (
    BOOL,
    BYTES,
    DOUBLE,
    DYN,
    INT,
    STRING,
    TIMESTAMP,
    Type,
    list_of,
    map_of,
    object_type,
)
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.api.schema import Type as Declared
from orchestrator.apimachinery.encoded import Object

MAX_TYPES = 10
"""The maximum number of types that one policy is checked against, as in Kubernetes."""
SCALARS = {
    "string": STRING,
    "quantity": STRING,
    "boolean": BOOL,
    "int32": INT,
    "int64": INT,
    "number": DOUBLE,
    "bytes": BYTES,
    "time": TIMESTAMP,
    "micro_time": TIMESTAMP,
}
"""The CEL type for each ``Type.kind`` of the API schema. Kinds that are not listed can have any value."""


def expression_warnings(policy: Object, kinds: Catalog) -> list[Object]:
    """The ``status.typeChecking.expressionWarnings`` of a policy."""
    spec = policy["spec"]
    languages = [(each, _language(spec, kinds, each)) for each in covered_resources(spec, kinds)]
    found = []
    for position, validation in enumerate(spec.get("validations") or ()):
        for name in ("expression", "messageExpression"):
            text = validation.get(name)
            warnings = [_warning(text, resource, each) for resource, each in languages] if text else []
            if any(warnings):
                place = f"spec.validations[{position}].{name}"
                found.append({"fieldRef": place, "warning": "\n".join(filter(None, warnings))})
    return found


def covered_resources(spec: Object, kinds: Catalog) -> list[Resource]:
    """The resources that the rules name without wildcards, by group, version and kind."""
    found: dict[tuple[str, str, str], Resource] = {}
    for rule in (spec.get("matchConstraints") or {}).get("resourceRules") or ():
        groups, versions = rule.get("apiGroups") or (), rule.get("apiVersions") or ()
        if "*" in groups or "*" in versions:
            continue
        plurals = [name for name in rule.get("resources") or () if "*" not in name and "/" not in name]
        for group, version, plural in product(sorted(groups), sorted(versions), sorted(plurals)):
            resource = kinds.resource(group, version, plural)
            if resource is not None and kinds.has_type(group, version, resource.kind) and len(found) < MAX_TYPES:
                found[group, version, resource.kind] = resource
    return [found[key] for key in sorted(found)]


def _language(spec: Object, kinds: Catalog, resource: Resource) -> Language:
    """The CEL environment in which the policy's expressions are checked against one resource."""
    typing = Typing()
    found = typing.of(kinds.type(resource.group, resource.version, resource.kind), resource.kind)
    types = {"object": found, "oldObject": found}
    kind = spec.get("paramKind")
    if kind:
        group, _, version = kind["apiVersion"].rpartition("/")
        if kinds.has_type(group, version, kind["kind"]):
            types["params"] = typing.of(kinds.type(group, version, kind["kind"]), kind["kind"])
    made = Language(bool(kind), types, typing.objects)
    for each in spec.get("variables") or ():
        made.declare(each["name"], each["expression"])
    return made


def _warning(text: str, resource: Resource, language: Language) -> str:
    try:
        language.compile(text, ())
    except CelError as error:
        why = str(error).removeprefix("compilation failed: ")
        return f"{resource.api_version}, Kind={resource.kind}: {why}\n"
    return ""


class Typing:
    """Converts types of the API schema to CEL types."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Type]] = {}
        """The fields of all objects, by the names of their types."""
        self._known: dict[int, Type] = {}

    def of(self, declared: Declared, name: str) -> Type:
        known = self._known.get(id(declared))
        if known is not None:
            return known
        if declared.kind in ("list", "map"):
            item = DYN if declared.items is None else self.of(declared.items, f"{name}.@idx")
            return list_of(item) if declared.kind == "list" else map_of(STRING, item)
        if declared.kind != "object" or not declared.fields or declared.preserve_unknown:
            return SCALARS.get(declared.kind, DYN)
        # cached before its fields are converted, because a type can contain itself
        made = self._known[id(declared)] = object_type(name)
        self.objects[name] = fields = {}
        for field, each in declared.fields.items():
            if escaped(field):
                fields[escaped(field)] = self.of(each.type, f"{name}.{field}")
        return made
