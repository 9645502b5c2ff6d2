"""A slow but simple reference scheduler: one pod and one node at a time, over plain objects."""

import math
from dataclasses import dataclass, field
from typing import Any

from orchestrator.apimachinery.quantity import Quantity

Object = dict[str, Any]
HOSTNAME = "kubernetes.io/hostname"
MIB = 1024 * 1024


@dataclass
class ClusterState:
    """Nodes, the pods bound to them (``spec.nodeName``) and the labels of namespaces."""

    nodes: list[Object]
    pods: list[Object] = field(default_factory=list)
    namespaces: dict[str, dict[str, str]] = field(default_factory=dict)
    claims: list[Object] = field(default_factory=list)
    volumes: list[Object] = field(default_factory=list)
    classes: list[Object] = field(default_factory=list)
    limits: dict[str, dict[str, int]] = field(default_factory=dict)
    """Attachable volumes by node and driver."""

    def on(self, node: Object) -> list[Object]:
        return [pod for pod in self.pods if pod["spec"].get("nodeName") == node["metadata"]["name"]]


def labels(obj: Object) -> dict[str, str]:
    object_labels: dict[str, str] = obj["metadata"].get("labels", {})
    return object_labels


# requests


def parse_amount(resource: str, text: str) -> int:
    quantity = Quantity.parse(text)
    return quantity.milli() if resource == "cpu" else quantity.value()


def pod_request(pod: Object, resource: str, missing: int = 0) -> int:
    def container_request(container: Object) -> int:
        text = container.get("resources", {}).get("requests", {}).get(resource)
        return missing if text is None else parse_amount(resource, text)

    spec = pod["spec"]
    total = sum(container_request(container) for container in spec["containers"])
    sidecars = peak = 0
    for container in spec.get("initContainers", []):
        if container.get("restartPolicy") == "Always":
            total += container_request(container)
            sidecars += container_request(container)
            peak = max(peak, sidecars)
        else:
            peak = max(peak, container_request(container) + sidecars)
    total = max(total, peak)
    return total + parse_amount(resource, spec.get("overhead", {}).get(resource, "0"))


def resource_names(pod: Object) -> list[str]:
    names = []
    for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", []):
        for name in container.get("resources", {}).get("requests", {}):
            if name not in names:
                names.append(name)
    return names + [name for name in pod["spec"].get("overhead", {}) if name not in names]


# matching


def selector_matches(selector: Object | None, object_labels: dict[str, str]) -> bool:
    if selector is None:
        return False
    for key, value in selector.get("matchLabels", {}).items():
        if object_labels.get(key) != value:
            return False
    return all(
        requirement_matches(expression, object_labels.get(expression["key"]))
        for expression in selector.get("matchExpressions", [])
    )


def requirement_matches(expression: Object, value: str | None) -> bool:
    values = expression.get("values", [])
    match expression["operator"]:
        case "In":
            return value in values
        case "NotIn":
            return value is None or value not in values
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
        case "Gt":
            return value is not None and value.lstrip("-").isdigit() and int(value) > int(values[0])
        case "Lt":
            return value is not None and value.lstrip("-").isdigit() and int(value) < int(values[0])
    raise AssertionError(expression)


def node_term_matches(term: Object, node: Object) -> bool:
    expressions, fields = term.get("matchExpressions", []), term.get("matchFields", [])
    if not expressions and not fields:
        return False
    return all(
        requirement_matches(expression, labels(node).get(expression["key"])) for expression in expressions
    ) and all(requirement_matches(expression, node["metadata"]["name"]) for expression in fields)


def affinity_terms(pod: Object, kind: str, strength: str) -> Any:
    field_name = f"{strength}DuringSchedulingIgnoredDuringExecution"
    return (pod["spec"].get("affinity", {}).get(kind) or {}).get(field_name)


def node_affinity_matches(pod: Object, node: Object) -> bool:
    for key, value in pod["spec"].get("nodeSelector", {}).items():
        if labels(node).get(key) != value:
            return False
    needed = affinity_terms(pod, "nodeAffinity", "required")
    return needed is None or any(node_term_matches(term, node) for term in needed["nodeSelectorTerms"])


def tolerates(pod: Object, taint: Object, effects: tuple[str, ...] = ()) -> bool:
    for toleration in pod["spec"].get("tolerations", []):
        effect = toleration.get("effect", "")
        if effects and effect not in effects:
            continue
        if effect and effect != taint["effect"]:
            continue
        if toleration.get("key", "") and toleration["key"] != taint["key"]:
            continue
        if toleration.get("operator", "Equal") == "Exists" or toleration.get("value", "") == taint.get("value", ""):
            return True
    return False


def has_untolerated_taint(pod: Object, node: Object) -> bool:
    taints = node["spec"].get("taints", [])
    return any(t["effect"] in ("NoSchedule", "NoExecute") and not tolerates(pod, t) for t in taints)


def term_matches(state: ClusterState, owner: Object, term: Object, pod: Object) -> bool:
    """Whether ``pod`` matches an affinity term of ``owner``."""
    namespace = pod["metadata"]["namespace"]
    names = term.get("namespaces", [])
    selector = term.get("namespaceSelector")
    if not names and selector is None:
        names = [owner["metadata"]["namespace"]]
    if namespace not in names and not selector_matches(selector, state.namespaces.get(namespace, {})):
        return False
    for key in term.get("matchLabelKeys", []):
        if key in labels(owner) and labels(pod).get(key) != labels(owner)[key]:
            return False
    for key in term.get("mismatchLabelKeys", []):
        if key in labels(owner) and labels(pod).get(key) == labels(owner)[key]:
            return False
    return selector_matches(term.get("labelSelector"), labels(pod))


# filters: the reasons of the first filter that rejects a node


def rejection_reasons(state: ClusterState, pod: Object, node: Object) -> list[str]:
    from tests.scheduler import reference_volumes as volumes

    basic_filters = (
        filter_node_names,
        filter_unschedulable,
        filter_taints,
        filter_node_affinity,
        filter_host_ports,
        filter_resources,
    )
    volume_filters = (
        volumes.filter_volume_restrictions,
        volumes.filter_volume_limits,
        volumes.filter_volume_binding,
        volumes.filter_volume_zone,
    )
    for node_filter in (*basic_filters, *volume_filters, filter_topology_spread, filter_pod_affinity):
        reasons = node_filter(state, pod, node)
        if reasons:
            return reasons
    return []


def filter_node_names(state: ClusterState, pod: Object, node: Object) -> list[str]:
    needed = affinity_terms(pod, "nodeAffinity", "required")
    if not needed:
        return []
    allowed: set[str] = set()
    for term in needed["nodeSelectorTerms"]:
        names = None
        for requirement in term.get("matchFields", []):
            if requirement["operator"] == "In":
                names = set(requirement["values"]) if names is None else names & set(requirement["values"])
        if names is None:
            return []
        allowed |= names
    return [] if node["metadata"]["name"] in allowed else ["node(s) didn't satisfy plugin(s) [NodeAffinity]"]


def filter_unschedulable(state: ClusterState, pod: Object, node: Object) -> list[str]:
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    blocked = node["spec"].get("unschedulable") and not tolerates(pod, taint)
    return ["node(s) were unschedulable"] if blocked else []


def filter_taints(state: ClusterState, pod: Object, node: Object) -> list[str]:
    return ["node(s) had untolerated taint(s)"] if has_untolerated_taint(pod, node) else []


def filter_node_affinity(state: ClusterState, pod: Object, node: Object) -> list[str]:
    return [] if node_affinity_matches(pod, node) else ["node(s) didn't match Pod's node affinity/selector"]


def host_ports(pod: Object) -> list[tuple[str, str, int]]:
    return [
        (port.get("protocol", "TCP"), port.get("hostIP", "0.0.0.0"), port["hostPort"])
        for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", [])
        if container in pod["spec"]["containers"] or container.get("restartPolicy") == "Always"
        for port in container.get("ports", [])
        if "hostPort" in port
    ]


def filter_host_ports(state: ClusterState, pod: Object, node: Object) -> list[str]:
    taken = [port for other in state.on(node) for port in host_ports(other)]
    for protocol, address, number in host_ports(pod):
        for other_protocol, other_address, other_number in taken:
            same = (protocol, number) == (other_protocol, other_number)
            if same and (address == other_address or "0.0.0.0" in (address, other_address)):
                return ["node(s) didn't have free ports for the requested pod ports"]
    return []


def capacity(node: Object, resource: str) -> int:
    return parse_amount(resource, node["status"]["allocatable"].get(resource, "0"))


def filter_resources(state: ClusterState, pod: Object, node: Object) -> list[str]:
    others = state.on(node)
    reasons = ["Too many pods"] if len(others) + 1 > capacity(node, "pods") else []
    for name in resource_names(pod):
        needed = pod_request(pod, name)
        used = sum(pod_request(other, name) for other in others)
        if needed and needed > capacity(node, name) - used:
            reasons.append(f"Insufficient {name}")
    return reasons


def spread_selector(constraint: Object, pod: Object) -> Object | None:
    selector = constraint.get("labelSelector")
    keys = [key for key in constraint.get("matchLabelKeys", []) if key in labels(pod)]
    if selector is None or not keys:
        return selector
    extra = [{"key": key, "operator": "In", "values": [labels(pod)[key]]} for key in keys]
    return {**selector, "matchExpressions": selector.get("matchExpressions", []) + extra}


def spread_count(state: ClusterState, pod: Object, selector: Object | None, nodes: list[Object]) -> int:
    if not selector or not (selector.get("matchLabels") or selector.get("matchExpressions")):
        return 0
    return sum(
        selector_matches(selector, labels(other))
        for node in nodes
        for other in state.on(node)
        if other["metadata"]["namespace"] == pod["metadata"]["namespace"]
        and "deletionTimestamp" not in other["metadata"]
    )


def counts_for_spread(pod: Object, constraint: Object, node: Object) -> bool:
    if constraint.get("nodeAffinityPolicy", "Honor") == "Honor" and not node_affinity_matches(pod, node):
        return False
    return not (constraint.get("nodeTaintsPolicy", "Ignore") == "Honor" and has_untolerated_taint(pod, node))


def filter_topology_spread(state: ClusterState, pod: Object, node: Object) -> list[str]:
    constraints = pod["spec"].get("topologySpreadConstraints", [])
    hard = [candidate for candidate in constraints if candidate["whenUnsatisfiable"] == "DoNotSchedule"]
    for constraint in hard:
        key, selector = constraint["topologyKey"], spread_selector(constraint, pod)
        if key not in labels(node):
            return ["node(s) didn't match pod topology spread constraints (missing required label)"]
        eligible = [
            other
            for other in state.nodes
            if all(required["topologyKey"] in labels(other) for required in hard)
            and counts_for_spread(pod, constraint, other)
        ]
        domains = {labels(other)[key] for other in eligible}
        counts = {
            domain: spread_count(state, pod, selector, [other for other in eligible if labels(other)[key] == domain])
            for domain in domains
        }
        fewest = 0 if len(domains) < constraint.get("minDomains", 1) else min(counts.values())
        itself = selector_matches(selector, labels(pod))
        if counts.get(labels(node)[key], 0) + itself - fewest > constraint["maxSkew"]:
            return ["node(s) didn't match pod topology spread constraints"]
    return []


def pods_in_domain(state: ClusterState, node: Object, key: str) -> list[Object]:
    """The pods in the node's topology domain."""
    if key not in labels(node):
        return []
    domain_nodes = [other for other in state.nodes if labels(other).get(key) == labels(node)[key]]
    return [pod for other in domain_nodes for pod in state.on(other)]


def filter_pod_affinity(state: ClusterState, pod: Object, node: Object) -> list[str]:
    terms = affinity_terms(pod, "podAffinity", "required") or []
    matching = [other for other in state.pods if all(term_matches(state, pod, term, other) for term in terms)]
    located = any(
        term["topologyKey"] in labels(candidate)
        for term in terms
        for candidate in state.nodes
        for p in state.on(candidate)
        if p in matching
    )
    first = not located and all(term_matches(state, pod, term, pod) for term in terms)
    for term in terms:
        neighbours = [other for other in pods_in_domain(state, node, term["topologyKey"]) if other in matching]
        if term["topologyKey"] not in labels(node) or not (neighbours or first):
            return ["node(s) didn't match pod affinity rules"]
    for term in affinity_terms(pod, "podAntiAffinity", "required") or []:
        if any(term_matches(state, pod, term, other) for other in pods_in_domain(state, node, term["topologyKey"])):
            return ["node(s) didn't match pod anti-affinity rules"]
    for other in state.pods:
        for term in affinity_terms(other, "podAntiAffinity", "required") or []:
            if term_matches(state, other, term, pod) and other in pods_in_domain(state, node, term["topologyKey"]):
                return ["node(s) didn't satisfy existing pods anti-affinity rules"]
    return []


# scores


def score_nodes(state: ClusterState, pod: Object, siblings: Object | None = None) -> dict[str, int]:
    """The final score of each feasible node, by name."""
    from tests.scheduler.reference_volumes import prefilter_reason, score_storage_capacity

    if prefilter_reason(state, pod):
        return {}
    feasible = [node for node in state.nodes if not rejection_reasons(state, pod, node)]
    totals = {node["metadata"]["name"]: 0 for node in feasible}
    parts = [
        (3, normalize_scores([count_soft_taints(pod, node) for node in feasible], reverse=True)),
        (1, [score_least_allocated(state, pod, node) for node in feasible]),
        (1, [score_balanced_allocation(state, pod, node) for node in feasible]),
        (1, [score_storage_capacity(state, pod, node) for node in feasible]),
        (1, [score_image_locality(state, pod, node) for node in feasible]),
        (2, normalize_scores([score_node_affinity(pod, node) for node in feasible])),
        (2, score_topology_spread(state, pod, feasible, siblings)),
        (2, score_pod_affinity(state, pod, feasible)),
    ]
    for weight, values in parts:
        for name, value in zip(totals, values, strict=True):
            totals[name] += weight * value
    return totals


def normalize_scores(values: list[int], reverse: bool = False) -> list[int]:
    highest = max(values, default=0)
    if highest == 0:
        return [100 if reverse else 0 for _ in values]
    return [100 - 100 * value // highest if reverse else 100 * value // highest for value in values]


def count_soft_taints(pod: Object, node: Object) -> int:
    soft = [taint for taint in node["spec"].get("taints", []) if taint["effect"] == "PreferNoSchedule"]
    return sum(not tolerates(pod, taint, ("", "PreferNoSchedule")) for taint in soft)


def score_node_affinity(pod: Object, node: Object) -> int:
    terms = affinity_terms(pod, "nodeAffinity", "preferred") or []
    return sum(term["weight"] for term in terms if node_term_matches(term["preference"], node))


def score_least_allocated(state: ClusterState, pod: Object, node: Object) -> int:
    values = []
    for name, missing in (("cpu", 100), ("memory", 200 * MIB)):
        available = capacity(node, name)
        used = sum(pod_request(other, name, missing) for other in [*state.on(node), pod])
        if available:
            values.append(0 if used > available else (available - used) * 100 // available)
    return sum(values) // len(values) if values else 0


def score_balanced_allocation(state: ClusterState, pod: Object, node: Object) -> int:
    if not pod_request(pod, "cpu") and not pod_request(pod, "memory"):
        return 0
    return 50 + (50 + evenness([*state.on(node), pod], node) - evenness(state.on(node), node)) // 2


def evenness(pods: list[Object], node: Object) -> int:
    fractions = [
        min(sum(pod_request(pod, name) for pod in pods) / capacity(node, name), 1.0)
        for name in ("cpu", "memory")
        if capacity(node, name)
    ]
    deviation = abs(fractions[0] - fractions[1]) / 2 if len(fractions) == 2 else 0.0
    return int((1 - deviation) * 100)


def score_image_locality(state: ClusterState, pod: Object, node: Object) -> int:
    def image_sizes(holder: Object) -> dict[str, int]:
        return {name: image["sizeBytes"] for image in holder["status"].get("images", []) for name in image["names"]}

    wanted = [c["image"] for c in pod["spec"].get("initContainers", []) + pod["spec"]["containers"]]
    total = 0
    for image in wanted:
        holders = sum(image in image_sizes(other) for other in state.nodes)
        if image in image_sizes(node):
            total += int(image_sizes(node)[image] * (holders / len(state.nodes)))
    max_bytes = 1000 * MIB * len(wanted)
    return 100 * (min(max(total, 23 * MIB), max_bytes) - 23 * MIB) // (max_bytes - 23 * MIB)


def score_topology_spread(
    state: ClusterState, pod: Object, feasible: list[Object], siblings: Object | None
) -> list[int]:
    constraints = pod["spec"].get("topologySpreadConstraints", [])
    defaulted = not constraints and siblings is not None
    if defaulted:
        constraints = [
            {"topologyKey": HOSTNAME, "maxSkew": 3, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": siblings},
            {
                "topologyKey": "topology.kubernetes.io/zone",
                "maxSkew": 5,
                "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": siblings,
            },
        ]
    soft = [constraint for constraint in constraints if constraint["whenUnsatisfiable"] == "ScheduleAnyway"]
    if not soft:
        return [0] * len(feasible)

    def has_all_keys(node: Object) -> bool:
        return defaulted or all(constraint["topologyKey"] in labels(node) for constraint in soft)

    scored = [node for node in feasible if has_all_keys(node)]
    raw = [raw_spread_score(state, pod, soft, node, scored, has_all_keys) for node in scored]
    highest, lowest = max(raw, default=0), min(raw, default=0)
    by_name = {
        node["metadata"]["name"]: 100 if highest == 0 else 100 * (highest + lowest - value) // highest
        for node, value in zip(scored, raw, strict=True)
    }
    return [by_name.get(node["metadata"]["name"], 0) for node in feasible]


def raw_spread_score(
    state: ClusterState, pod: Object, soft: list[Object], node: Object, scored: list[Object], has_all_keys: Any
) -> int:
    score = 0.0
    for constraint in soft:
        key, selector = constraint["topologyKey"], spread_selector(constraint, pod)
        if key not in labels(node):
            continue
        if key == HOSTNAME:
            size, domain_nodes = len(scored), [node]
        else:
            size = len({labels(other).get(key) for other in scored})
            domain_nodes = [
                other
                for other in state.nodes
                if labels(other).get(key) == labels(node)[key]
                and has_all_keys(other)
                and counts_for_spread(pod, constraint, other)
            ]
        score += spread_count(state, pod, selector, domain_nodes) * math.log(size + 2) + constraint["maxSkew"] - 1
    return math.floor(score + 0.5)


def score_pod_affinity(state: ClusterState, pod: Object, feasible: list[Object]) -> list[int]:
    weights: list[int] = []
    for node in feasible:
        total = 0
        for sign, kind in ((1, "podAffinity"), (-1, "podAntiAffinity")):
            for item in affinity_terms(pod, kind, "preferred") or []:
                term = item["podAffinityTerm"]
                neighbours = pods_in_domain(state, node, term["topologyKey"])
                total += sign * item["weight"] * sum(term_matches(state, pod, term, other) for other in neighbours)
        for other in state.pods:
            total += score_existing_pod_terms(state, pod, node, other)
        weights.append(total)
    lowest, highest = min(weights, default=0), max(weights, default=0)
    if lowest == highest:
        return [0] * len(weights)
    return [int(100 * ((weight - lowest) / (highest - lowest))) for weight in weights]


def score_existing_pod_terms(state: ClusterState, pod: Object, node: Object, other: Object) -> int:
    """The score that a placed pod's own terms add to the node for this pod."""
    total = 0
    for term in affinity_terms(other, "podAffinity", "required") or []:
        if term_matches(state, other, term, pod) and other in pods_in_domain(state, node, term["topologyKey"]):
            total += 1
    for sign, kind in ((1, "podAffinity"), (-1, "podAntiAffinity")):
        for item in affinity_terms(other, kind, "preferred") or []:
            term = item["podAffinityTerm"]
            if term_matches(state, other, term, pod) and other in pods_in_domain(state, node, term["topologyKey"]):
                total += sign * item["weight"]
    return total
