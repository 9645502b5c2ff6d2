"""Topics lead from an event to the unschedulable pods that it may help, without the hints of all other pods.

Pods subscribe to topics. If an event can help a pod, the event has at least one of the pod's topics.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Set

from orchestrator.scheduler.constraints.label_index import list_pod_anchors, list_selector_anchors
from orchestrator.scheduler.constraints.node_selector import list_node_anchors, list_term_anchors
from orchestrator.scheduler.constraints.terms import PodSelector
from orchestrator.scheduler.hints import CHANGES_BY_PLUGIN, FOREIGN_TOPOLOGY, ChangeKind, ClusterEvent, list_claim_keys
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.shape import Shape

Topic = tuple[ChangeKind | str, Hashable]
"""A kind of change, and a detail such as a label, a port or a claim. Every event of the kind has the detail None."""
CountSubscribers = Callable[[Topic], int]

NO_LONGER_AVOIDED = "a pod is gone whose anti-affinity selects this anchor"
CLAIM_CHANGES = (ChangeKind.CLAIM, ChangeKind.VOLUME, ChangeKind.DEVICE_CLAIM)
NEW_NODE = "new node"
NODE_FIELDS_BY_PLUGIN = {
    "NodeUnschedulable": "unschedulable",
    "TaintToleration": "taints",
    "NodeDeclaredFeatures": "features",
    "NodeResourcesFit": "allocatable",
    "VolumeBinding": "labels",
    FOREIGN_TOPOLOGY: "labels",
}


def list_event_topics(event: ClusterEvent, count: CountSubscribers) -> list[Topic]:
    node = event.node or event.host or event.before
    details: list[Hashable] = [event.claim, *(list_node_anchors(node.name, node.labels) if node else [None])]
    topics: list[Topic] = []
    if event.node is not None:
        details += [NEW_NODE] if event.before is None else _list_node_differences(event.before, event.node)
    if (pod := event.pod) is not None:
        details += [*list_pod_anchors(pod.namespace, pod.labels), *(port for _, _, port in pod.ports)]
        if event.change is ChangeKind.POD_GONE:
            topics += _choose_selector_topics(NO_LONGER_AVOIDED, (term.pods for term in pod.terms.anti_affinity), count)
    return topics + [(event.change, detail) for detail in details]


def _list_node_differences(before: NodeInfo, node: NodeInfo) -> list[str]:
    """The names of the changed fields, and the keys of the changed labels."""
    fields = [name for name in NODE_FIELDS_BY_PLUGIN.values() if getattr(before, name) != getattr(node, name)]
    return fields + [key for key in {**before.labels, **node.labels} if before.labels.get(key) != node.labels.get(key)]


def collect_pod_topics(shape: Shape, nominated_node: str) -> set[Topic]:
    """The topics that equivalent pods do not share: the pod's claims and its nominated node."""
    topics: set[Topic] = set()
    for key in list_claim_keys(shape):
        topics.update([(ChangeKind.CLAIM, key), (ChangeKind.VOLUME, key)])
    for name in shape.device_claims.names if shape.device_claims else ():
        topics.update((change, f"{shape.namespace}/{name}") for change in (ChangeKind.DEVICE_CLAIM, ChangeKind.DEVICES))
    if nominated_node:
        topics.update(
            (change, (None, nominated_node)) for change in (ChangeKind.POD_GONE, ChangeKind.NODE, ChangeKind.NODE_GONE)
        )
    return topics


def collect_group_topics(shape: Shape, refused_by: Set[str], count: CountSubscribers) -> set[Topic]:
    """The topics of equivalent pods. Where several topics would serve, the least subscribed topic is chosen."""
    if not refused_by:
        return {(ChangeKind.NODE, None)}
    if not refused_by <= CHANGES_BY_PLUGIN.keys():
        return {(change, None) for change in ChangeKind}
    topics: set[Topic] = set()
    for plugin in sorted(refused_by):
        for change in CHANGES_BY_PLUGIN[plugin]:
            frees_room = change is ChangeKind.POD_GONE and plugin in ("NodeResourcesFit", "NodePorts")
            if plugin == "NodeAffinity" or (frees_room and "NodeAffinity" in refused_by):
                topics.update(_choose_node_topics(change, shape, count))
            else:
                topics.update(_iter_plugin_topics(plugin, change, shape, count))
    return topics


def _iter_plugin_topics(plugin: str, change: ChangeKind, shape: Shape, count: CountSubscribers) -> Iterator[Topic]:
    match plugin, change:
        case _, ChangeKind.NODE if plugin in NODE_FIELDS_BY_PLUGIN:
            yield from [(change, NEW_NODE), (change, NODE_FIELDS_BY_PLUGIN[plugin])]
        case "PodTopologySpread", ChangeKind.NODE:
            yield from ((change, name) for name in (NEW_NODE, "taints", *(rule.topology for rule in shape.spreads)))
            yield from ((change, key) for key in (["labels"] if shape.node_terms else shape.node_selector))
        case "InterPodAffinity", ChangeKind.NODE:
            terms = shape.terms.affinity + shape.terms.anti_affinity
            yield from ((change, name) for name in (NEW_NODE, *(term.topology for term in terms)))
        case "NodePorts", ChangeKind.POD_GONE:
            yield from ((change, port) for _, _, port in shape.ports)
        case "PodTopologySpread", ChangeKind.POD_PLACED | ChangeKind.POD_GONE:
            yield from _choose_selector_topics(change, (spread.pods for spread in shape.spreads), count)
        case "InterPodAffinity", ChangeKind.POD_PLACED:
            yield from _choose_selector_topics(change, (term.pods for term in shape.terms.affinity), count)
        case "InterPodAffinity", ChangeKind.POD_GONE:
            terms = shape.terms.affinity + shape.terms.anti_affinity
            yield from _choose_selector_topics(change, (term.pods for term in terms), count)
            yield from ((NO_LONGER_AVOIDED, anchor) for anchor in list_pod_anchors(shape.namespace, shape.labels))
        case _:
            yield change, "" if change in CLAIM_CHANGES else None  # The event of a free volume has the claim "".


def _choose_node_topics(change: ChangeKind, shape: Shape, count: CountSubscribers) -> list[Topic]:
    choices: list[list[Topic]] = [[(change, label)] for label in shape.node_selector.items()]
    choices.append([(change, anchor) for anchor in list_term_anchors(shape.node_terms)])
    return min(choices, key=lambda topics: sum(map(count, topics)))


def _choose_selector_topics(
    change: ChangeKind | str, selectors: Iterable[PodSelector], count: CountSubscribers
) -> list[Topic]:
    return [min(((change, anchor) for anchor in list_selector_anchors(pods)), key=count) for pods in selectors]
