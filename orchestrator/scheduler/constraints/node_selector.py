"""A pod's node affinity, and the keys under which an index finds the nodes that its terms can match."""

from collections.abc import Iterable, Mapping

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NodeTerm, get_required_node_terms, parse_node_term
from orchestrator.scheduler.constraints.terms import HOSTNAME

NodeAnchor = tuple[str | None, str] | None
"""A key under which an index finds nodes: a label, ``(None, name)`` for one node, or None for every node."""


class PreferredNodeTerm(msgspec.Struct, frozen=True, array_like=True):
    weight: int
    term: NodeTerm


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
    terms = get_required_node_terms(spec)
    return None if terms is None else tuple(map(parse_node_term, terms))


def read_preferred_terms(spec: Object) -> tuple[PreferredNodeTerm, ...]:
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    preferred = affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
    return tuple(PreferredNodeTerm(item["weight"], parse_node_term(item.get("preference") or {})) for item in preferred)


def format_node_terms(terms: Iterable[NodeTerm]) -> str:
    """The terms as text, such as ``zone In a,b and disk Exists or gpu Exists``."""
    return " or ".join(
        " and ".join(
            f"{rule.key} {rule.operator} {','.join(rule.values)}".rstrip() for rule in (*term.labels, *term.fields)
        )
        for term in terms
    )
