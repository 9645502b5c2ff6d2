"""The actor that enforces NetworkPolicies: it watches policies, and pods and namespaces once there is a policy.

The modules that compute the rules are imported when the first policy appears.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING, Any, Protocol, assert_never

from actors import Actor, Tell
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NAMESPACES, NETWORKPOLICIES, PODS
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.client.recorder import WARNING, EventRecorder, build_involved_object
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.proxy.errors import RulesError

if TYPE_CHECKING:
    from orchestrator.network.proxy.nftables.ruleset import Ruleset
    from orchestrator.network.proxy.policy.pod import PolicyPod

DEBOUNCE_SECONDS = 0.01
"""The delay before the rules are updated, so that changes in quick succession are applied together."""
RETRY_SECONDS = 5.0
STARTING_SECONDS = 5.0
"""How long a starting pod is remembered while it is missing from the pod cache, which can lag behind the kubelet."""
MAX_LOOP_POLICY_BYTES = 32 * 1024
"""Policies of a larger total size are compiled in a thread, because the whole cluster shares the event loop."""
CHANGED = ("changed",)
"""The single work queue key for all changes, because each change may affect every rule."""
POLICY_RULES = BackgroundWork(
    "policy-rules",
    "NetworkPolicies are not enforced for all pods",
    "check that `nft list ruleset` works, and that the kernel has the modules of nftables and br_netfilter",
)


class PacketFilter(Protocol):
    """Executes a rule set, None for no rules. ``pods`` are the addresses of all pods.

    Raises ``RulesError`` if that fails, for all pods or for some.
    """

    async def install_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None: ...


class SyncRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Sync"):
    """Bring the kernel's rules up to date."""


class RetryRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Retry"):
    """Try again to load the rules that the kernel refused."""


class NetworkPolicyEnforcer(Actor):
    """The actor that enforces NetworkPolicies, one per machine.

    The rules stay in place when the actor stops, because the pods may go on without it.
    """

    def __init__(self, informers: Informers, recorder: EventRecorder, filter_: PacketFilter) -> None:
        self._informers = informers
        self._recorder = recorder
        self._filter = filter_
        self._policies: Cache
        self._watching = False
        """Whether pods and namespaces are watched."""
        self._sync_scheduled = self._retry_scheduled = False
        """Whether a ``SyncRules`` or ``RetryRules`` is on its way."""
        self._starting_pods: dict[str, tuple[PolicyPod, float]] = {}
        """Pods whose containers are about to start, by namespace/name, with the time of the announcement."""
        self._reported: dict[str, str] = {}
        """For each policy that is not enforced, by uid, the reason that was last reported in an Event."""

    async def start(self) -> None:
        self._policies = await self._informers.subscribe(NETWORKPOLICIES, self.context.ref, _policy_change_keys)

    async def receive(self, message: Enqueue | SyncRules | RetryRules | IsolatePod) -> Any:
        match message:
            case Enqueue():
                if not self._sync_scheduled:
                    self._sync_scheduled = True
                    self.context.send_after(DEBOUNCE_SECONDS, SyncRules())
            case SyncRules():
                self._sync_scheduled = False
                await self._sync_rules()
            case RetryRules():
                self._retry_scheduled = False
                await self._sync_rules()
            case IsolatePod():
                await self._isolate_starting_pod(message)
            case _:
                assert_never(message)
        return None

    async def _isolate_starting_pod(self, message: IsolatePod) -> None:
        if await self._informers.synced(NETWORKPOLICIES):
            from orchestrator.network.proxy.policy.pod import PolicyPod, sort_labels

            pod = PolicyPod(message.namespace, sort_labels(message.labels), tuple(message.addresses))
            self._starting_pods[f"{message.namespace}/{message.name}"] = (pod, self.context.clock.monotonic())
            await self._sync_rules()

    async def _sync_rules(self) -> None:
        await self._informers.synced(NETWORKPOLICIES)
        policies = self._policies.list()
        rules, addresses = await self._build_rules(policies) if policies else (None, [])
        try:
            await self._filter.install_rules(rules, addresses)
        except RulesError as error:
            POLICY_RULES.report_failure(error)
            self._report_not_enforced(policies, str(error))
            if not self._retry_scheduled:
                self._retry_scheduled = True
                self.context.send_after(RETRY_SECONDS, RetryRules())
        else:
            POLICY_RULES.report_success()
            self._reported.clear()

    async def _build_rules(self, policies: Collection[View]) -> tuple[Ruleset, list[str]]:
        from orchestrator.network.proxy.policy.rules import NetworkPolicy, compile_rules

        if not self._watching:
            for kind, keys in ((PODS, _pod_change_keys), (NAMESPACES, _namespace_change_keys)):
                await self._informers.subscribe(kind, self.context.ref, IdleFilteredKeys(self._has_no_policies, keys))
            self._watching = True
        running = self._list_running_pods(await self._informers.synced(PODS))
        namespaces = {view.name: view.labels for view in (await self._informers.synced(NAMESPACES)).list()}
        policy_specs = [NetworkPolicy(view.namespace, view.name, view.spec) for view in policies]
        addresses = [address for pod in running for address in pod.addresses]
        if sum(len(view.encoded.rest) for view in policies) <= MAX_LOOP_POLICY_BYTES:
            return compile_rules(policy_specs, running, namespaces), addresses
        return await self.context.blocking(compile_rules, policy_specs, running, namespaces), addresses

    def _list_running_pods(self, cache: Cache) -> list[PolicyPod]:
        """The pods with addresses, including starting pods whose status does not show the address yet."""
        from orchestrator.network.proxy.policy.pod import read_policy_pod

        cached_pods = {view.key: pod for view in cache.list() if (pod := view.memoize(read_policy_pod)) is not None}
        cutoff = self.context.clock.monotonic() - STARTING_SECONDS
        self._starting_pods = {
            key: entry
            for key, entry in self._starting_pods.items()
            if key not in cached_pods and (key in cache or entry[1] > cutoff)
        }
        return [*cached_pods.values(), *(pod for pod, _ in self._starting_pods.values())]

    def _has_no_policies(self) -> bool:
        return not len(self._policies)

    def _report_not_enforced(self, policies: Iterable[View], reason: str) -> None:
        for view in policies:
            if self._reported.get(view.uid) != reason:
                self._reported[view.uid] = reason
                text = f"the policy is stored, but not enforced: {reason}"
                self._recorder.event(
                    build_involved_object(NETWORKPOLICIES, view), WARNING, "NotEnforced", text, action="Enforcing"
                )


def _policy_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    return () if old is not None and new is not None and old.encoded.rest == new.encoded.rest else CHANGED


def _pod_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    from orchestrator.network.proxy.policy.pod import read_policy_pod

    before, after = (view.memoize(read_policy_pod) if view is not None else None for view in (old, new))
    return () if before == after else CHANGED


def _namespace_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    before, after = (view.labels if view is not None else None for view in (old, new))
    return () if before == after else CHANGED
