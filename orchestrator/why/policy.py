"""Why a NetworkPolicy has no effect, and which one keeps all clients from a Service."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import NETWORKPOLICIES, PODS
from orchestrator.why.search import Reason, Search, items
from orchestrator.why.text import labels, latest_event, listing, pairs, sentence, title


def why_policy(policy: Object) -> Search[Reason | None]:
    name, selector = title(NETWORKPOLICIES, policy), policy["spec"].get("podSelector") or {}
    pods = yield from items(PODS, policy["metadata"]["namespace"])
    if selector and not any(_selects(policy, pod) for pod in pods):
        return Reason(
            f"{name} applies to no pod: none has the labels of spec.podSelector "
            f"{pairs(selector.get('matchLabels') or {})}".rstrip(),
            "Correct spec.podSelector, or the labels of the pods.",
        )
    event = yield from latest_event(policy, "NotEnforced")
    if event is not None:
        return Reason(f"{name} has no effect: {sentence(event.get('message', ''))}", "Run the nodes as root, with nft.")
    return None


def why_isolated(name: str, service: Object, pods: Sequence[Object]) -> Search[Reason | None]:
    """Explains a Service whose pods are all selected by NetworkPolicies that allow no ingress."""
    policies = yield from items(NETWORKPOLICIES, service["metadata"]["namespace"])
    incoming = [one for one in policies if "Ingress" in (one["spec"].get("policyTypes") or ())]
    applying = [one for one in incoming if any(_selects(one, pod) for pod in pods)]
    if any(one["spec"].get("ingress") for one in applying):
        return None
    if not all(any(_selects(one, pod) for one in applying) for pod in pods):
        return None
    return Reason(
        f"{name} has endpoints, but no pod may connect to them: they are selected by "
        f"{listing(title(NETWORKPOLICIES, one) for one in applying)}, where spec.ingress allows nothing",
        "Add a NetworkPolicy that allows its clients.",
    )


def _selects(policy: Object, pod: Object) -> bool:
    return from_label_selector(policy["spec"].get("podSelector") or {}).matches(labels(pod))
