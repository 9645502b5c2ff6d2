"""Why a NetworkPolicy has no effect, and which one keeps all clients from a Service."""

from collections.abc import Sequence

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import EVENTS, NETWORKPOLICIES, NODES, PODS
from orchestrator.client.reporters import ENFORCER_START
from orchestrator.diagnostics.freshness import get_event_host, is_abandoned
from orchestrator.diagnostics.indexes import find_selecting
from orchestrator.diagnostics.node import NETWORK_REMEDY, is_simulated
from orchestrator.diagnostics.search import RootCause, Search, State, list_objects
from orchestrator.diagnostics.text import (
    event_timestamp,
    format_labels,
    get_labels,
    is_newer,
    object_title,
    quote_event,
)


def explain_network_policy(policy: Object) -> Search[RootCause | None]:
    name, selector = object_title(NETWORKPOLICIES, policy), policy["spec"].get("podSelector") or {}
    pods = yield from list_objects(PODS, policy["metadata"]["namespace"], labels=str(from_label_selector(selector)))
    if selector and not pods:
        return RootCause(
            f"{name} applies to no pod: none has the labels of spec.podSelector "
            f"{format_labels(selector.get('matchLabels') or {})}".rstrip(),
            "Correct spec.podSelector, or the labels of the pods.",
        )
    if (event := (yield from _find_current_failure(policy))) is None:
        return None
    nodes = yield from list_objects(NODES, "")
    place = f" on the machine of node/{host}" if (host := get_event_host(event)) else ""
    sentence = f"{name} has no effect{place}: {quote_event(event)}"
    if nodes and all(map(is_simulated, nodes)):  # There is no traffic that the policy would have to block.
        return RootCause(sentence, NETWORK_REMEDY, state=State.NOTE)
    return RootCause(sentence, "Install nft, and run the nodes as root, or on Docker or Podman.")


def _find_current_failure(policy: Object) -> Search[Object | None]:
    """The control plane and the enforcer of each machine report separately, and each withdraws only its own warning."""
    metadata = policy["metadata"]
    fields = f"involvedObject.uid={metadata.get('uid', '')}"
    events = yield from list_objects(EVENTS, metadata["namespace"], fields=fields, optional=True)
    ends = [event for event in events if event.get("reason") == "Enforced"]
    for event in sorted(events, key=event_timestamp, reverse=True):
        host = get_event_host(event)
        if event.get("reason") != "NotEnforced" or any(
            get_event_host(end) == host and is_newer(end, event) for end in ends
        ):
            continue
        if not host or not (yield from is_abandoned(event, ENFORCER_START)):
            return event
    return None


def explain_isolated_service(name: str, service: Object, pods: Sequence[Object]) -> Search[RootCause | None]:
    """Explains a Service whose pods are all selected by NetworkPolicies that allow no ingress."""
    policies = yield from list_objects(NETWORKPOLICIES, service["metadata"]["namespace"])
    selecting = find_selecting(policies, "podSelector", map(get_labels, pods))
    applying = [policy for policy in selecting if "Ingress" in (policy["spec"].get("policyTypes") or ())]
    if any(policy["spec"].get("ingress") for policy in applying):
        return None
    if not all(any(_policy_selects_pod(policy, pod) for policy in applying) for pod in pods):
        return None
    return RootCause(
        f"{name} has endpoints, but no pod may connect to them: they are selected by "
        f"{format_names(object_title(NETWORKPOLICIES, policy) for policy in applying)}, "
        "where spec.ingress allows nothing",
        "Add a NetworkPolicy that allows its clients.",
    )


def _policy_selects_pod(policy: Object, pod: Object) -> bool:
    return from_label_selector(policy["spec"].get("podSelector") or {}).matches(get_labels(pod))
