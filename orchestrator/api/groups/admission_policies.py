"""Defaults, validation and table columns of admission policies and their bindings.

Source: ``pkg/apis/admissionregistration/validation`` in kubernetes/kubernetes.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from orchestrator.api.admission.environment import get_admission_compiler
from orchestrator.api.admission.expressions import ANY, BOOL, CONFIGURATION, PATCH, TEXT, TEXT_OR_NULL, PolicyScope
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.names import is_identifier
from orchestrator.api.groups.admission_rules import (
    GROUP,
    forbid_static_name,
    set_matching_defaults,
    set_rule_defaults,
    validate_admission_rule,
    validate_match_conditions,
)
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.status_conditions import validate_conditions
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.table_cells import UNSET, format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_required_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import (
    check_dns_1035_label,
    check_dns_subdomain,
    check_label_key,
    check_path_segment,
)
from orchestrator.apimachinery.selectors import validate_label_selector

if TYPE_CHECKING:
    from orchestrator.api.admission.compiler import AdmissionCompiler

SPEC = Path("spec")
MAX_ANNOTATIONS = 20
MAX_ANNOTATION_BYTES = 5 * 1024
"""The maximum length of an audit annotation's expression."""
FAILURE_POLICIES = ("Fail", "Ignore")
MATCH_POLICIES = ("Equivalent", "Exact")
REASONS = ("Forbidden", "Invalid", "RequestEntityTooLarge")
ACTIONS = ("Audit", "Deny", "Warn")
PATCHES = {"ApplyConfiguration": ("applyConfiguration", CONFIGURATION), "JSONPatch": ("jsonPatch", PATCH)}
"""For each ``patchType`` the field of a mutation that holds the expression, and the type of its result."""
MUTABLE_OPERATIONS = ("*", "CONNECT", "CREATE", "UPDATE")
"""The operations that a mutating policy can apply to."""


def _set_policy_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "failurePolicy", "Fail")
    if spec.get("matchConstraints") is not None:
        _set_match_resources_defaults(spec["matchConstraints"])


def _set_match_resources_defaults(resources: Object) -> None:
    set_matching_defaults(resources)
    set_rule_defaults(resources.get("resourceRules"))
    set_rule_defaults(resources.get("excludeResourceRules"))


def _set_binding_defaults(obj: Object) -> None:
    resources = obj.setdefault("spec", {}).get("matchResources")
    if resources is not None:
        _set_match_resources_defaults(resources)


def _validate_expression(
    text: str | None, path: Path, returns: Sequence[str], scope: PolicyScope | AdmissionCompiler, missing: str = ""
) -> Iterator[FieldError]:
    """Validates a CEL expression. ``missing`` is the error detail for an absent or blank expression."""
    if not (text or "").strip():
        yield required(path, missing)
        return
    assert text is not None
    try:
        (get_admission_compiler(scope) if isinstance(scope, PolicyScope) else scope).compile(
            text.strip(), tuple(returns)
        )
    except CelError as error:
        yield invalid(path, text, str(error))


def _validate_common_policy_fields(spec: Object) -> Iterator[FieldError]:
    """Validates the fields that validating and mutating policies share."""
    if spec.get("failurePolicy") not in FAILURE_POLICIES:
        yield not_supported(SPEC.child("failurePolicy"), spec.get("failurePolicy"), FAILURE_POLICIES)
    if spec.get("paramKind") is not None:
        yield from _validate_param_kind(spec["paramKind"], SPEC.child("paramKind"))
    constraints, path = spec.get("matchConstraints"), SPEC.child("matchConstraints")
    if constraints is None:
        yield required(path)
    else:
        yield from _validate_match_resources(constraints, path)
        if not constraints.get("resourceRules"):
            yield required(path.child("resourceRules"))
    params = PolicyScope(spec.get("paramKind") is not None)
    yield from validate_match_conditions(spec.get("matchConditions") or [], SPEC.child("matchConditions"), params)
    yield from _validate_variables(spec.get("variables") or [], params.params)


def _validate_variables(variables: list[Object], params: bool) -> Iterator[FieldError]:
    if not variables:
        return
    from orchestrator.api.admission.compiler import AdmissionCompiler

    compiler = AdmissionCompiler(params)
    for position, variable in enumerate(variables):
        path, name = SPEC.child("variables").index(position), variable.get("name") or ""
        if not name:
            yield required(path.child("name"), "name is not specified")
        elif not is_identifier(name):
            yield invalid(path.child("name"), name, "name is not a valid CEL identifier")
        text = variable.get("expression")
        yield from _validate_expression(text, path.child("expression"), ANY, compiler, "expression is not specified")
        compiler.declare_variable(name, text or "")


def _build_policy_scope(spec: Object) -> PolicyScope:
    variables = tuple(
        (variable.get("name") or "", variable.get("expression") or "") for variable in spec.get("variables") or ()
    )
    return PolicyScope(spec.get("paramKind") is not None, variables)


def _validate_param_kind(kind: Object, path: Path) -> Iterator[FieldError]:
    api_version, name = kind.get("apiVersion") or "", kind.get("kind") or ""
    group, slash, version = api_version.rpartition("/")
    if not api_version:
        yield required(path.child("apiVersion"))
    elif "/" in group:
        yield invalid(path.child("apiVersion"), api_version, f"unexpected GroupVersion string: {api_version}")
    else:
        if slash and group:
            yield from (invalid(path.child("apiVersion"), group, text) for text in check_dns_subdomain(group))
        if not version:
            yield invalid(path.child("apiVersion"), api_version, "version must be specified")
        else:
            yield from (invalid(path.child("apiVersion"), version, text) for text in check_dns_1035_label(version))
    if not name:
        yield required(path.child("kind"))
    else:
        start = "may have mixed case, but should otherwise match: "
        yield from (invalid(path.child("kind"), name, start + text) for text in check_dns_1035_label(name.lower()))


def _validate_match_resources(resources: Object, path: Path) -> Iterator[FieldError]:
    if resources.get("matchPolicy") not in MATCH_POLICIES:
        yield not_supported(path.child("matchPolicy"), resources.get("matchPolicy"), MATCH_POLICIES)
    for name in ("namespaceSelector", "objectSelector"):
        yield from validate_label_selector(resources.get(name), path.child(name))
    for field in ("resourceRules", "excludeResourceRules"):
        for position, rule in enumerate(resources.get(field) or ()):
            rule_path, names = path.child(field).index(position), rule.get("resourceNames") or []
            for index, name, is_repeat in enumerate_repeats(names):
                name_path = rule_path.child("resourceNames").index(index)
                yield from (invalid(name_path, name, text) for text in check_path_segment(name))
                if is_repeat:
                    yield duplicate(name_path, name)
            yield from validate_admission_rule(rule, rule_path)


def _validate_validating_policy(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, scope = list(_validate_common_policy_fields(spec)), _build_policy_scope(spec)
    validations, annotations = spec.get("validations") or [], spec.get("auditAnnotations") or []
    if not validations and not annotations:
        text = "validations or auditAnnotations must contain at least one item"
        errors += [required(SPEC.child("validations"), text), required(SPEC.child("auditAnnotations"), text)]
    for position, validation in enumerate(validations):
        errors.extend(_validate_policy_validation(validation, SPEC.child("validations").index(position), scope))
    errors.extend(_validate_audit_annotations(obj["metadata"].get("name") or "", annotations, scope))
    return errors


def _validate_policy_validation(validation: Object, path: Path, scope: PolicyScope) -> Iterator[FieldError]:
    missing = "expression is not specified"
    yield from _validate_expression(validation.get("expression"), path.child("expression"), BOOL, scope, missing)
    expression, expression_path = validation.get("messageExpression"), path.child("messageExpression")
    if expression and not expression.strip():
        yield invalid(expression_path, expression, "must be non-empty if specified")
    elif expression:
        yield from _validate_expression(expression, expression_path, TEXT, scope)
    message = validation.get("message")
    if message and not message.strip():
        yield invalid(path.child("message"), message, "message must be non-empty if specified")
    elif message and any(character in message.strip() for character in "\r\n"):
        yield invalid(path.child("message"), message, "message must not contain line breaks")
    if validation.get("reason") is not None and validation["reason"] not in REASONS:
        errors = [not_supported(path.child("reason"), validation["reason"], REASONS)]
        yield from ratchet(errors) if validation["reason"] == "Unauthorized" else errors


def _validate_audit_annotations(policy: str, annotations: list[Object], scope: PolicyScope) -> Iterator[FieldError]:
    path = SPEC.child("auditAnnotations")
    if len(annotations) > MAX_ANNOTATIONS:
        yield invalid(path, annotations, f"must not have more than {MAX_ANNOTATIONS} auditAnnotations")
    keys: set[str] = set()
    for position, annotation in enumerate(annotations):
        annotation_path, key = path.index(position), annotation.get("key") or ""
        yield from (
            invalid(annotation_path.child("key"), f"{policy}/{key}", text)
            for text in check_label_key(f"{policy}/{key}")
        )
        if key in keys:
            yield duplicate(annotation_path.child("key"), key)
        keys.add(key)
        text, expression_path = annotation.get("valueExpression") or "", annotation_path.child("valueExpression")
        if len(text.strip().encode()) > MAX_ANNOTATION_BYTES:
            yield required(expression_path, f"must not exceed {MAX_ANNOTATION_BYTES} bytes in length")
        else:
            yield from _validate_expression(
                text, expression_path, TEXT_OR_NULL, scope, "valueExpression is not specified"
            )


def _validate_mutating_policy(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, scope = list(_validate_common_policy_fields(spec)), _build_policy_scope(spec)
    errors.extend(_validate_mutable_operations(spec.get("matchConstraints"), SPEC.child("matchConstraints")))
    if not spec.get("mutations"):
        errors.append(required(SPEC.child("mutations"), "mutations must contain at least one item"))
    for position, mutation in enumerate(spec.get("mutations") or ()):
        errors.extend(_validate_mutation(mutation, SPEC.child("mutations").index(position), scope))
    reinvocation = spec.get("reinvocationPolicy")
    if not reinvocation:
        errors.append(required(SPEC.child("reinvocationPolicy")))
    elif reinvocation not in ("IfNeeded", "Never"):
        errors.append(not_supported(SPEC.child("reinvocationPolicy"), reinvocation, ("IfNeeded", "Never")))
    return errors


def _validate_mutable_operations(resources: Object | None, path: Path) -> Iterator[FieldError]:
    for rule in (resources or {}).get("resourceRules") or ():
        for operation in rule.get("operations") or ():
            if operation not in MUTABLE_OPERATIONS:
                yield not_supported(path.child("resourceRules", "operations"), operation, MUTABLE_OPERATIONS)


def _validate_mutation(mutation: Object, path: Path, scope: PolicyScope) -> Iterator[FieldError]:
    kind = mutation.get("patchType")
    if not kind:
        yield required(path.child("patchType"))
        return
    if kind not in PATCHES:
        yield not_supported(path.child("patchType"), kind, PATCHES)
        return
    for name, (field, returns) in PATCHES.items():
        patch, patch_path = mutation.get(field), path.child(field)
        if name != kind and patch is not None:
            yield invalid(patch_path, f"{{{field}}}", f"must not be specified when patchType is {kind}")
        elif name == kind and patch is None:
            yield required(patch_path, f"must be specified when patchType is {kind}")
        elif patch is not None:
            yield from _validate_expression(patch.get("expression"), patch_path.child("expression"), returns, scope)


def _validate_common_binding_fields(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    policy, errors = spec.get("policyName") or "", []
    if not policy:
        errors.append(required(SPEC.child("policyName")))
    else:
        errors += [invalid(SPEC.child("policyName"), policy, text) for text in check_dns_subdomain(policy)]
    if spec.get("paramRef") is not None:
        errors.extend(_validate_param_ref(spec["paramRef"], SPEC.child("paramRef")))
    if spec.get("matchResources") is not None:
        errors.extend(_validate_match_resources(spec["matchResources"], SPEC.child("matchResources")))
    return errors


def _validate_param_ref(reference: Object, path: Path) -> Iterator[FieldError]:
    name, selector = reference.get("name"), reference.get("selector")
    if name and selector is not None:
        yield forbidden(path.child("name"), "name and selector are mutually exclusive")
        yield forbidden(path.child("selector"), "name and selector are mutually exclusive")
    if name:
        yield from (invalid(path.child("name"), name, text) for text in check_path_segment(name))
    if selector is not None:
        yield from validate_label_selector(selector, path.child("selector"))
    elif not name:
        yield required(path, "one of name or selector must be specified")
    action = reference.get("parameterNotFoundAction")
    if not action:
        yield required(path.child("parameterNotFoundAction"))
    elif action not in ("Allow", "Deny"):
        yield not_supported(path.child("parameterNotFoundAction"), action, ("Deny", "Allow"))


def _validate_validating_binding(obj: Object) -> list[FieldError]:
    errors = _validate_common_binding_fields(obj)
    actions, path = (obj.get("spec") or {}).get("validationActions") or [], SPEC.child("validationActions")
    for position, action, is_repeat in enumerate_repeats(actions):
        if action not in ACTIONS:
            errors.append(not_supported(path.index(position), action, ACTIONS))
        if is_repeat:
            errors.append(duplicate(path.index(position), action))
    if {"Deny", "Warn"} <= set(actions):
        reason = "repeating the same validation failure information in the API response and headers serves no purpose"
        errors.append(invalid(path, actions, f"must not contain both Deny and Warn ({reason})"))
    if not actions:
        errors.append(required(path))
    return errors


def _validate_mutating_binding(obj: Object) -> list[FieldError]:
    resources = (obj.get("spec") or {}).get("matchResources")
    return [
        *_validate_common_binding_fields(obj),
        *_validate_mutable_operations(resources, SPEC.child("matchResources")),
    ]


def _make_policy_row_builder(key: str) -> Callable[[Object, float], list[Any]]:
    def build_row(obj: Object, now: float) -> list[Any]:
        spec = obj.get("spec") or {}
        kind = spec.get("paramKind")
        text = f"{kind.get('apiVersion')}/{kind.get('kind')}" if kind else UNSET
        return [name_of(obj), len(spec.get(key) or ()), text, format_object_age(obj, now)]

    return build_row


def _build_binding_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    reference = spec.get("paramRef") or {}
    text = UNSET
    if reference.get("name"):
        text = f"{reference.get('namespace') or '*'}/{reference['name']}"
    return [name_of(obj), spec.get("policyName") or "", text, format_object_age(obj, now)]


def _validate_type_checking(policy: Object) -> Iterator[FieldError]:
    checking = (policy.get("status") or {}).get("typeChecking") or {}
    for position, warning in enumerate(checking.get("expressionWarnings") or ()):
        path = Path("status", "typeChecking", "expressionWarnings").index(position)
        if not warning.get("warning"):
            yield required(path.child("warning"))
        yield from validate_required_format(
            path.child("fieldRef"), (warning.get("fieldRef") or "").strip(), _check_json_path
        )


def _check_json_path(text: str) -> list[str]:
    from orchestrator.apimachinery import jsonpath

    if text.lstrip(".").startswith("/"):
        return ["invalid JSONPath: unrecognized character '/'"]
    try:
        jsonpath.find(f".{text.removeprefix('.')}", {})
    except jsonpath.PathError as error:
        return [f"invalid JSONPath: {error}"]
    return []


def _build_policy_rules(
    kind: str, key: str, column: str, check: Callable[[Object], list[FieldError]], *, has_status: bool
) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=False,
        has_status=has_status,
        bumps_generation=spec_changed,
        unconditional_update=False,
        default=_set_policy_defaults,
        check=check,
        check_new=forbid_static_name,
        check_status=lambda new, old: validate_conditions(new, old) + ratchet(_validate_type_checking(new)),
        columns=parse_columns("Name", column, "ParamKind", "Age"),
        row=_make_policy_row_builder(key),
    )


def _build_binding_rules(kind: str, check: Callable[[Object], list[FieldError]]) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=False,
        bumps_generation=spec_changed,
        unconditional_update=False,
        default=_set_binding_defaults,
        check=check,
        check_new=forbid_static_name,
        columns=parse_columns("Name", "PolicyName", "ParamRef", "Age"),
        row=_build_binding_row,
    )


RULES = (
    _build_policy_rules(
        "ValidatingAdmissionPolicy", "validations", "Validations:int", _validate_validating_policy, has_status=True
    ),
    _build_policy_rules(
        "MutatingAdmissionPolicy", "mutations", "Mutations:int", _validate_mutating_policy, has_status=False
    ),
    _build_binding_rules("ValidatingAdmissionPolicyBinding", _validate_validating_binding),
    _build_binding_rules("MutatingAdmissionPolicyBinding", _validate_mutating_binding),
)
