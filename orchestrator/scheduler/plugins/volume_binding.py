"""Nodes where the pod's bound volumes can be used, and where free or new volumes can serve its unbound claims."""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.constraints.node_selector import format_node_terms
from orchestrator.scheduler.framework import MAX_SCORE, Block, Filter, Nodes, Score
from orchestrator.scheduler.plugins.node_affinity import match_any_term, match_names
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot
from orchestrator.scheduler.volumes.info import ClaimInfo, StorageClassInfo, VolumeInfo
from orchestrator.scheduler.volumes.state import PodClaims, VolumePlan, match_volumes

REASON_NODE = "node(s) didn't match PersistentVolume's node affinity"
REASON_UNBOUND = "node(s) didn't find available persistent volumes to bind"
REASON_FULL = "node(s) did not have enough free storage"
REASON_LOST = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
NO_STORAGE = -1
"""The size on a node that has no volume for a claim, or no reported capacity."""
MAX_SIZE = 2**63 - 1


class VolumeBinding(Filter):
    """Accepts the nodes on which all of the pod's claims have or can get a usable volume.

    It has no ``FilterSession``, so pods are placed one at a time: each must see the volumes that the last one took.
    """

    name = "VolumeBinding"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims)

    def refuses(self, shape: Shape, snapshot: Snapshot) -> str:
        claims = snapshot.volumes.pod_claims(shape)
        return claims if isinstance(claims, str) else ""

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        claims = nodes.snapshot.volumes.pod_claims(shape)
        assert isinstance(claims, PodClaims), "a pod whose claims are not ready is rejected before nodes are filtered"
        unreachable, lost = _check_bound_claims(claims.bound, nodes)
        bindable = _find_bindable_nodes(claims.delayed, nodes, _find_provisionable_nodes)
        blocks = [
            Block(unreachable, REASON_NODE, False),
            Block(~bindable, REASON_UNBOUND, False),
            Block(lost, REASON_LOST, False),
        ]
        if claims.delayed and nodes.snapshot.volumes.reporting:
            blocks.append(
                Block(
                    bindable & ~_find_bindable_nodes(claims.delayed, nodes, _find_nodes_with_capacity),
                    REASON_FULL,
                    False,
                )
            )
        return blocks

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        claims = nodes.snapshot.volumes.pod_claims(shape)
        assert isinstance(claims, PodClaims), "a pod whose claims are not ready is rejected before nodes are filtered"
        if reason in (REASON_NODE, REASON_LOST):
            reasons = [_explain_bound_claim(claim, nodes) for claim in claims.bound]
        else:
            reasons = [_explain_delayed_claim(claim, nodes) for claim in claims.delayed]
        return list(filter(None, reasons)) or super().explain(shape, nodes, reason)


class StorageCapacityScore(Score):
    """Prefers the nodes on which the unbound claims of the pod use the smallest share of their storage."""

    name = "VolumeBinding"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        claims = snapshot.volumes.pod_claims(shape) if shape.claims else ""
        return not isinstance(claims, str) and bool(claims.delayed)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        volumes = nodes.snapshot.volumes
        claims = volumes.pod_claims(shape)
        assert isinstance(claims, PodClaims), "a pod whose claims are not ready is rejected before nodes are scored"
        undecided, _ = _split_by_selected_node(claims.delayed)
        sizes = _match_volume_sizes(undecided, nodes)
        has_volume = (sizes != NO_STORAGE).any(axis=0)  # Free volumes take precedence over new volumes.
        total, class_count = np.zeros(len(nodes)), np.zeros(len(nodes))
        for storage_class in {claim.storage_class for claim in undecided}:
            requested = np.zeros(len(nodes))
            capacity = np.where(has_volume, 0.0, _find_reported_capacity(storage_class, nodes))
            for claim, size in zip(undecided, sizes, strict=True):
                if claim.storage_class == storage_class:
                    requested += float(claim.size) * ((size != NO_STORAGE) | ~has_volume)
                    capacity += np.maximum(size, 0)
            total += (capacity > 0) * np.maximum(0, MAX_SCORE - requested * MAX_SCORE // np.maximum(capacity, 1))
            class_count += capacity > 0
        scores: Ints = (total / np.maximum(class_count, 1) + 0.5).astype(np.int64)
        return scores


def _find_reported_capacity(class_name: str, nodes: Nodes) -> Ints:
    """For each node, the most free storage that the driver of the class reports."""
    snapshot, volumes = nodes.snapshot, nodes.snapshot.volumes
    if class_name not in volumes.classes or volumes.classes[class_name].provisioner not in volumes.reporting:
        return np.full(len(nodes), NO_STORAGE, np.int64)

    def find_largest_sizes(columns: list[int]) -> Iterator[int]:
        for column in columns:
            node = snapshot.facts[column]
            reports = list(volumes.reported_storage.iter_reachable(class_name, 0, node)) if node else []
            yield min(reports[-1][0], MAX_SIZE) if reports else NO_STORAGE

    return snapshot.node_results.compute_results(("capacity", class_name), np.int64, nodes.columns, find_largest_sizes)


def plan_volumes(shape: Shape, snapshot: Snapshot, column: int) -> VolumePlan:
    """The claims and volumes to write so that the pod can run on this node, which has passed all filters."""
    claims = snapshot.volumes.pod_claims(shape)
    if isinstance(claims, str) or not claims.delayed:
        return VolumePlan()
    node = snapshot.facts[column]
    assert node is not None
    undecided, decided = _split_by_selected_node(claims.delayed)
    matched, unmatched = match_volumes(undecided, snapshot.volumes, node)
    return VolumePlan(tuple(matched), (*decided, *unmatched))


def _split_by_selected_node(claims: Sequence[ClaimInfo]) -> tuple[list[ClaimInfo], list[ClaimInfo]]:
    """Splits the claims into those without a selected node and those with one."""
    return [c for c in claims if not c.selected_node], [c for c in claims if c.selected_node]


def _check_bound_claims(claims: Sequence[ClaimInfo], nodes: Nodes) -> tuple[Mask, Mask]:
    """Checks bound claims, up to the first whose volume no longer exists.

    Returns two masks: the nodes that cannot use some volume, and the nodes that are rejected for a missing volume.
    """
    unreachable = nodes.none()
    for claim in claims:
        volume = nodes.snapshot.volumes.volumes.get(claim.volume)
        if volume is None:
            return unreachable, ~unreachable
        unreachable |= ~_nodes_reaching_volume(volume, nodes)
        if volume.follows_first_pod and (users := nodes.snapshot.volumes.users.get(claim.key)):
            unreachable |= nodes.cut(np.arange(nodes.snapshot.size) != next(iter(users.values())))
    return unreachable, nodes.none()


def _nodes_reaching_volume(volume: VolumeInfo, nodes: Nodes) -> Mask:
    return nodes.every() if volume.terms is None else match_any_term(volume.terms, nodes)


def _match_volume_sizes(claims: Sequence[ClaimInfo], nodes: Nodes) -> Ints:
    """The size of the existing volume that a claim would get on each node, in one row for each claim."""
    snapshot, volumes = nodes.snapshot, nodes.snapshot.volumes
    if not any(volumes.free_volumes.has_class(c.storage_class) or volumes.find_reserved_volume(c) for c in claims):
        return np.full((len(claims), len(nodes)), NO_STORAGE, np.int64)

    def match_on_nodes(columns: list[int]) -> Iterator[list[int]]:
        for column in columns:
            node = snapshot.facts[column]
            sizes = [NO_STORAGE] * len(claims)
            unmatched: list[ClaimInfo | None] = list(claims)  # A pod can name one claim twice.
            for volume, claim in match_volumes(claims, volumes, node)[0] if node else ():
                row = unmatched.index(claim)
                sizes[row], unmatched[row] = min(volume.size, MAX_SIZE), None
            yield sizes

    key = ("volume sizes", *(volumes.describe_claim(claim.key) for claim in claims))
    return snapshot.node_results.compute_results(key, (np.int64, (len(claims),)), nodes.columns, match_on_nodes).T


def _find_bindable_nodes(
    claims: Sequence[ClaimInfo], nodes: Nodes, provisionable: Callable[[ClaimInfo, Nodes], Mask]
) -> Mask:
    """The nodes on which every claim can get a free or a new volume.

    ``provisionable`` returns the nodes for which a claim's volume can be provisioned.
    """
    undecided, decided = _split_by_selected_node(claims)
    allowed = nodes.every()
    for claim in decided:
        allowed &= match_names([claim.selected_node], nodes)
        allowed &= provisionable(claim, nodes)
    for claim, sizes in zip(undecided, _match_volume_sizes(undecided, nodes), strict=True):
        allowed &= (sizes != NO_STORAGE) | provisionable(claim, nodes)
    return allowed


def _find_provisionable_nodes(claim: ClaimInfo, nodes: Nodes) -> Mask:
    storage_class = nodes.snapshot.volumes.classes.get(claim.storage_class)
    if storage_class is None or not storage_class.can_provision:
        return nodes.none()
    return _match_allowed_topologies(storage_class, nodes)


def _find_nodes_with_capacity(claim: ClaimInfo, nodes: Nodes) -> Mask:
    """Like ``_find_provisionable_nodes``, but where the driver reports its free storage, a volume must fit into it."""
    volumes = nodes.snapshot.volumes
    storage_class = volumes.classes.get(claim.storage_class)
    if storage_class is None or storage_class.provisioner not in volumes.reporting or claim.selected_node:
        return _find_provisionable_nodes(claim, nodes)
    room = _find_reported_capacity(claim.storage_class, nodes) >= min(claim.size, MAX_SIZE)
    return room & _find_provisionable_nodes(claim, nodes)


def _match_allowed_topologies(storage_class: StorageClassInfo, nodes: Nodes) -> Mask:
    """The nodes in the allowed topologies of the class; all nodes if it names none."""
    if not storage_class.topologies:
        return nodes.every()
    allowed = nodes.none()
    for topology in storage_class.topologies:
        matching = nodes.every()
        for key, values in topology:
            labels = nodes.snapshot.label(key)
            ids = [labels.values[value] for value in values if value in labels.values]
            matching &= np.isin(nodes.cut(labels.ids), ids)
        allowed |= matching
    return allowed


def _explain_bound_claim(claim: ClaimInfo, nodes: Nodes) -> Reason | None:
    volume, title = nodes.snapshot.volumes.volumes.get(claim.volume), f"persistentvolumeclaim/{claim.name}"
    if volume is None:
        text = f"its volume {claim.volume} does not exist"
        return Reason(text, "spec.volumeName", title, "Restore the volume, or create a new claim.")
    if _nodes_reaching_volume(volume, nodes).all():
        return None
    text = f"its volume can be used only on nodes with {format_node_terms(volume.terms or ())}"
    remedy = f"Add a node that fits, or replace {title}."
    return Reason(text, "spec.nodeAffinity", f"persistentvolume/{volume.name}", remedy)


def _explain_delayed_claim(claim: ClaimInfo, nodes: Nodes) -> Reason | None:
    if _find_bindable_nodes([claim], nodes, _find_nodes_with_capacity).all():
        return None
    volumes, title = nodes.snapshot.volumes, f"persistentvolumeclaim/{claim.name}"
    owner, remedy = f"storageclass/{claim.storage_class}", "Add a node or a volume that fits."
    if claim.selected_node and set(nodes.names()) != {claim.selected_node}:
        return Reason(f"{title} is provisioned for {claim.selected_node}", "metadata.annotations", title, remedy)
    if _find_provisionable_nodes(claim, nodes).all():
        text = f"no CSIStorageCapacity of {owner} has room for {title}"
        return Reason(text, "spec.resources.requests.storage", title, "Free storage, or ask for less in a new claim.")
    if volumes.classes[claim.storage_class].can_provision:
        return Reason(f"{title} cannot be provisioned there", "allowedTopologies", owner, remedy)
    if candidates := format_names((f"persistentvolume/{volume.name}" for volume in volumes.iter_candidates(claim)), ""):
        return Reason(f"the volumes that fit {title} are on other nodes", "spec.nodeAffinity", candidates, remedy)
    return Reason(f"no free volume fits {title}", remedy="Create a volume that fits.", awaited=title)
