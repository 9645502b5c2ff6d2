"""Node selector terms, as in required node affinity and in the affinity of PersistentVolumes. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from orchestrator.apimachinery.encoded import Object

NAME_FIELD = "metadata.name"
_INTEGER = re.compile(r"[+-]?[0-9]{1,63}")


def get_required_node_terms(spec: Object) -> Sequence[Object] | None:
    """The terms of required node affinity, one of which must match; None without such affinity."""
    affinity = ((spec.get("affinity") or {}).get("nodeAffinity")) or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    return None if required is None else required.get("nodeSelectorTerms") or ()


def matches_terms(terms: Sequence[Object] | None, name: str, labels: Mapping[str, str]) -> bool:
    """Whether the node with this name and these labels matches. A term matches if all its expressions do; an empty
    term matches no node."""
    return terms is None or any(_matches_term(term, name, labels) for term in terms)


def _matches_term(term: Object, name: str, labels: Mapping[str, str]) -> bool:
    expressions, fields = term.get("matchExpressions") or (), term.get("matchFields") or ()
    if not (expressions or fields):
        return False
    return all(_matches_requirement(requirement, labels) for requirement in expressions) and all(
        _matches_requirement(requirement, {NAME_FIELD: name}) for requirement in fields
    )


def _matches_requirement(requirement: Object, values: Mapping[str, str]) -> bool:
    key, required_values = requirement["key"], requirement.get("values") or ()
    actual = values.get(key)
    match requirement["operator"]:
        case "In":
            return actual is not None and actual in required_values
        case "NotIn":
            return actual is None or actual not in required_values
        case "Exists":
            return actual is not None
        case "DoesNotExist":
            return actual is None
        case "Gt" | "Lt" as operator:
            return compare_integers(actual, required_values, greater=operator == "Gt")
    return False


def compare_integers(actual: str | None, required_values: Sequence[str], *, greater: bool) -> bool:
    """Evaluate ``Gt`` or ``Lt``. Only decimal 64-bit integers match, so a label such as ``22_04`` is not a number."""
    if actual is None or len(required_values) != 1 or not all(map(_INTEGER.fullmatch, (actual, *required_values))):
        return False
    number, bound = int(actual), int(required_values[0])
    if min(number, bound) < -(2**63) or max(number, bound) >= 2**63:
        return False
    return number > bound if greater else number < bound
