"""Validation of the fields of a pod that decide where it can run: affinity, tolerations, topology spread."""

from collections import Counter
from collections.abc import Iterator

from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format, validate_formats
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key, check_label_value
from orchestrator.apimachinery.selectors import validate_label_selector

EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_NODE_OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
_INCLUSION = ("Honor", "Ignore")
_UNSATISFIABLE = ("DoNotSchedule", "ScheduleAnyway")


def validate_tolerations(tolerations: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, toleration in enumerate(tolerations):
        _validate_toleration(toleration, path.index(position), errors)
    return errors


def _validate_toleration(toleration: Object, path: Path, errors: list[FieldError]) -> None:
    key, operator = toleration.get("key") or "", toleration.get("operator") or ""
    value, effect = toleration.get("value") or "", toleration.get("effect") or ""
    if key and (texts := check_label_key(key)):
        errors.extend(invalid(path.child("key"), key, text) for text in texts)
    if not key and operator != "Exists":
        text = 'operator must be Exists when `key` is empty, which means "match all values and all keys"'
        errors.append(invalid(path.child("operator"), operator, text))
    if toleration.get("tolerationSeconds") is not None and effect != "NoExecute":
        text = "effect must be 'NoExecute' when `tolerationSeconds` is set"
        errors.append(invalid(path.child("effect"), effect, text))
    if operator in ("", "Equal"):
        if texts := check_label_value(value):
            errors.extend(invalid(path.child("operator"), value, text) for text in texts)
    elif operator == "Exists":
        if value:
            text = "value must be empty when `operator` is 'Exists'"
            errors.append(invalid(path.child("operator"), value, text))
    else:
        errors.append(not_supported(path.child("operator"), operator, ("Equal", "Exists")))
    if effect and effect not in EFFECTS:
        errors.append(not_supported(path.child("effect"), effect, EFFECTS))


def validate_affinity(affinity: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    node = affinity.get("nodeAffinity")
    if node:
        _validate_node_affinity(node, path.child("nodeAffinity"), errors)
    for key in ("podAffinity", "podAntiAffinity"):
        if affinity.get(key):
            _validate_pod_affinity(affinity[key], path.child(key), errors)
    return errors


def _validate_node_affinity(affinity: Object, path: Path, errors: list[FieldError]) -> None:
    required_selector = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    if required_selector is not None:
        place = path.child("requiredDuringSchedulingIgnoredDuringExecution")
        errors.extend(validate_node_selector(required_selector, place))
    place = path.child("preferredDuringSchedulingIgnoredDuringExecution")
    for position, term in enumerate(affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ()):
        _validate_weight(term, place.index(position), errors)
        _validate_node_term(term.get("preference") or {}, place.index(position).child("preference"), errors)


def validate_node_selector(selector: Object, path: Path) -> list[FieldError]:
    terms = selector.get("nodeSelectorTerms") or []
    place = path.child("nodeSelectorTerms")
    if not terms:
        return [required(place, "must have at least one node selector term")]
    errors: list[FieldError] = []
    for position, term in enumerate(terms):
        _validate_node_term(term, place.index(position), errors)
        _validate_node_values(term, place.index(position), errors)
    return errors


def _validate_node_values(term: Object, path: Path, errors: list[FieldError]) -> None:
    """Only a required term must have label values; a preferred one may have any text."""
    for position, requirement in enumerate(term.get("matchExpressions") or ()):
        for number, value in enumerate(requirement.get("values") or ()):
            if texts := check_label_value(value):
                place = path.child("matchExpressions").index(position).child("values").index(number)
                errors.extend(invalid(place, value, text) for text in texts)


def _validate_node_term(term: Object, path: Path, errors: list[FieldError]) -> None:
    for position, requirement in enumerate(term.get("matchExpressions") or ()):
        _validate_node_requirement(requirement, path.child("matchExpressions").index(position), errors)
    for position, requirement in enumerate(term.get("matchFields") or ()):
        place = path.child("matchFields").index(position)
        if requirement.get("operator") not in ("In", "NotIn"):
            text = "not a valid selector operator"
            errors.append(invalid(place.child("operator"), requirement.get("operator") or "", text))
        elif len(requirement.get("values") or ()) != 1:
            text = "must be only one value when `operator` is 'In' or 'NotIn' for node field selector"
            errors.append(required(place.child("values"), text))
        if requirement.get("key") != "metadata.name":
            errors.append(invalid(place.child("key"), requirement.get("key") or "", "not a valid field selector key"))
        else:
            errors.extend(
                ratchet(validate_formats(place.child("values"), requirement.get("values"), check_dns_subdomain))
            )


def _validate_node_requirement(requirement: Object, path: Path, errors: list[FieldError]) -> None:
    operator, values = requirement.get("operator") or "", requirement.get("values") or []
    place = path.child("values")
    if operator in ("In", "NotIn") and not values:
        errors.append(required(place, "must be specified when `operator` is 'In' or 'NotIn'"))
    elif operator in ("Exists", "DoesNotExist") and values:
        errors.append(forbidden(place, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'"))
    elif operator in ("Gt", "Lt") and len(values) != 1:
        errors.append(required(place, "must be specified single value when `operator` is 'Lt' or 'Gt'"))
    elif operator not in _NODE_OPERATORS:
        errors.append(invalid(path.child("operator"), operator, "not a valid selector operator"))
    key = requirement.get("key") or ""
    errors.extend(invalid(path.child("key"), key, text) for text in check_label_key(key))


def _validate_weight(term: Object, path: Path, errors: list[FieldError]) -> None:
    weight = term.get("weight") or 0
    if not 1 <= weight <= 100:
        errors.append(invalid(path.child("weight"), weight, "must be in the range 1-100"))


def _validate_pod_affinity(affinity: Object, path: Path, errors: list[FieldError]) -> None:
    place = path.child("requiredDuringSchedulingIgnoredDuringExecution")
    for position, term in enumerate(affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ()):
        _validate_pod_term(term, place.index(position), errors)
    place = path.child("preferredDuringSchedulingIgnoredDuringExecution")
    for position, term in enumerate(affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ()):
        _validate_weight(term, place.index(position), errors)
        _validate_pod_term(term.get("podAffinityTerm") or {}, place.index(position).child("podAffinityTerm"), errors)


def _validate_pod_term(term: Object, path: Path, errors: list[FieldError]) -> None:
    errors.extend(validate_label_selector(term.get("labelSelector"), path.child("labelSelector")))
    errors.extend(validate_label_selector(term.get("namespaceSelector"), path.child("namespaceSelector")))
    for name in term.get("namespaces") or ():
        errors.extend(ratchet(validate_format(path.child("namespace"), name, check_dns_label)))
    errors.extend(ratchet(_validate_label_keys(term, path)))
    key = term.get("topologyKey")
    if not key:
        errors.append(required(path.child("topologyKey"), "can not be empty"))
    else:
        errors.extend(invalid(path.child("topologyKey"), key, text) for text in check_label_key(key))


def _validate_label_keys(term: Object, path: Path) -> Iterator[FieldError]:
    selector = term.get("labelSelector")
    for name in ("matchLabelKeys", "mismatchLabelKeys"):
        if term.get(name) and selector is None:
            yield forbidden(path.child(name), "must not be specified when labelSelector is not set")
        elif term.get(name):
            yield from validate_formats(path.child(name), term[name], check_label_key)
    if not term.get("matchLabelKeys"):
        return
    # The selector of a pod has each key once, because `merge_label_keys` runs before validation.
    uses = Counter(list((selector or {}).get("matchLabels") or ()))
    uses.update(requirement.get("key") for requirement in (selector or {}).get("matchExpressions") or ())
    mismatch_keys = set(term.get("mismatchLabelKeys") or ())
    for key, position in {key: position for position, key in enumerate(term["matchLabelKeys"])}.items():
        if uses[key] > 1:
            yield invalid(path.index(position), key, "exists in both matchLabelKeys and labelSelector")
        if key in mismatch_keys:
            yield invalid(
                path.child("matchLabelKeys").index(position), key, "exists in both matchLabelKeys and mismatchLabelKeys"
            )


def validate_topology_spread(constraints: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    last_positions = {
        (constraint.get("topologyKey"), constraint.get("whenUnsatisfiable")): position
        for position, constraint in enumerate(constraints)
    }
    for position, constraint in enumerate(constraints):
        place = path.index(position)
        skew, key, action = (
            constraint.get("maxSkew") or 0,
            constraint.get("topologyKey"),
            constraint.get("whenUnsatisfiable"),
        )
        if skew <= 0:
            errors.append(invalid(place.child("maxSkew"), skew, "must be greater than 0"))
        if not key:
            errors.append(required(place.child("topologyKey"), "can not be empty"))
        if action not in _UNSATISFIABLE:
            errors.append(not_supported(place.child("whenUnsatisfiable"), action or "", _UNSATISFIABLE))
        if position < last_positions[key, action]:
            pair = f"{{{key}, {action}}}"
            errors.append(duplicate(place.child("{topologyKey, whenUnsatisfiable}"), pair))
        errors.extend(_validate_min_domains(constraint, place))
        errors.extend(_validate_inclusion_fields(constraint, place))
        errors.extend(validate_label_selector(constraint.get("labelSelector"), place.child("labelSelector")))
    return errors


def _validate_inclusion_fields(constraint: Object, path: Path) -> list[FieldError]:
    """Validates the fields that narrow which nodes and pods a spread constraint counts."""
    errors = [
        not_supported(path.child(key), constraint[key], _INCLUSION)
        for key in ("nodeAffinityPolicy", "nodeTaintsPolicy")
        if constraint.get(key) not in (None, *_INCLUSION)
    ]
    if constraint.get("matchLabelKeys") and constraint.get("labelSelector") is None:
        errors.append(forbidden(path.child("matchLabelKeys"), "must not be specified when labelSelector is not set"))
    elif constraint.get("matchLabelKeys"):
        errors.extend(ratchet(_validate_label_keys(constraint, path)))
    return errors


def _validate_min_domains(constraint: Object, path: Path) -> list[FieldError]:
    domains = constraint.get("minDomains")
    if domains is None:
        return []
    errors: list[FieldError] = []
    if domains <= 0:
        errors.append(invalid(path.child("minDomains"), domains, "must be greater than 0"))
    action = constraint.get("whenUnsatisfiable")
    if action != "DoNotSchedule":
        text = f"can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {action}"
        errors.append(invalid(path.child("minDomains"), domains, text))
    return errors
