"""The actor that enforces NetworkPolicies: it watches policies, and pods and namespaces once there is a policy.

The compiler of the rules is imported when the first policy appears.
"""

from collections import ChainMap
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, assert_never

from actors import Actor, AskTimeout, Tell
from actors.log import Log
from orchestrator.client.boundary import ObjectBoundary
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NAMESPACES, NETWORKPOLICIES, PODS
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.reporters import ENFORCER_START, report_start
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.changes import ChangeLog
from orchestrator.network.partial_update import PartialUpdater, UpdateTarget
from orchestrator.network.proxy.errors import CannotEnforceError, RulesError
from orchestrator.network.proxy.policy.announcements import Announcements
from orchestrator.network.proxy.policy.pod import PolicyPod
from orchestrator.network.proxy.policy.record import read_policy_namespaces, write_policy_namespaces

if TYPE_CHECKING:
    from orchestrator.network.proxy.nftables.ruleset import Ruleset
    from orchestrator.network.proxy.nftables.union import RulesUpdate
    from orchestrator.network.proxy.policy.compiler import PolicyCompiler
    from orchestrator.network.proxy.policy.rules import NetworkPolicy
    from orchestrator.network.router.policies import RouterPodFilter

DEBOUNCE_SECONDS = 0.01
"""The delay before the rules are updated, so that changes in quick succession are applied together."""
RETRY_SECONDS = 5.0
REPEAT_SECONDS = 300.0
"""The warning about a lasting failure is repeated, because ``podium why`` ignores an old warning."""
STARTING_SECONDS = 300.0
"""How long a starting pod is remembered before it appears in the pod cache, whose watch may have stalled."""
UNWATCHED_STARTING_SECONDS = 5.0
"""The same without a policy. The enforcer then ignores pods, so a missing pod has probably been deleted."""
LIST_SECONDS = 5.0
"""How long a starting pod waits for the list of policies. Later pods do not wait again until that list has come."""
MAX_LOOP_POLICY_BYTES = 32 * 1024
"""Policies of a larger total size are compiled in a thread, because the whole cluster shares the event loop."""
CHANGED = ("changed",)
"""The single work queue key for all changes. The ``ChangeLog`` says what has changed."""
POD_PREFIX, NAMESPACE_PREFIX = "pod:", "namespace:"
"""Distinguish the keys of pods and namespaces from the keys of policies."""
POLICY_RULES = BackgroundWork(
    "policy-rules",
    "NetworkPolicies are not enforced for all pods",
    "check that `nft list ruleset` works, and that the kernel has the modules of nftables and br_netfilter",
)

log = Log(name="orchestrator.network")


class PacketFilter(Protocol):
    """Executes an update of the rules, None for no rules. ``pods`` are the addresses of the pods in the update.

    Raises ``RulesError`` if that fails, for all pods or for some.
    """

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None: ...

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        """As ``install_rules``, but for a whole rule set and without effect."""


class SyncRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Sync"):
    """Bring the kernel's rules up to date."""


class RetryRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Retry"):
    """Try again to load the rules that the kernel refused, and look for pods that the cache lacked."""


class ReloadRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Reload"):
    """A router has started or has changed its mode, and waits for all rules."""


class RecomputeRules(Tell, wire_name="orchestrator.proxy.policy.enforcer.Recompute"):
    """The machine has other addresses, which the rules of a router name."""


class NetworkPolicyEnforcer(Actor):
    """The actor that enforces NetworkPolicies, one per machine.

    The rules stay in place when the actor stops, because the pods may go on without it. A policy whose rules cannot be
    computed or installed isolates its pods and allows nothing. The containers of an isolated pod wait until the pod's
    rules are in force, unless this machine cannot enforce policies at all.
    """

    def __init__(
        self,
        informers: Informers,
        recorder: EventRecorder,
        filter_: PacketFilter,
        announcements: Announcements | None = None,
        router: RouterPodFilter | None = None,
        data_dir: Path | None = None,
    ) -> None:
        """``announcements`` outlives a restart of the actor. ``router`` is the filter if the rules are in a router."""
        self._data_dir = data_dir
        self._router = router
        self._informers = informers
        self._recorder = recorder
        self._filter = filter_
        self._policies: Cache
        self._pods: Cache | None = None
        """None until pods and namespaces are watched."""
        self._changes = ChangeLog()
        self._policy_parts: dict[str, NetworkPolicy | PolicyPod] = {}
        self._pod_parts: dict[str, NetworkPolicy | PolicyPod] = {}
        self._compiler: PolicyCompiler | None = None
        self._sync_scheduled = self._retry_scheduled = False
        """Whether a ``SyncRules`` or ``RetryRules`` is on its way."""
        self._announcements = announcements or Announcements()
        self._is_list_overdue = False
        self._is_unsupported = False
        """Whether the kernel has refused a sample at the start, and has accepted no rules since."""
        self._reported: dict[str, tuple[str, float]] = {}
        """For each policy that is not enforced, by uid, the reason that was last reported in an Event, and when."""

    async def start(self) -> None:
        self._boundary = ObjectBoundary(self.context, self._recorder, "the policy enforcer", self._retry_object)
        target: UpdateTarget[NetworkPolicy | PolicyPod] = UpdateTarget(
            self._install_rules, self._check_rules, self._describe_object, _list_fallbacks
        )
        self._rules = PartialUpdater(target, self._boundary)
        self._policies = await self._informers.subscribe(
            NETWORKPOLICIES, self.context.ref, self._changes.wrap_keys(_policy_change_keys)
        )
        if self._router is None:
            self.context.task(self._check_kernel(), "kernel check")
        else:
            self.context.task(self._router.watch_restarts(lambda: self.context.send_after(0, ReloadRules())), "router")
            watch = self._router.watch_addresses(lambda: self.context.send_after(0, RecomputeRules()))
            self.context.task(watch, "addresses")

    async def receive(
        self, message: Enqueue | SyncRules | RetryRules | ReloadRules | RecomputeRules | IsolatePod
    ) -> Any:
        match message:
            case Enqueue():
                self._schedule_sync()
            case SyncRules():
                self._sync_scheduled = False
                await self._sync_rules()
            case RetryRules():
                self._retry_scheduled = False
                await self._sync_rules()
            case ReloadRules():
                assert self._router is not None
                self._router.follow_container()
                self._changes.mark_all_changed()
                await self._sync_rules()
            case RecomputeRules():
                self._changes.mark_all_changed()
                await self._sync_rules()
            case IsolatePod():
                return await self._isolate_starting_pod(message)
            case _:
                assert_never(message)
        return None

    async def _check_kernel(self) -> None:
        from orchestrator.network.proxy.policy.rules import build_base_fragment

        try:
            await self._filter.check_rules(build_base_fragment([4]), [])
        except RulesError:
            self._is_unsupported = not self._rules.applied

    def _schedule_sync(self) -> None:
        if not self._sync_scheduled:
            self._sync_scheduled = True
            self.context.send_after(DEBOUNCE_SECONDS, SyncRules())

    def _retry_object(self, key: str) -> None:
        self._rules.allow_retry(key)
        self._changes.add_key(key)
        self._schedule_sync()

    def _describe_object(self, key: str) -> InvolvedObject | None:
        kind, cache = (PODS, self._pods) if key.startswith(POD_PREFIX) else (NETWORKPOLICIES, self._policies)
        view = None if cache is None else cache.get_key(key.removeprefix(POD_PREFIX))
        return None if view is None else build_involved_object(kind, view)

    async def _isolate_starting_pod(self, message: IsolatePod) -> str | None:
        if not self._is_list_overdue:
            with suppress(AskTimeout):
                await self._informers.synced(NETWORKPOLICIES, timeout_seconds=LIST_SECONDS)
        self._is_list_overdue = not self._policies.synced
        has_policies, now = bool(self._policies), self.context.clock.monotonic()
        expires_at = now + (STARTING_SECONDS if has_policies else UNWATCHED_STARTING_SECONDS)
        for key in self._announcements.add(message, expires_at):
            self._changes.add_key(POD_PREFIX + key)
        if self._router is not None:
            self._router.expect_pod(message.addresses[0], message.hardware_address)
        if self._is_list_overdue:
            recorded = read_policy_namespaces(self._data_dir) if self._data_dir else ()
            may_start = message.is_static and message.namespace not in recorded
            return None if may_start else "the API server has not listed them"
        if not has_policies:
            return None
        return self._explain_wait(f"{POD_PREFIX}{message.namespace}/{message.name}", await self._sync_rules())

    def _explain_wait(self, key: str, error: RulesError | None) -> str | None:
        """Why a pod's containers must wait after an update that has ended with ``error``."""
        from orchestrator.network.proxy.policy.waiting import needs_current_rules

        pod = self._pod_parts.get(key)
        if not isinstance(pod, PolicyPod) or self._is_unsupported or isinstance(error, CannotEnforceError):
            return None
        if error is not None:
            reason: str | None = str(error)
        elif key not in self._rules.applied:
            reason = "the kernel refuses the pod's rules"
        else:
            reason = self._router.explain_delay() if self._router else None
        if reason and needs_current_rules(pod, self._policy_parts.values(), self._rules.applied.values()):
            return reason
        return None

    async def _sync_rules(self) -> RulesError | None:
        """Returns the error if the kernel refuses the rules."""
        await self._informers.synced(NETWORKPOLICIES)
        changed = await self._read_changes()
        if changed is None or not all(key.startswith(POD_PREFIX) for key in changed):
            self._record_namespaces()
        self._boundary.retain(
            {key for key in self._boundary.suspended if self._policy_parts and self._describe_object(key)}
        )
        try:
            # The pods come first. If a pod and a policy fail only together, the policy then closes, and no pod opens.
            await self._rules.update(ChainMap(self._policy_parts, self._pod_parts), changed)
        except RulesError as error:
            POLICY_RULES.report_failure(error)
            self._report_not_enforced(self._policies.list(), str(error))
            self._schedule_retry()
            return error
        POLICY_RULES.report_success()
        self._report_recovery()
        self._is_unsupported &= not self._rules.applied
        if self._policy_parts and self._announcements.uncached:
            self._schedule_retry()
        return None

    def _record_namespaces(self) -> None:
        try:
            if self._data_dir is not None:
                write_policy_namespaces(self._data_dir, {part.namespace for part in self._policy_parts.values()})
        except OSError as error:
            log.warning("the namespaces with NetworkPolicies are not recorded", reason=str(error))

    def _schedule_retry(self) -> None:
        if not self._retry_scheduled:
            self._retry_scheduled = True
            self.context.send_after(RETRY_SECONDS, RetryRules())

    async def _read_changes(self) -> list[str] | None:
        """Bring the parts up to date. Returns the keys of the changed parts, or None for all parts."""
        pods = await self._watch_pods() if len(self._policies) else None
        if pods is None or not len(self._policies):
            self._changes.mark_all_changed()
            self._policy_parts, self._pod_parts = {}, {}
            return None
        changed = self._changes.take_keys()
        if changed is None:
            self._policy_parts, self._pod_parts = {}, {}
        policy_keys, pod_keys = (list(self._policies.keys()), list(pods.keys())) if changed is None else ([], [])
        for key in changed or ():
            if key.startswith(NAMESPACE_PREFIX):
                pod_keys += (view.key for view in pods.list(key.removeprefix(NAMESPACE_PREFIX)))
            elif key.startswith(POD_PREFIX):
                pod_keys.append(key.removeprefix(POD_PREFIX))
            else:
                policy_keys.append(key)
        pod_keys += self._announcements.uncached
        for key in policy_keys:
            self._read_policy(key)
        for key in pod_keys:
            self._read_pod(key, pods.get_key(key))
        return None if changed is None else [*policy_keys, *(POD_PREFIX + key for key in pod_keys)]

    async def _watch_pods(self) -> Cache:
        if self._pods is None:
            report_start(self._recorder, ENFORCER_START)
            for kind, keys in (
                (PODS, self._changes.wrap_keys(self._list_pod_change_keys, POD_PREFIX)),
                (NAMESPACES, self._changes.wrap_keys(_namespace_change_keys, NAMESPACE_PREFIX)),
            ):
                await self._informers.subscribe(kind, self.context.ref, IdleFilteredKeys(self._is_idle, keys))
        await self._informers.synced(NAMESPACES)
        self._pods = await self._informers.synced(PODS)
        return self._pods

    def _list_pod_change_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        return CHANGED if view and self._announcements.awaits_status(view.key) else _pod_change_keys(old, new)

    def _is_idle(self) -> bool:
        return not len(self._policies) and not self._changes.is_recording

    def _read_policy(self, key: str) -> None:
        from orchestrator.network.proxy.policy.rules import NetworkPolicy

        if (view := self._policies.get_key(key)) is None:
            self._policy_parts.pop(key, None)
        else:
            self._policy_parts[key] = NetworkPolicy(view.namespace, view.name, view.spec)

    def _read_pod(self, key: str, view: View | None) -> None:
        """A pod has a part if it has addresses, or if it is starting and its status does not show them yet."""
        reported = None if view is None else self._parse_pod(view)
        pod = self._announcements.correct_pod(key, view, reported, self.context.clock.monotonic())
        if pod is None:
            self._pod_parts.pop(POD_PREFIX + key, None)
        else:
            self._pod_parts[POD_PREFIX + key] = pod

    def _parse_pod(self, view: View) -> PolicyPod | None:
        from orchestrator.network.proxy.policy.pod import read_pod_without_ports, read_policy_pod

        with self._boundary.guard(POD_PREFIX + view.key, build_involved_object(PODS, view)):
            return view.memoize(read_policy_pod)
        return read_pod_without_ports(view)

    async def _install_rules(
        self, parts: Mapping[str, NetworkPolicy | PolicyPod], keys: Collection[str] | None
    ) -> None:
        if keys is None:
            self._compiler = _create_compiler() if parts else None
        if self._compiler is None:
            await self._filter.install_rules(None, [])
            return
        update = await self._compile_parts(self._compiler, parts, keys or parts)
        new_parts = (part for key, part in parts.items() if keys is None or part != self._rules.applied.get(key))
        await self._filter.install_rules(update, _list_addresses(new_parts))

    async def _check_rules(self, parts: Mapping[str, NetworkPolicy | PolicyPod]) -> None:
        update = await self._compile_parts(_create_compiler(), parts, parts)
        await self._filter.check_rules(update.build_ruleset() if parts else None, _list_addresses(parts.values()))

    async def _compile_parts(
        self, compiler: PolicyCompiler, parts: Mapping[str, NetworkPolicy | PolicyPod], keys: Collection[str]
    ) -> RulesUpdate:
        cache = await self._informers.cache(NAMESPACES)
        views = filter(None, (cache.get_key(part.namespace) for part in parts.values()))
        namespaces = {view.name: view.labels for view in views}
        changes = {key: parts.get(key) for key in keys}
        policy_keys = self._policy_parts if compiler.changes_ip_versions(changes) else parts
        policies = filter(None, map(self._policies.get_key, policy_keys))
        if sum(len(policy.encoded.rest) for policy in policies) <= MAX_LOOP_POLICY_BYTES:
            return compiler.compile_changes(changes, namespaces)
        return await self.context.blocking(compiler.compile_changes, changes, namespaces)

    def _report_not_enforced(self, policies: Iterable[View], reason: str) -> None:
        now = self.context.clock.monotonic()
        for view in policies:
            last_reason, reported_at = self._reported.get(view.uid, (None, now))
            if last_reason != reason or now - reported_at >= REPEAT_SECONDS:
                self._reported[view.uid] = reason, now
                text = f"the policy is stored, but not enforced: {reason}"
                self._recorder.event(
                    build_involved_object(NETWORKPOLICIES, view), WARNING, "NotEnforced", text, action="Enforcing"
                )

    def _report_recovery(self) -> None:
        for view in self._policies.list() if self._reported else ():
            if view.uid in self._reported:
                about = build_involved_object(NETWORKPOLICIES, view)
                self._recorder.event(about, NORMAL, "Enforced", "the policy is enforced", action="Enforcing")
        self._reported.clear()


def _create_compiler() -> PolicyCompiler:
    from orchestrator.network.proxy.policy.compiler import PolicyCompiler

    return PolicyCompiler()


def _list_addresses(parts: Iterable[NetworkPolicy | PolicyPod]) -> list[str]:
    return [address for part in parts if isinstance(part, PolicyPod) for address in part.addresses]


def _list_fallbacks(part: NetworkPolicy | PolicyPod) -> list[NetworkPolicy | PolicyPod | None]:
    from orchestrator.network.proxy.policy.rules import list_fallbacks

    return list_fallbacks(part)


def _policy_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    return () if old is not None and new is not None and old.encoded.rest == new.encoded.rest else CHANGED


def _pod_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    from orchestrator.network.proxy.policy.pod import read_policy_pod

    try:
        before, after = (view.memoize(read_policy_pod) if view is not None else None for view in (old, new))
    except Exception:
        return CHANGED  # The enforcer meets the same exception, and reports it.
    return () if before == after else CHANGED


def _namespace_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    before, after = (view.labels if view is not None else None for view in (old, new))
    return () if before == after else CHANGED
