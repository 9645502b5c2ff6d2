"""Which starting pods must wait while the kernel lacks the current rules. Pure."""

from collections.abc import Iterable

from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.network.proxy.policy.pod import PolicyPod
from orchestrator.network.proxy.policy.rules import NetworkPolicy

Parts = Iterable[NetworkPolicy | PolicyPod]


def needs_current_rules(pod: PolicyPod, wanted: Parts, applied: Parts) -> bool:
    """Whether a wanted policy isolates the pod, or the applied rules give its address the access of another pod."""
    policies = (part for part in wanted if isinstance(part, NetworkPolicy))
    others = (part for part in applied if isinstance(part, PolicyPod))
    return any(_isolates(policy, pod) for policy in policies) or any(_is_mistaken_for(other, pod) for other in others)


def _isolates(policy: NetworkPolicy, pod: PolicyPod) -> bool:
    if policy.namespace != pod.namespace:
        return False
    try:
        return from_label_selector(policy.spec.get("podSelector") or {}).matches(dict(pod.labels))
    except SelectorError:
        return True  # The policy's fallback isolates its whole namespace.


def _is_mistaken_for(other: PolicyPod, pod: PolicyPod) -> bool:
    shares_address = not set(other.addresses).isdisjoint(pod.addresses)
    return shares_address and (other.namespace, other.labels) != (pod.namespace, pod.labels)
