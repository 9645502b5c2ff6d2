"""Node selectors: one of the terms must match, and a term matches if all its requirements hold."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import compare_integers
from orchestrator.scheduler.constraints.terms import HOSTNAME

NAME_FIELD = "metadata.name"

NodeAnchor = tuple[str | None, str] | None
"""A key under which an index finds nodes: a label, ``(None, name)`` for one node, or None for every node."""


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
                return compare_integers(value, self.values, greater=self.operator == "Gt")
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


class PreferredNodeTerm(msgspec.Struct, frozen=True, array_like=True):
    weight: int
    term: NodeTerm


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


def list_node_anchors(name: str, labels: Mapping[str, str]) -> list[NodeAnchor]:
    return [None, (None, name), *labels.items()]


def list_term_anchors(terms: Iterable[NodeTerm] | None) -> list[NodeAnchor]:
    """Distinct anchors, of which every node that matches the terms has at least one."""
    if terms is None:
        return [None]
    anchors: list[NodeAnchor] = []
    for term in terms:
        if (names := term.names()) is not None:
            anchors += [(None, name) for name in sorted(names)]
        elif requirements := [requirement for requirement in term.labels if requirement.operator == "In"]:
            narrowest = max(requirements, key=lambda requirement: requirement.key == HOSTNAME)
            anchors += [(narrowest.key, value) for value in narrowest.values]
        else:
            return [None]
    return list(dict.fromkeys(anchors))


def read_required_terms(spec: Object) -> tuple[NodeTerm, ...] | None:
    """The terms of required node affinity; None if the pod has none."""
    required = _get_node_affinity(spec).get("requiredDuringSchedulingIgnoredDuringExecution")
    return (
        None if required is None else tuple(parse_node_term(term) for term in required.get("nodeSelectorTerms") or ())
    )


def read_preferred_terms(spec: Object) -> tuple[PreferredNodeTerm, ...]:
    preferred = _get_node_affinity(spec).get("preferredDuringSchedulingIgnoredDuringExecution") or ()
    return tuple(PreferredNodeTerm(item["weight"], parse_node_term(item.get("preference") or {})) for item in preferred)


def _get_node_affinity(spec: Object) -> Object:
    affinity: Object = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    return affinity


def format_node_terms(terms: Iterable[NodeTerm]) -> str:
    """The terms as text, such as ``zone In a,b and disk Exists or gpu Exists``."""
    return " or ".join(
        " and ".join(
            f"{rule.key} {rule.operator} {','.join(rule.values)}".rstrip() for rule in (*term.labels, *term.fields)
        )
        for term in terms
    )
