"""Defaults, validation and table columns of admission policies and their bindings.

Source: ``pkg/apis/admissionregistration/validation`` in kubernetes/kubernetes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from orchestrator.api.admission_cel import language
from orchestrator.api.admission_rules import GROUP, condition_errors, default_matching, default_rules, rule_errors
from orchestrator.api.admission_terms import ANY, BOOL, CONFIGURATION, PATCH, TEXT, TEXT_OR_NULL, Scope
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.names import is_name
from orchestrator.api.cells import UNSET, age_of, columns, name_of
from orchestrator.api.status_conditions import check_conditions
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import dns_1035_label, dns_subdomain, label_key, path_segment
from orchestrator.apimachinery.selectors import validate_label_selector

if TYPE_CHECKING:
    from orchestrator.api.admission_language import Language

SPEC = Path("spec")
MAX_ANNOTATIONS = 20
MAX_ANNOTATION_BYTES = 5 * 1024
"""The maximum length of an audit annotation's expression."""
FAILURE_POLICIES = ("Fail", "Ignore")
MATCH_POLICIES = ("Equivalent", "Exact")
REASONS = ("Forbidden", "Invalid", "RequestEntityTooLarge", "Unauthorized")
ACTIONS = ("Audit", "Deny", "Warn")
PATCHES = {"ApplyConfiguration": ("applyConfiguration", CONFIGURATION), "JSONPatch": ("jsonPatch", PATCH)}
"""For each ``patchType`` the field of a mutation that holds the expression, and the type of its result."""
MUTATED = ("*", "CONNECT", "CREATE", "UPDATE")
"""The operations that a mutating policy can apply to."""


def _default_policy(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "failurePolicy", "Fail")
    if spec.get("matchConstraints") is not None:
        _default_resources(spec["matchConstraints"])


def _default_resources(resources: Object) -> None:
    default_matching(resources)
    default_rules(resources.get("resourceRules"))
    default_rules(resources.get("excludeResourceRules"))


def _default_binding(obj: Object) -> None:
    resources = obj.setdefault("spec", {}).get("matchResources")
    if resources is not None:
        _default_resources(resources)


def _expression_errors(
    text: str | None, path: Path, returns: Sequence[str], scope: Scope | Language, missing: str = ""
) -> Iterator[FieldError]:
    """Validates a CEL expression. ``missing`` is the error detail for an absent or blank expression."""
    if not (text or "").strip():
        yield required(path, missing)
        return
    assert text is not None
    try:
        (language(scope) if isinstance(scope, Scope) else scope).compile(text.strip(), tuple(returns))
    except CelError as error:
        yield invalid(path, text, str(error))


def _policy_errors(spec: Object) -> Iterator[FieldError]:
    """Validates the fields that validating and mutating policies share."""
    if spec.get("failurePolicy") not in FAILURE_POLICIES:
        yield not_supported(SPEC.child("failurePolicy"), spec.get("failurePolicy"), FAILURE_POLICIES)
    if spec.get("paramKind") is not None:
        yield from _kind_errors(spec["paramKind"], SPEC.child("paramKind"))
    constraints, path = spec.get("matchConstraints"), SPEC.child("matchConstraints")
    if constraints is None:
        yield required(path)
    else:
        yield from _resources_errors(constraints, path)
        if not constraints.get("resourceRules"):
            yield required(path.child("resourceRules"))
    params = Scope(spec.get("paramKind") is not None)
    yield from condition_errors(spec.get("matchConditions") or [], SPEC.child("matchConditions"), params)
    yield from _variable_errors(spec.get("variables") or [], params.params)


def _variable_errors(variables: list[Object], params: bool) -> Iterator[FieldError]:
    if not variables:
        return
    from orchestrator.api.admission_language import Language

    before = Language(params)
    for position, variable in enumerate(variables):
        path, name = SPEC.child("variables").index(position), variable.get("name") or ""
        if not name:
            yield required(path.child("name"), "name is not specified")
        elif not is_name(name):
            yield invalid(path.child("name"), name, "name is not a valid CEL identifier")
        text = variable.get("expression")
        yield from _expression_errors(text, path.child("expression"), ANY, before, "expression is not specified")
        before.declare(name, text or "")


def _scope(spec: Object) -> Scope:
    variables = tuple((each.get("name") or "", each.get("expression") or "") for each in spec.get("variables") or ())
    return Scope(spec.get("paramKind") is not None, variables)


def _kind_errors(kind: Object, path: Path) -> Iterator[FieldError]:
    api_version, name = kind.get("apiVersion") or "", kind.get("kind") or ""
    group, slash, version = api_version.rpartition("/")
    if not api_version:
        yield required(path.child("apiVersion"))
    elif "/" in group:
        yield invalid(path.child("apiVersion"), api_version, f"unexpected GroupVersion string: {api_version}")
    else:
        if slash and group:
            yield from (invalid(path.child("apiVersion"), group, text) for text in dns_subdomain(group))
        if not version:
            yield invalid(path.child("apiVersion"), api_version, "version must be specified")
        else:
            yield from (invalid(path.child("apiVersion"), version, text) for text in dns_1035_label(version))
    if not name:
        yield required(path.child("kind"))
    else:
        start = "may have mixed case, but should otherwise match: "
        yield from (invalid(path.child("kind"), name, start + text) for text in dns_1035_label(name.lower()))


def _resources_errors(resources: Object, path: Path) -> Iterator[FieldError]:
    if resources.get("matchPolicy") not in MATCH_POLICIES:
        yield not_supported(path.child("matchPolicy"), resources.get("matchPolicy"), MATCH_POLICIES)
    for name in ("namespaceSelector", "objectSelector"):
        yield from validate_label_selector(resources.get(name), path.child(name))
    for field in ("resourceRules", "excludeResourceRules"):
        for position, rule in enumerate(resources.get(field) or ()):
            place, names = path.child(field).index(position), rule.get("resourceNames") or []
            for index, name in enumerate(names):
                where = place.child("resourceNames").index(index)
                yield from (invalid(where, name, text) for text in path_segment(name))
                if name in names[:index]:
                    yield duplicate(where, name)
            yield from rule_errors(rule, place)


def _check_validating(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, scope = list(_policy_errors(spec)), _scope(spec)
    validations, annotations = spec.get("validations") or [], spec.get("auditAnnotations") or []
    if not validations and not annotations:
        text = "validations or auditAnnotations must contain at least one item"
        errors += [required(SPEC.child("validations"), text), required(SPEC.child("auditAnnotations"), text)]
    for position, validation in enumerate(validations):
        errors.extend(_validation_errors(validation, SPEC.child("validations").index(position), scope))
    errors.extend(_annotation_errors(obj["metadata"].get("name") or "", annotations, scope))
    return errors


def _validation_errors(validation: Object, path: Path, scope: Scope) -> Iterator[FieldError]:
    missing = "expression is not specified"
    yield from _expression_errors(validation.get("expression"), path.child("expression"), BOOL, scope, missing)
    expression, place = validation.get("messageExpression"), path.child("messageExpression")
    if expression and not expression.strip():
        yield invalid(place, expression, "must be non-empty if specified")
    elif expression:
        yield from _expression_errors(expression, place, TEXT, scope)
    message = validation.get("message")
    if message and not message.strip():
        yield invalid(path.child("message"), message, "message must be non-empty if specified")
    elif message and any(mark in message.strip() for mark in "\r\n"):
        yield invalid(path.child("message"), message, "message must not contain line breaks")
    if validation.get("reason") is not None and validation["reason"] not in REASONS:
        yield not_supported(path.child("reason"), validation["reason"], REASONS)


def _annotation_errors(policy: str, annotations: list[Object], scope: Scope) -> Iterator[FieldError]:
    path = SPEC.child("auditAnnotations")
    if len(annotations) > MAX_ANNOTATIONS:
        yield invalid(path, annotations, f"must not have more than {MAX_ANNOTATIONS} auditAnnotations")
    keys: set[str] = set()
    for position, annotation in enumerate(annotations):
        place, key = path.index(position), annotation.get("key") or ""
        yield from (invalid(place.child("key"), f"{policy}/{key}", text) for text in label_key(f"{policy}/{key}"))
        if key in keys:
            yield duplicate(place.child("key"), key)
        keys.add(key)
        text, where = annotation.get("valueExpression") or "", place.child("valueExpression")
        if len(text.strip().encode()) > MAX_ANNOTATION_BYTES:
            yield required(where, f"must not exceed {MAX_ANNOTATION_BYTES} bytes in length")
        else:
            yield from _expression_errors(text, where, TEXT_OR_NULL, scope, "valueExpression is not specified")


def _check_mutating(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, scope = list(_policy_errors(spec)), _scope(spec)
    errors.extend(_operation_errors(spec.get("matchConstraints"), SPEC.child("matchConstraints")))
    if not spec.get("mutations"):
        errors.append(required(SPEC.child("mutations"), "mutations must contain at least one item"))
    for position, mutation in enumerate(spec.get("mutations") or ()):
        errors.extend(_mutation_errors(mutation, SPEC.child("mutations").index(position), scope))
    again = spec.get("reinvocationPolicy")
    if not again:
        errors.append(required(SPEC.child("reinvocationPolicy")))
    elif again not in ("IfNeeded", "Never"):
        errors.append(not_supported(SPEC.child("reinvocationPolicy"), again, ("IfNeeded", "Never")))
    return errors


def _operation_errors(resources: Object | None, path: Path) -> Iterator[FieldError]:
    for rule in (resources or {}).get("resourceRules") or ():
        for operation in rule.get("operations") or ():
            if operation not in MUTATED:
                yield not_supported(path.child("resourceRules", "operations"), operation, MUTATED)


def _mutation_errors(mutation: Object, path: Path, scope: Scope) -> Iterator[FieldError]:
    kind = mutation.get("patchType")
    if not kind:
        yield required(path.child("patchType"))
        return
    if kind not in PATCHES:
        yield not_supported(path.child("patchType"), kind, PATCHES)
        return
    for name, (field, returns) in PATCHES.items():
        given, place = mutation.get(field), path.child(field)
        if name != kind and given is not None:
            yield invalid(place, f"{{{field}}}", f"must not be specified when patchType is {kind}")
        elif name == kind and given is None:
            yield required(place, f"must be specified when patchType is {kind}")
        elif given is not None:
            yield from _expression_errors(given.get("expression"), place.child("expression"), returns, scope)


def _check_binding(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    policy, errors = spec.get("policyName") or "", []
    if not policy:
        errors.append(required(SPEC.child("policyName")))
    else:
        errors += [invalid(SPEC.child("policyName"), policy, text) for text in dns_subdomain(policy)]
    if spec.get("paramRef") is not None:
        errors.extend(_reference_errors(spec["paramRef"], SPEC.child("paramRef")))
    if spec.get("matchResources") is not None:
        errors.extend(_resources_errors(spec["matchResources"], SPEC.child("matchResources")))
    return errors


def _reference_errors(reference: Object, path: Path) -> Iterator[FieldError]:
    name, selector = reference.get("name"), reference.get("selector")
    if name and selector is not None:
        yield forbidden(path.child("name"), "name and selector are mutually exclusive")
        yield forbidden(path.child("selector"), "name and selector are mutually exclusive")
    elif name:
        yield from (invalid(path.child("name"), name, text) for text in path_segment(name))
    elif selector is not None:
        yield from validate_label_selector(selector, path.child("selector"))
    else:
        yield required(path, "one of name or selector must be specified")
    action = reference.get("parameterNotFoundAction")
    if not action:
        yield required(path.child("parameterNotFoundAction"))
    elif action not in ("Allow", "Deny"):
        yield not_supported(path.child("parameterNotFoundAction"), action, ("Allow", "Deny"))


def _check_validating_binding(obj: Object) -> list[FieldError]:
    errors = _check_binding(obj)
    actions, path = (obj.get("spec") or {}).get("validationActions") or [], SPEC.child("validationActions")
    for position, action in enumerate(actions):
        if action not in ACTIONS:
            errors.append(not_supported(path.index(position), action, ACTIONS))
        if action in actions[:position]:
            errors.append(duplicate(path.index(position), action))
    if {"Deny", "Warn"} <= set(actions):
        why = "repeating the same validation failure information in the API response and headers serves no purpose"
        errors.append(invalid(path, actions, f"must not contain both Deny and Warn ({why})"))
    if not actions:
        errors.append(required(path, "at least one validation action is required"))
    return errors


def _check_mutating_binding(obj: Object) -> list[FieldError]:
    resources = (obj.get("spec") or {}).get("matchResources")
    return [*_check_binding(obj), *_operation_errors(resources, SPEC.child("matchResources"))]


def _policy_row(key: str) -> Callable[[Object, float], list[Any]]:
    def row(obj: Object, now: float) -> list[Any]:
        spec = obj.get("spec") or {}
        kind = spec.get("paramKind")
        text = f"{kind.get('apiVersion')}/{kind.get('kind')}" if kind else UNSET
        return [name_of(obj), len(spec.get(key) or ()), text, age_of(obj, now)]

    return row


def _binding_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    reference = spec.get("paramRef") or {}
    text = UNSET
    if reference.get("name"):
        text = f"{reference.get('namespace') or '*'}/{reference['name']}"
    return [name_of(obj), spec.get("policyName") or "", text, age_of(obj, now)]


def _policy_rules(
    kind: str, key: str, column: str, check: Callable[[Object], list[FieldError]], *, has_status: bool
) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=False,
        has_status=has_status,
        counts=spec_changed,
        unconditional_update=False,
        default=_default_policy,
        check=check,
        check_status=check_conditions,
        columns=columns("Name", column, "ParamKind", "Age"),
        row=_policy_row(key),
    )


def _binding_rules(kind: str, check: Callable[[Object], list[FieldError]]) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=False,
        counts=spec_changed,
        unconditional_update=False,
        default=_default_binding,
        check=check,
        columns=columns("Name", "PolicyName", "ParamRef", "Age"),
        row=_binding_row,
    )


RULES = (
    _policy_rules("ValidatingAdmissionPolicy", "validations", "Validations:int", _check_validating, has_status=True),
    _policy_rules("MutatingAdmissionPolicy", "mutations", "Mutations:int", _check_mutating, has_status=False),
    _binding_rules("ValidatingAdmissionPolicyBinding", _check_validating_binding),
    _binding_rules("MutatingAdmissionPolicyBinding", _check_mutating_binding),
)
