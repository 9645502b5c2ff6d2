"""The actor that enforces NetworkPolicies: it watches policies, and pods and namespaces once there is a policy.

The modules that compute the rules are imported when the first policy appears.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Protocol, assert_never

from actors import Actor, Tell
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.isolation import Isolate
from orchestrator.client.kinds import NAMESPACES, NETWORKPOLICIES, PODS
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import WARNING, Recorder, involved
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import View
from orchestrator.proxy.errors import RulesError

if TYPE_CHECKING:
    from orchestrator.proxy.nftables.ruleset import Ruleset
    from orchestrator.proxy.policy.pod import Pod

GATHER_SECONDS = 0.01
"""The delay before the rules are updated, so that changes in quick succession are applied together."""
RETRY_SECONDS = 5.0
STARTING_SECONDS = 5.0
"""How long a starting pod is remembered while it is missing from the pod cache, which can lag behind the kubelet."""
CHANGED = ("changed",)
"""The single work queue key for all changes, because each change may affect every rule."""


class Filter(Protocol):
    """Executes a rule set, None for no rules. ``pods`` are the addresses of all pods.

    Raises ``RulesError`` if that fails, for all pods or for some.
    """

    async def put(self, rules: Ruleset | None, pods: Iterable[str]) -> None: ...


class Sync(Tell, wire_name="orchestrator.proxy.policy.enforcer.Sync"):
    """Bring the kernel's rules up to date."""


class Retry(Tell, wire_name="orchestrator.proxy.policy.enforcer.Retry"):
    """Try again to load the rules that the kernel refused."""


class Enforcer(Actor):
    """The actor that enforces NetworkPolicies, one per machine.

    The rules stay in place when the actor stops, because the pods may go on without it.
    """

    def __init__(self, informers: Informers, recorder: Recorder, filter_: Filter) -> None:
        self._informers = informers
        self._recorder = recorder
        self._filter = filter_
        self._policies: Cache
        self._watching = False
        """Whether pods and namespaces are watched."""
        self._waiting = self._retrying = False
        """Whether a ``Sync`` or ``Retry`` is on its way."""
        self._starting: dict[str, tuple[Pod, float]] = {}
        """Pods whose containers are about to start, by namespace/name, with the time of the announcement."""
        self._reported: dict[str, str] = {}
        """For each policy that is not enforced, by uid, the reason that was last reported in an Event."""

    async def start(self) -> None:
        self._policies = await self._informers.subscribe(NETWORKPOLICIES, self.context.ref, _policy_changed)

    async def receive(self, message: Enqueue | Sync | Retry | Isolate) -> Any:
        match message:
            case Enqueue():
                if not self._waiting:
                    self._waiting = True
                    self.context.send_after(GATHER_SECONDS, Sync())
            case Sync():
                self._waiting = False
                await self._sync()
            case Retry():
                self._retrying = False
                await self._sync()
            case Isolate():
                await self._isolate(message)
            case _:
                assert_never(message)
        return None

    async def _isolate(self, message: Isolate) -> None:
        if await self._informers.synced(NETWORKPOLICIES):
            from orchestrator.proxy.policy.pod import Pod, labels_of

            pod = Pod(message.namespace, labels_of(message.labels), tuple(message.addresses))
            self._starting[f"{message.namespace}/{message.name}"] = (pod, self.context.clock.monotonic())
            await self._sync()

    async def _sync(self) -> None:
        await self._informers.synced(NETWORKPOLICIES)
        policies = self._policies.list()
        rules, addresses = await self._rules(policies) if policies else (None, [])
        try:
            await self._filter.put(rules, addresses)
        except RulesError as error:
            self._report(policies, str(error))
            if not self._retrying:
                self._retrying = True
                self.context.send_after(RETRY_SECONDS, Retry())
        else:
            self._reported.clear()

    async def _rules(self, policies: Iterable[View]) -> tuple[Ruleset, list[str]]:
        from orchestrator.proxy.policy.rules import Policy, compile_rules

        if not self._watching:
            for kind, keys in ((PODS, _pod_changed), (NAMESPACES, _namespace_changed)):
                await self._informers.subscribe(kind, self.context.ref, KeysUnless(self._idle, keys))
            self._watching = True
        running = self._running(await self._informers.synced(PODS))
        namespaces = {view.name: view.labels for view in (await self._informers.synced(NAMESPACES)).list()}
        wanted = (Policy(view.namespace, view.name, view.spec) for view in policies)
        addresses = [address for pod in running for address in pod.addresses]
        return compile_rules(wanted, running, namespaces), addresses

    def _running(self, cache: Cache) -> list[Pod]:
        """The pods with addresses, including starting pods whose status does not show the address yet."""
        from orchestrator.proxy.policy.pod import pod_of

        known = {view.key: pod for view in cache.list() if (pod := view.facts(pod_of)) is not None}
        old = self.context.clock.monotonic() - STARTING_SECONDS
        self._starting = {
            key: held for key, held in self._starting.items() if key not in known and (key in cache or held[1] > old)
        }
        return [*known.values(), *(pod for pod, _ in self._starting.values())]

    def _idle(self) -> bool:
        return not len(self._policies)

    def _report(self, policies: Iterable[View], reason: str) -> None:
        for view in policies:
            if self._reported.get(view.uid) != reason:
                self._reported[view.uid] = reason
                text = f"the policy is stored, but not enforced: {reason}"
                self._recorder.event(involved(NETWORKPOLICIES, view), WARNING, "NotEnforced", text, action="Enforcing")


def _policy_changed(old: View | None, new: View | None) -> Iterable[str]:
    return () if old is not None and new is not None and old.encoded.rest == new.encoded.rest else CHANGED


def _pod_changed(old: View | None, new: View | None) -> Iterable[str]:
    from orchestrator.proxy.policy.pod import pod_of

    before, after = (view.facts(pod_of) if view is not None else None for view in (old, new))
    return () if before == after else CHANGED


def _namespace_changed(old: View | None, new: View | None) -> Iterable[str]:
    before, after = (view.labels if view is not None else None for view in (old, new))
    return () if before == after else CHANGED
