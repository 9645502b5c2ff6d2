"""Checks the expressions of a ValidatingAdmissionPolicy against the types of the objects that it covers. Pure.

Source: ``apiserver/pkg/admission/plugin/policy/validating/typechecking.go`` in kubernetes/kubernetes.
"""

from itertools import product

from orchestrator.api.admission.compiler import AdmissionCompiler
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.names import escape_field_name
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
from orchestrator.api.custom.catalog import ResourceCatalog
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


def collect_expression_warnings(policy: Object, kinds: ResourceCatalog) -> list[Object]:
    """The ``status.typeChecking.expressionWarnings`` of a policy."""
    spec = policy["spec"]
    compilers = [
        (resource, _build_typed_compiler(spec, kinds, resource)) for resource in list_covered_resources(spec, kinds)
    ]
    entries = []
    for position, validation in enumerate(spec.get("validations") or ()):
        for name in ("expression", "messageExpression"):
            text = validation.get(name)
            warnings = (
                [_find_compile_warning(text, resource, compiler) for resource, compiler in compilers] if text else []
            )
            if any(warnings):
                field_ref = f"spec.validations[{position}].{name}"
                entries.append({"fieldRef": field_ref, "warning": "\n".join(filter(None, warnings))})
    return entries


def list_covered_resources(spec: Object, kinds: ResourceCatalog) -> list[Resource]:
    """The resources that the rules name without wildcards, by group, version and kind."""
    resources: dict[tuple[str, str, str], Resource] = {}
    for rule in (spec.get("matchConstraints") or {}).get("resourceRules") or ():
        groups, versions = rule.get("apiGroups") or (), rule.get("apiVersions") or ()
        if "*" in groups or "*" in versions:
            continue
        plurals = [name for name in rule.get("resources") or () if "*" not in name and "/" not in name]
        for group, version, plural in product(sorted(groups), sorted(versions), sorted(plurals)):
            resource = kinds.resource(group, version, plural)
            if resource is not None and kinds.has_type(group, version, resource.kind) and len(resources) < MAX_TYPES:
                resources[group, version, resource.kind] = resource
    return [resources[key] for key in sorted(resources)]


def _build_typed_compiler(spec: Object, kinds: ResourceCatalog, resource: Resource) -> AdmissionCompiler:
    """The CEL environment in which the policy's expressions are checked against one resource."""
    converter = CelTypeConverter()
    resource_type = converter.convert(kinds.type(resource.group, resource.version, resource.kind), resource.kind)
    types = {"object": resource_type, "oldObject": resource_type}
    kind = spec.get("paramKind")
    if kind:
        group, _, version = kind["apiVersion"].rpartition("/")
        if kinds.has_type(group, version, kind["kind"]):
            types["params"] = converter.convert(kinds.type(group, version, kind["kind"]), kind["kind"])
    compiler = AdmissionCompiler(bool(kind), types, converter.objects)
    for variable in spec.get("variables") or ():
        compiler.declare_variable(variable["name"], variable["expression"])
    return compiler


def _find_compile_warning(text: str, resource: Resource, compiler: AdmissionCompiler) -> str:
    try:
        compiler.compile(text, ())
    except CelError as error:
        reason = str(error).removeprefix("compilation failed: ")
        return f"{resource.api_version}, Kind={resource.kind}: {reason}\n"
    return ""


class CelTypeConverter:
    """Converts types of the API schema to CEL types."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Type]] = {}
        """The fields of all objects, by the names of their types."""
        self._converted: dict[int, Type] = {}

    def convert(self, declared: Declared, name: str) -> Type:
        cached = self._converted.get(id(declared))
        if cached is not None:
            return cached
        if declared.kind in ("list", "map"):
            item = DYN if declared.items is None else self.convert(declared.items, f"{name}.@idx")
            return list_of(item) if declared.kind == "list" else map_of(STRING, item)
        if declared.kind != "object" or not declared.fields or declared.preserve_unknown:
            return SCALARS.get(declared.kind, DYN)
        # cached before its fields are converted, because a type can contain itself
        converted = self._converted[id(declared)] = object_type(name)
        self.objects[name] = fields = {}
        for field, member in declared.fields.items():
            if escape_field_name(field):
                fields[escape_field_name(field)] = self.convert(member.type, f"{name}.{field}")
        return converted
