"""Checks the final placement of all pods, using only the Node and Pod objects."""

from collections import Counter, defaultdict
from typing import Any

from bench.scheduler.shapes import HOSTNAME, ZONE
from orchestrator.apimachinery.quantity import Quantity

Object = dict[str, Any]


def count_placement_errors(nodes: list[Object], pods: list[Object]) -> Counter[str]:
    """Number of errors by kind: missing or overcommitted nodes, violated taints, affinities and spread constraints."""
    by_name = {node["metadata"]["name"]: node for node in nodes}
    pods_by_node: dict[str, list[Object]] = defaultdict(list)
    errors: Counter[str] = Counter()
    for pod in pods:
        name = pod["spec"].get("nodeName")
        if name in by_name:
            pods_by_node[name].append(pod)
        elif name:
            errors["no such node"] += 1
    for name, node_pods in pods_by_node.items():
        errors += _count_overcommitment(by_name[name], node_pods)
        errors["taint"] += sum(_has_untolerated_taint(by_name[name], pod) for pod in node_pods)
        errors["anti-affinity"] += _count_anti_affinity_violations(node_pods)
        errors["affinity"] += sum(not _node_affinity_matches(by_name[name], pod) for pod in node_pods)
    errors["skew"] += _count_skew_violations(by_name, pods, ZONE) + _count_skew_violations(by_name, pods, HOSTNAME)
    return +errors


def _count_overcommitment(node: Object, pods: list[Object]) -> Counter[str]:
    errors: Counter[str] = Counter()
    allocatable = node["status"]["allocatable"]
    errors["too many pods"] = int(len(pods) > Quantity.parse(allocatable["pods"]).value())
    for resource in ("cpu", "memory"):
        used = sum(_requested_millis(pod, resource) for pod in pods)
        errors[f"too much {resource}"] = int(used > Quantity.parse(allocatable[resource]).milli())
    return errors


def _requested_millis(pod: Object, resource: str) -> int:
    texts = [c.get("resources", {}).get("requests", {}).get(resource, "0") for c in pod["spec"]["containers"]]
    return sum(Quantity.parse(text).milli() for text in texts)


def _has_untolerated_taint(node: Object, pod: Object) -> bool:
    tolerated = {toleration.get("key") for toleration in pod["spec"].get("tolerations", ())}
    taints = node["spec"].get("taints") or ()
    return any(taint["effect"] == "NoSchedule" and taint["key"] not in tolerated for taint in taints)


def _count_anti_affinity_violations(pods: list[Object]) -> int:
    """Number of pods on a node with another pod that their required anti-affinity (by hostname and color) forbids."""
    colors = Counter(_color_label(pod) for pod in pods)
    alone = [pod for pod in pods if _has_required_terms(pod, "podAntiAffinity")]
    return sum(colors[_color_label(pod)] > 1 for pod in alone)


def _node_affinity_matches(node: Object, pod: Object) -> bool:
    wanted = pod["spec"].get("affinity", {}).get("nodeAffinity", {})
    terms = wanted.get("requiredDuringSchedulingIgnoredDuringExecution", {}).get("nodeSelectorTerms", ())
    for term in terms:
        for expression in term.get("matchExpressions", ()):
            return node["metadata"]["labels"].get(expression["key"]) in expression["values"]
        for field in term.get("matchFields", ()):
            return node["metadata"]["name"] in field["values"]
    return True


def _count_skew_violations(nodes: dict[str, Object], pods: list[Object], key: str) -> int:
    """Number of colors whose required spreading over ``key`` exceeds its maximum skew."""
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    skew: dict[str, int] = {}
    for pod in pods:
        for constraint in pod["spec"].get("topologySpreadConstraints", ()):
            if (
                constraint["topologyKey"] == key
                and constraint["whenUnsatisfiable"] == "DoNotSchedule"
                and pod["spec"].get("nodeName")
            ):
                label = "/".join(constraint["labelSelector"]["matchLabels"].values())
                skew[label] = constraint["maxSkew"]
                counts[label][nodes[pod["spec"]["nodeName"]]["metadata"]["labels"][key]] += 1
    domains = {
        node["metadata"]["labels"][key]
        for node in nodes.values()
        if key in node["metadata"]["labels"] and not node["spec"].get("taints")
    }
    spread = {label: [by_domain[domain] for domain in domains] for label, by_domain in counts.items()}
    return sum(max(per_domain) - min(per_domain) > skew[label] for label, per_domain in spread.items())


def _color_label(pod: Object) -> str:
    return str(pod["metadata"].get("labels", {}).get("color", ""))


def _has_required_terms(pod: Object, kind: str) -> bool:
    terms = pod["spec"].get("affinity", {}).get(kind, {})
    return bool(terms.get("requiredDuringSchedulingIgnoredDuringExecution"))
