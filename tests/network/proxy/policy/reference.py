"""The semantics of NetworkPolicies by Kubernetes' documentation, as plain functions of API objects."""

import ipaddress
from typing import Any

Object = dict[str, Any]


def selects(selector: Object, labels: Object) -> bool:
    exact = all(labels.get(key) == value for key, value in (selector.get("matchLabels") or {}).items())
    return exact and all(
        matches_expression(expression, labels) for expression in selector.get("matchExpressions") or []
    )


def matches_expression(expression: Object, labels: Object) -> bool:
    key = expression["key"]
    match expression["operator"]:
        case "In":
            return labels.get(key) in expression["values"]
        case "NotIn":
            return labels.get(key) not in expression["values"]
        case "Exists":
            return key in labels
    return key not in labels


def matches_peer(peer: Object, policy: Object, pod: Object, namespaces: Object) -> bool:
    """Whether ``peer`` selects ``pod``. A ``pod`` without labels is an address outside of the cluster."""
    if "ipBlock" in peer:
        address, block = ipaddress.ip_address(pod["ip"]), peer["ipBlock"]
        excluded = any(address in ipaddress.ip_network(cidr) for cidr in block.get("except", []))
        return address in ipaddress.ip_network(block["cidr"]) and not excluded
    if "labels" not in pod:
        return False
    if "namespaceSelector" in peer:
        if not selects(peer["namespaceSelector"], namespaces[pod["namespace"]]):
            return False
    elif pod["namespace"] != policy["namespace"]:
        return False
    return selects(peer.get("podSelector", {}), pod["labels"])


def matches_port(port: Object, target: Object, protocol: str, number: int) -> bool:
    if port.get("protocol", "TCP") != protocol:
        return False
    wanted = port.get("port")
    if isinstance(wanted, str):
        return {"name": wanted, "protocol": protocol, "containerPort": number} in target.get("ports", [])
    return wanted is None or wanted <= number <= port.get("endPort", wanted)


def is_allowed(
    policies: list[Object], namespaces: Object, source: Object, target: Object, protocol: str, target_port: int
) -> bool:
    """Whether ``source`` may open a connection. At both ends either no policy isolates the pod, or one of those that do
    allows the connection."""
    for direction, key, own, other in (("Egress", "to", source, target), ("Ingress", "from", target, source)):
        isolating = [
            policy
            for policy in policies
            if "labels" in own
            and direction in policy["spec"]["policyTypes"]
            and policy["namespace"] == own["namespace"]
            and selects(policy["spec"]["podSelector"], own["labels"])
        ]
        if isolating and not any(
            (not rule.get(key) or any(matches_peer(peer, policy, other, namespaces) for peer in rule[key]))
            and (
                not rule.get("ports")
                or any(matches_port(port, target, protocol, target_port) for port in rule["ports"])
            )
            for policy in isolating
            for rule in policy["spec"].get(direction.lower()) or []
        ):
            return False
    return True
