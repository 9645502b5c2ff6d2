"""Turns changes of policies and pods into changes of the table's fragments. Pure."""

from collections.abc import Hashable, Mapping

from orchestrator.apimachinery.label_indexes import LabelIndex, SelectorIndex
from orchestrator.network.changes import Relation
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.proxy.policy.peers import PodSelection, combine_labels
from orchestrator.network.proxy.policy.pod import PolicyPod
from orchestrator.network.proxy.policy.rules import (
    CompiledPolicy,
    NetworkPolicy,
    PodGroup,
    build_address_fragment,
    build_base_fragment,
    format_address_key,
)

Changes = Mapping[str, NetworkPolicy | PolicyPod | None]
"""Policies and pods, by keys that they do not share. None removes a policy or a pod."""


class PolicyCompiler:
    """Knows the policies and pods of one table. After an exception, the compiler must be discarded."""

    def __init__(self) -> None:
        self._versions: tuple[int, ...] = ()
        self._policies: dict[str, NetworkPolicy] = {}
        self._groups = Relation[str, PodGroup]()
        """The groups that each policy needs."""
        self._selections: dict[PodGroup, PodSelection] = {}
        self._group_index = SelectorIndex[PodGroup]()
        self._pods: dict[str, tuple[PolicyPod, Mapping[str, str]]] = {}
        """Each pod with its combined labels."""
        self._pod_index = LabelIndex[str]()
        self._addresses = Relation[str, str]()
        self._ipv6_pod_count = 0
        self._changed_addresses: set[str] = set()

    def changes_ip_versions(self, changes: Changes) -> bool:
        """Whether the changes add the first IPv6 address or remove the last, so that all policies are compiled."""
        return bool(self._count_ipv6_pods(changes)) != bool(self._ipv6_pod_count)

    def compile_changes(self, changes: Changes, namespaces: Mapping[str, Mapping[str, str]]) -> RulesUpdate:
        """``namespaces`` has the labels of the changed pods' namespaces. The first update is complete."""
        self._ipv6_pod_count = self._count_ipv6_pods(changes)
        previous_versions, self._versions = self._versions, (4, 6) if self._ipv6_pod_count else (4,)
        fragments: dict[Hashable, Ruleset | None] = {}
        if self._versions != previous_versions:
            fragments["base"] = build_base_fragment(self._versions)
            changes = {**self._policies, **changes}
        for key, part in changes.items():
            if isinstance(part, PolicyPod):
                self._put_pod(key, part, combine_labels(part, namespaces.get(part.namespace, {})))
            elif key in self._pods:
                self._remove_pod(key)
            else:
                fragments["policy", key] = self._replace_policy(key, part)
        for address in sorted(self._changed_addresses):
            fragments[format_address_key(address)] = self._compile_address(address)
        self._changed_addresses = set()
        return RulesUpdate(fragments, is_complete=not previous_versions)

    def _count_ipv6_pods(self, changes: Changes) -> int:
        """The number of pods with an IPv6 address after the changes."""
        added = sum(_has_ipv6(part) for part in changes.values() if isinstance(part, PolicyPod))
        return self._ipv6_pod_count + added - sum(_has_ipv6(self._pods[key][0]) for key in changes if key in self._pods)

    def _put_pod(self, key: str, pod: PolicyPod, labels: Mapping[str, str]) -> None:
        if self._pods.get(key) != (pod, labels):
            self._pods[key] = pod, labels
            self._pod_index.put(key, labels, pod.namespace)
            self._changed_addresses.update(self._addresses.set_values(key, pod.addresses))

    def _remove_pod(self, key: str) -> None:
        del self._pods[key]
        self._pod_index.discard(key)
        self._changed_addresses.update(self._addresses.set_values(key, ()))

    def _replace_policy(self, key: str, policy: NetworkPolicy | None) -> Ruleset | None:
        if policy is None:
            self._policies.pop(key, None)
            self._replace_groups(key, {})
            return None
        compiled = CompiledPolicy(policy, self._versions)
        self._policies[key] = policy
        self._replace_groups(key, compiled.groups)
        return compiled.fragment

    def _replace_groups(self, key: str, groups: Mapping[PodGroup, PodSelection]) -> None:
        for group in self._groups.set_values(key, groups):
            if group not in self._groups.values:
                self._mark_members_changed(self._selections.pop(group))
                self._group_index.discard(group)
        for group, selection in groups.items():
            if (previous := self._selections.get(group)) != selection:
                self._selections[group] = selection
                self._group_index.put(group, *selection)
                self._mark_members_changed(selection)
                if previous is not None:
                    self._mark_members_changed(previous)

    def _mark_members_changed(self, selection: PodSelection) -> None:
        for key in self._pod_index.select(*selection):
            self._changed_addresses.update(self._addresses.get_values(key))

    def _compile_address(self, address: str) -> Ruleset | None:
        pods = [self._pods[key] for key in self._addresses.get_keys(address)]
        best_claim = max((pod.claim for pod, _ in pods), default=None)
        owners = [
            (pod, list(self._group_index.find_selecting(labels, pod.namespace)))
            for pod, labels in pods
            if pod.claim is best_claim
        ]
        return build_address_fragment(address, owners) if any(groups for _, groups in owners) else None


def _has_ipv6(pod: PolicyPod) -> bool:
    return any(":" in address for address in pod.addresses)
