"""Which setting of a ``DoNotSchedule`` topology spread constraint rejects a node."""

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.constraints.taints import has_untolerated_taint
from orchestrator.scheduler.framework import Nodes
from orchestrator.scheduler.plugins.node_affinity import matching_nodes
from orchestrator.scheduler.plugins.spread_constraints import HardConstraint
from orchestrator.scheduler.shape import Shape

FIELD = "spec.topologySpreadConstraints"


def explain_missing_label(constraint: HardConstraint, nodes: Nodes) -> Reason:
    holders = "they lack" if constraint.domains.any() else "no node has"
    text = f"{FIELD} spreads by the label {constraint.spread.topology}, which {holders}"
    return Reason(text, "topologyKey", remedy="Correct the topologyKey, or label the nodes.")


def explain_skew(constraint: HardConstraint, shape: Shape, nodes: Nodes) -> Reason:
    """Name the setting that keeps the lowest count of pods low, because the skew is measured from that count."""
    spread, snapshot, domain_count = constraint.spread, nodes.snapshot, len(constraint.eligible_domains)
    rule = f"{FIELD} allows no more pods with maxSkew {spread.max_skew}"
    if domain_count < spread.min_domains:
        text = f"{rule}, because {spread.topology} has {domain_count} domains and minDomains is {spread.min_domains}"
        return Reason(text, "minDomains", remedy="Lower minDomains, or add nodes in other domains.")
    fewest = int(constraint.totals[constraint.eligible_domains].min())
    columns = np.flatnonzero(constraint.eligible & (constraint.totals[constraint.domains] == fewest))
    emptiest = Nodes(snapshot, shape, columns)
    names = format_names(f"node/{name}" for name in emptiest.names())
    text = f"{rule}, because the domain of {names} counts with {fewest} pods"
    taint_sets = [node.taints for column in columns.tolist() if (node := snapshot.facts[column]) is not None]
    if not spread.honor_taints and any(has_untolerated_taint(taints, shape.tolerations) for taints in taint_sets):
        text += " although the pod does not tolerate a taint there (nodeTaintsPolicy is Ignore)"
        return Reason(text, "nodeTaintsPolicy", remedy="Set nodeTaintsPolicy to Honor.")
    if not spread.honor_affinity and not matching_nodes(shape, emptiest).all():
        text += " although the pod selects other nodes (nodeAffinityPolicy is Ignore)"
        return Reason(text, "nodeAffinityPolicy", remedy="Set nodeAffinityPolicy to Honor.")
    return Reason(text, "maxSkew", remedy="Make room in that domain, or raise maxSkew.")
