"""Node selector terms, as in required node affinity and in the affinity of PersistentVolumes. Pure."""

import re
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object

NAME_FIELD = "metadata.name"
_INTEGER = re.compile(r"[+-]?[0-9]{1,63}")


class NodeRequirement(msgspec.Struct, frozen=True, array_like=True):
    key: str
    operator: str
    values: tuple[str, ...]

    def matches(self, value: str | None) -> bool:
        """Whether a node whose label or field has this value (None: no such label) meets the requirement."""
        match self.operator:
            case "In":
                return value is not None and value in self.values
            case "NotIn":
                return value is None or value not in self.values
            case "Exists":
                return value is not None
            case "DoesNotExist":
                return value is None
            case "Gt" | "Lt":
                return _compare_integers(value, self.values, greater=self.operator == "Gt")
        return False


class NodeTerm(msgspec.Struct, frozen=True, array_like=True):
    """A term without requirements matches no node."""

    labels: tuple[NodeRequirement, ...]
    fields: tuple[NodeRequirement, ...]

    @property
    def empty(self) -> bool:
        return not self.labels and not self.fields

    def names(self) -> frozenset[str] | None:
        """The only node names that this term can match; None if it does not restrict names."""
        allowed: frozenset[str] | None = None
        for requirement in self.fields:
            if requirement.key == NAME_FIELD and requirement.operator == "In":
                listed = frozenset(requirement.values)
                allowed = listed if allowed is None else allowed & listed
        return allowed


def parse_node_term(obj: Object) -> NodeTerm:
    return NodeTerm(
        tuple(_parse_requirements(obj.get("matchExpressions") or ())),
        tuple(_parse_requirements(obj.get("matchFields") or ())),
    )


def _parse_requirements(objects: Iterable[Object]) -> Iterable[NodeRequirement]:
    for obj in objects:
        yield NodeRequirement(obj["key"], obj["operator"], tuple(obj.get("values") or ()))


def matches_node(
    selector: Mapping[str, str], terms: Iterable[NodeTerm] | None, name: str, labels: Mapping[str, str]
) -> bool:
    """Whether a node matches a ``nodeSelector`` and one of the required affinity terms (None: there are none)."""
    if any(labels.get(key) != value for key, value in selector.items()):
        return False
    return terms is None or any(_matches_term(term, name, labels) for term in terms)


def _matches_term(term: NodeTerm, name: str, labels: Mapping[str, str]) -> bool:
    if term.empty or any(requirement.key != NAME_FIELD for requirement in term.fields):
        return False
    return all(requirement.matches(labels.get(requirement.key)) for requirement in term.labels) and all(
        requirement.matches(name) for requirement in term.fields
    )


def get_required_node_terms(spec: Object) -> Sequence[Object] | None:
    """The terms of required node affinity, one of which must match; None without such affinity."""
    affinity = ((spec.get("affinity") or {}).get("nodeAffinity")) or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    return None if required is None else required.get("nodeSelectorTerms") or ()


def matches_terms(terms: Sequence[Object] | None, name: str, labels: Mapping[str, str]) -> bool:
    """Like ``matches_node``, for terms in their JSON form."""
    return terms is None or matches_node({}, map(parse_node_term, terms), name, labels)


def _compare_integers(actual: str | None, required_values: Sequence[str], *, greater: bool) -> bool:
    """Evaluate ``Gt`` or ``Lt``. Only decimal 64-bit integers match, so a label such as ``22_04`` is not a number."""
    if actual is None or len(required_values) != 1 or not all(map(_INTEGER.fullmatch, (actual, *required_values))):
        return False
    number, bound = int(actual), int(required_values[0])
    if min(number, bound) < -(2**63) or max(number, bound) >= 2**63:
        return False
    return number > bound if greater else number < bound
