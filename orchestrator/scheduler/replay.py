"""Why a pod got its node: the scheduler's filters and scores, evaluated again on the objects of that moment.

So a decision records nothing, and costs nothing until somebody asks.
"""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field

import numpy as np

from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.client.view import Owner, Parts, View
from orchestrator.scheduler.configuration import SchedulerConfiguration, default_configuration
from orchestrator.scheduler.cycle import Run
from orchestrator.scheduler.framework import Nodes, Profile, Scope, normalized
from orchestrator.scheduler.node_facts import view_facts
from orchestrator.scheduler.pod_facts import pod_facts
from orchestrator.scheduler.profiles import profiles
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, Shape
from orchestrator.scheduler.shapes import Shapes
from orchestrator.scheduler.siblings import Siblings
from orchestrator.scheduler.snapshot import Ints, Mask, Placed, Snapshot
from orchestrator.scheduler.volume_facts import claim_facts, class_facts, volume_facts, volume_limits

RANKED = 3
"""The number of best nodes whose scores are shown beside those of the chosen node."""
WORKLOADS = {
    "ReplicaSet": "replicasets",
    "StatefulSet": "statefulsets",
    "ReplicationController": "replicationcontrollers",
}

Objects = Mapping[str, Sequence[Encoded]]
"""The cluster's objects by resource name, such as ``pods``."""


@dataclass(frozen=True, slots=True)
class Ranked:
    """A node with its total score. ``scores`` has the weighted score of each plugin that rates the ranked nodes
    differently."""

    node: str
    total: int
    scores: dict[str, int]


@dataclass(frozen=True, slots=True)
class Placement:
    node: str
    sentence: str
    refused: list[str] = field(default_factory=list)
    """How many nodes the filters refused, by reason."""
    ranked: list[Ranked] = field(default_factory=list)


def explain(configuration: SchedulerConfiguration | None, key: str, node: str, objects: Objects) -> Object:
    """The ``Placement`` of the pod ``key`` on ``node``. ``objects`` are those of the revision before its binding."""
    parts = Parts()
    views = {resource: [View(item, parts) for item in items] for resource, items in objects.items()}
    known = {each.scheduler: each for each in profiles(configuration or default_configuration())}
    pod = next(view for view in views["pods"] if view.key == key)
    facts = pod_facts(pod)
    profile = known.get(facts.scheduler or DEFAULT_SCHEDULER)
    if profile is None:
        return asdict(Placement(node, f"the scheduler {facts.scheduler} chose it, which is no part of Podium"))
    if pod.spec.get("resourceClaims"):
        return asdict(Placement(node, "it can reach the devices of the pod's claims (spec.resourceClaims)"))
    shapes = Shapes(_siblings(views), known)
    return asdict(_judge(_snapshot(views, shapes), shapes.of(facts), profile, node, nominated=facts.nominated == node))


def _siblings(views: Mapping[str, Sequence[View]]) -> Siblings:
    def selector_of(namespace: str, owner: Owner) -> Object | None:
        key = f"{namespace}/{owner.name}"
        found = next((view for view in views.get(WORKLOADS.get(owner.kind, ""), ()) if view.key == key), None)
        selector = None if found is None else found.spec.get("selector")
        return {"matchLabels": selector} if selector and owner.kind == "ReplicationController" else selector

    siblings = Siblings(selector_of)
    for view in views["services"]:
        siblings.set_service(view.key, view.spec.get("selector"))
    return siblings


def _snapshot(views: Mapping[str, Sequence[View]], shapes: Shapes) -> Snapshot:
    snapshot = Snapshot()
    volumes = snapshot.volumes
    for view in views["namespaces"]:
        snapshot.set_namespace(view.key, view.labels)
    for view in views["nodes"]:
        snapshot.set_node(view_facts(view))
    volumes.classes.update({view.key: class_facts(view.object) for view in views["storageclasses"]})
    volumes.limits.update({view.key: limits for view in views["csinodes"] if (limits := volume_limits(view.object))})
    for view in views["persistentvolumes"]:
        volumes.set_volume(view.key, volume_facts(view.object))
    for view in views["persistentvolumeclaims"]:
        volumes.set_claim(view.key, claim_facts(view.object))
    for pod in map(pod_facts, views["pods"]):
        if pod.node and not pod.finished:
            snapshot.place(
                Placed(pod.uid, pod.namespace, pod.name, pod.node, shapes.of(pod), terminating=pod.terminating)
            )
    return snapshot


def _judge(snapshot: Snapshot, shape: Shape, profile: Profile, node: str, *, nominated: bool) -> Placement:
    run = Run(snapshot, shape, profile, random.Random(0))
    refused = [f"{count} {reason}" for reason, count in sorted(run.diagnosis.reasons.items(), key=lambda one: -one[1])]
    chosen, fitting, nodes = snapshot.columns.get(node), int(run.feasible.sum()), run.diagnosis.nodes
    if chosen is None or not run.feasible[chosen]:
        return Placement(node, "the filters would have refused it: it was bound by hand, or had just changed", refused)
    if fitting == 1:
        return Placement(
            node, f"it was the only one of {nodes} nodes that fit" if nodes > 1 else "the only node", refused
        )
    scores = _scores(snapshot, shape, profile, run.feasible)
    totals = np.where(run.feasible, sum(scores.values(), np.zeros(snapshot.size, np.int64)), -1)
    best = [column for column in np.argsort(-totals, kind="stable")[:RANKED].tolist() if run.feasible[column]]
    shown = sorted({chosen, *best}, key=lambda column: (-totals[column], column != chosen, column))
    telling = [name for name, values in scores.items() if len({int(values[column]) for column in shown}) > 1]
    ranked = [
        Ranked(snapshot.names[column], int(totals[column]), {name: int(scores[name][column]) for name in telling})
        for column in shown
    ]
    equal = int((totals == totals[chosen]).sum())
    if nominated:
        verdict = "room was made for the pod there by preemption"
    elif totals[chosen] < totals.max():
        verdict = "others scored higher by these objects, but the scheduler also counts pods that are not bound yet"
    else:
        verdict = "it had the highest score" if equal == 1 else f"it was drawn from the {equal} with the highest score"
    return Placement(node, f"{fitting} of {nodes} nodes fit, and {verdict}", refused, ranked)


def _scores(snapshot: Snapshot, shape: Shape, profile: Profile, feasible: Mask) -> dict[str, Ints]:
    """The weighted scores of all nodes, by plugin."""
    found = {}
    for weighted in profile.scores:
        plugin = weighted.plugin
        if not plugin.applies(shape, snapshot):
            continue
        session = plugin.session(shape, snapshot) if plugin.scope is Scope.CLUSTER else None
        if session is not None:
            found[plugin.name] = weighted.weight * session.scores(feasible)
        else:
            raw = plugin.score(shape, Nodes(snapshot, shape))
            found[plugin.name] = weighted.weight * normalized(raw, feasible, plugin.normalize)
    return found
