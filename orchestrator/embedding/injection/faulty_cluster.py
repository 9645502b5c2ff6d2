"""The composition root with links, disk, machines and registry that can fail."""

import asyncio
import socket
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from fnmatch import fnmatchcase
from functools import partial
from typing import TYPE_CHECKING, Any, assert_never

import msgspec

from actors import Actor, ActorError, Ask, ChildSpec, Clock, Context, Ref, Refused, Supervisor, transient
from actors.system import Tap
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.client.client import Client
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity, Target
from orchestrator.client.transport import Transport
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import ADMIN_IDENTITY, build_node_identity
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.membership import PeerTransportConfig
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import run_stop_steps
from orchestrator.cluster.tree.server import DaemonSetup
from orchestrator.embedding.errors import NoSuchNode, NotSimulated
from orchestrator.embedding.faults import (
    ClockSkew,
    Compact,
    CrashAfterWrite,
    CutWatches,
    Delay,
    Drop,
    FailPod,
    FailPull,
    FailStarts,
    FailWrite,
    Fault,
    FaultActor,
    Heal,
    HoldWatch,
    Kill,
    Lag,
    Late,
    Lost,
    OldList,
    Outage,
    Partition,
    PowerOff,
    PowerOn,
    Refuse,
    SlowDisk,
    TimeOut,
    describe,
)
from orchestrator.embedding.injection import usual_delays
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher
from orchestrator.embedding.injection.disk import SimulatedDisk
from orchestrator.embedding.injection.fault_usage import FaultUsage
from orchestrator.embedding.injection.fault_validation import validate_fault
from orchestrator.embedding.injection.link_transport import LinkTransport, OpenWatchTransport
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.embedding.request_log import RequestLog
from orchestrator.embedding.response_notices import ResponseNotices
from orchestrator.embedding.virtual_time.guest import GuestGroup
from orchestrator.embedding.virtual_time.idle import RECOVERY_SECONDS, IdleHeartbeats, WakingTransport
from orchestrator.kubelet.runtime.behaviour import Rule
from orchestrator.kubelet.runtime.notices import RunRecord
from orchestrator.kubelet.runtime.runtime import MachineInfo
from orchestrator.store import protocol

if TYPE_CHECKING:
    from orchestrator.embedding.https_server import EmbeddedServer
    from orchestrator.embedding.injection.pod_faults import ArmedPodFault

FAULT_ACTOR_PATH = "faults"
"""The path of the actor that injects faults. Faults never hit it."""

MAX_RECENT_FAULTS = 100
"""The maximum number of recent faults that are kept for a test's failure report."""
FAULT_SECONDS = 600.0
"""Time limit, on the cluster's clock, for putting one fault into effect."""
OPEN_WATCH_SECONDS = 5.0
"""How long a fault waits for the watch of an informer that was dormant."""
INSTANT_SECONDS = 0.001
"""A sleep that ends as soon as the automatic clock moves again."""


class PoweredOffKubelet(Actor):
    """Runs in place of the kubelet of a machine without power. It refuses every request."""

    async def receive(self, message: object) -> None:
        if isinstance(message, Ask):
            raise Refused("no-power", f"{self.context.path} has no power")


class FaultyCluster(ClusterRuntime):
    """The composition root with ``inject(fault)``."""

    http_server_type: type[EmbeddedServer] | None = None
    """A subclass to use in place of ``EmbeddedServer``."""

    def __init__(
        self,
        config: ClusterConfig,
        *,
        clock: Clock | None = None,
        seed: int | None = None,
        tap: Tap | None = None,
        pki: Pki | None = None,
        machine: MachineInfo | None = None,
        peering: PeerTransportConfig | None = None,
        disk: SimulatedDisk | None = None,
        listener: socket.socket | None = None,
        opening: Callable[[], object] = lambda: None,
        daemon: DaemonSetup | None = None,
    ) -> None:
        self._disk = disk or (SimulatedDisk() if config.data_dir is None else None)
        super().__init__(
            config,
            clock=clock,
            seed=seed,
            tap=tap,
            pki=pki,
            peering=peering,
            opening=opening,
            memory=self._disk,
            daemon=daemon,
        )
        self.request_log = RequestLog()
        self.response_notices = ResponseNotices(lambda: self.record)
        self.http_server: EmbeddedServer | None = None
        """The HTTPS port, if the cluster has one."""
        self._listener = listener
        self.guests = GuestGroup()
        """Programs that run in this cluster's time."""
        self.usable = asyncio.Event()
        """Set once the cluster is ready to answer HTTPS clients."""
        self.off: set[str] = set()
        """Nodes without power."""
        self.fault_history: deque[str] = deque(maxlen=MAX_RECENT_FAULTS)
        """The newest faults, a line each: when and what."""
        self.standing_faults: deque[Fault] = deque(maxlen=MAX_RECENT_FAULTS)
        """The newest faults in force that only ``Heal`` ends."""
        self.fault_count = 0
        self._pod_faults: list[ArmedPodFault] = []
        self._start_time = 0.0
        self.counts: Counter[str] = Counter()
        """How often each fault was injected, and how often each of its effects occurred."""
        self._idle: IdleHeartbeats | None = None
        """Pauses the heartbeats. None unless the cluster is simulated in virtual time."""
        self._machine = machine
        self._failing_starts: Counter[str] = Counter()
        """How many of the next starts of each actor fail."""
        self.rules: tuple[Rule, ...] = ()
        """How containers behave, as ``behave`` has set it."""
        self._pull_errors: dict[str, str] = {}
        """The message of the failing pulls, by pattern of images."""

    async def _start_components(self) -> None:
        system = self.system
        self._start_time = system.clock.monotonic()
        self._usage = FaultUsage(self.record, lambda who: self.links.has_client(who))
        self.links = SimulatedLinks(
            system.clock,
            system.random_for("links"),
            self._record_lost_request,
            spawn=system.create_task,
            kill=system.kill,
            counts=self.counts,
            touch=self._touch_object,
            report_end=self._usage.report_request_fault,
        )
        if self._disk is not None:
            self._disk.attach(system.clock, system.random_for("disk"), self.counts)
        if self._machine is not None:
            self.node_factory.simulation.world.machine = self._machine
        if self.rules:
            self._set_behaviours()
        direct = self.mailboxes.create_transport(ADMIN_IDENTITY)
        self._waking_transport = OpenWatchTransport(direct, self.links, ADMIN_IDENTITY.user)
        self.components.informers.waking_client = Client(self._waking_transport)
        self._fault_actor = await system.spawn(FaultActor, self._apply_fault, name=FAULT_ACTOR_PATH)
        await super()._start_components()

    async def _stop_components(self) -> None:
        await run_stop_steps(
            self.links.clients.release,
            self._end_pod_faults,
            partial(self._usage.report_lasting_faults, self.links, self.node_factory.simulation.failed_pulls),
            super()._stop_components,
            *([] if self._listener is None else [self._listener.close]),
            self.links.heal,
            self.node_factory.simulation.world.cancel_coroutines,
        )

    def client_for(self, identity: Identity) -> Client:
        """A client whose requests pass a link that can fail."""
        transport = LinkTransport(self.mailboxes.create_transport(identity), self.links, identity.user)
        return Client(transport if identity.user.startswith("system:node:") else self.wrap_in_waking(transport))

    def wrap_in_waking(self, transport: Transport) -> Transport:
        return transport if self._idle is None else WakingTransport(transport, self._idle)

    def make_http_server(self, *args: Any, **options: Any) -> EmbeddedServer:
        from orchestrator.embedding.https_server import EmbeddedServer  # A cluster without a port needs no aiohttp.

        self.http_server = (self.http_server_type or EmbeddedServer)(
            self.links, self.usable, self._listener, self.request_log, self._start_time, *args, **options
        )
        self.http_server.guests, self.http_server.idle = self.guests, self._idle
        self.http_server.get_record = lambda: self.record
        self.http_server.notices = self.response_notices
        return self.http_server

    async def _spawn_informer(self, make: Callable[[], Actor], name: str) -> Ref[InformerRequest]:
        kind = name.removeprefix("informer-")
        return await super()._spawn_informer(
            lambda: DelayedWatcher(
                make(), lambda: self.links.draw_watch_lag(kind), lambda: self._should_start_fail(f"informers/{name}")
            ),
            name,
        )

    def _build_kubelet_spec(self, name: str) -> ChildSpec:
        spec = super()._build_kubelet_spec(name)
        make: Any = spec.factory

        def make_kubelet(*args: Any) -> Actor:
            if name in self.off:
                return PoweredOffKubelet()
            return DelayedWatcher(
                make(*args), lambda: self._draw_kubelet_lag(name), lambda: self._should_start_fail(f"nodes/{name}")
            )

        return msgspec.structs.replace(spec, factory=make_kubelet)

    def _draw_kubelet_lag(self, node: str) -> float:
        lag = self.links.draw_watch_lag(f"{node}/pods")
        if self.config.delays and self.node_factory.runtime in ("simulated", "process"):  # An engine takes its time.
            lag += self.links.random.uniform(*usual_delays.KUBELET_SECONDS)
        return lag

    def _build_controller_spec(self, name: str) -> ChildSpec:
        spec = super()._build_controller_spec(name)
        if not self.config.delays:
            return spec
        make: Any = spec.factory
        return msgspec.structs.replace(
            spec, factory=lambda: usual_delays.delay_controller(name, make(), self.links.random)
        )

    def _create_mirror(self, context: Context) -> ObjectMirror:
        return usual_delays.LaggingMirror(context) if self.config.delays else super()._create_mirror(context)

    def _build_metrics_supervisor(self, is_reachable: Callable[[str], bool] = lambda node: True) -> Supervisor:
        links = self.links
        return super()._build_metrics_supervisor(
            lambda node: is_reachable(node) and (links.is_healthy or not links.is_cut(build_node_identity(node).user))
        )

    def _should_start_fail(self, path: str) -> bool:
        """Whether the current start of the actor at ``path`` has to fail."""
        if self._failing_starts[path] <= 0:
            return False
        self._failing_starts[path] -= 1
        self.counts["start failed"] += 1
        return True

    def sum_fault_delays(self) -> float:
        """The longest time that the active faults add between a write and a write that reacts to it."""
        disk_seconds = self._disk.slow_seconds if self._disk is not None else 0.0
        lag_seconds = max(self.links.lags.values(), default=0.0) + usual_delays.LONGEST_SECONDS * self.config.delays
        return lag_seconds + self.links.faults.sum_delays() + disk_seconds

    def is_node_unreachable(self, name: str) -> bool:
        return name in self.off or self.links.is_cut(build_node_identity(name).user)

    def compute_start_seconds(self, image: str, labels: dict[str, str]) -> float:
        """The longest time that a simulated container takes to become ready."""
        behaviour = self.node_factory.simulation.world.behaviours.of(image, labels)
        return behaviour.start_seconds + behaviour.jitter_seconds + behaviour.ready_after_seconds

    def _record_lost_request(self, lost: Lost) -> None:
        self._fault_actor.tell_nowait(lost)

    @property
    def record(self) -> RunRecord:
        """What this cluster has invented, and which rules and faults were unused."""
        return self.node_factory.simulation.world.record

    def take_fault_warnings(self) -> list[str]:
        return self.record.take_warnings()

    async def _touch_object(self, target: Target) -> None:
        key = object_key(target.group, target.resource, target.namespace, target.name)
        await self.store.ask(protocol.Batch([protocol.Change(key, (None, None, None))]))

    def is_actor_path(self, path: str) -> bool:
        parent, _, name = path.partition("/")
        return path in self.system.cells or (parent == "informers" and self.informers.has_informer(name))

    def node_names(self) -> list[str]:
        return list(self.nodes.local)

    def behave(self, *rules: Rule) -> None:
        """Set how containers behave from now on; the first matching rule applies."""
        self.rules = rules
        self._set_behaviours()

    def _set_behaviours(self) -> None:
        self.node_factory.simulation.set_behaviours(self.rules, pull_errors=self._pull_errors)

    async def inject(self, fault: Fault) -> bool:
        """Put ``fault`` into effect. False: there was nothing to kill or cut.

        Raises ``ValueError``, ``NoSuchNode`` and ``NotSimulated``.
        """
        validate_fault(fault)
        if _needs_simulated_nodes(fault) and self.node_factory.runtime != "simulated":
            raise NotSimulated(describe(fault), f"simulated nodes, found the runtime {self.node_factory.runtime}")
        if isinstance(fault, SlowDisk) and fault.seconds and self._disk is None:
            raise NotSimulated(describe(fault), "a simulated disk, found a data directory")
        for name in _affected_nodes(fault):
            deleted = isinstance(fault, PowerOn) and self.node_factory.is_configured_node(name)
            if name not in self.nodes.local and not deleted:
                raise NoSuchNode(name, list(self.nodes.local))
        if self._idle is not None:
            await self._idle.wake(RECOVERY_SECONDS)
        earlier_cuts = self.links.cut_client_watches
        done = await self._inject_with_dormant_informers(fault)
        self._usage.report_injection(fault, done=done, has_cut_client=self.links.cut_client_watches > earlier_cuts)
        self.counts[type(fault).__name__] += done
        if isinstance(fault, FailPod):
            await self._arm_pod_fault(fault)
        return done

    async def _inject_with_dormant_informers(self, fault: Fault) -> bool:
        """Wake the informers that ``fault`` must reach, without delaying its effect on the running components."""
        open_watches = partial(self.informers.open_watches, timeout_seconds=OPEN_WATCH_SECONDS)
        if isinstance(fault, Kill | FailStarts):
            await open_watches(lambda name: f"informers/{name}" == fault.path)
        done = await self._fault_actor.ask(fault, timeout=FAULT_SECONDS)
        if isinstance(fault, Outage):
            self.informers.end_dormancy()
        elif isinstance(fault, Lag):
            await open_watches(lambda name: fnmatchcase(name, f"informer-{fault.kind}"))
        elif isinstance(fault, CutWatches):
            earlier_count = len(self._waking_transport.watches)
            await open_watches(lambda name: True)
            new_watches = self._waking_transport.watches[earlier_count:]
            done |= self.links.cut_matching_watches(new_watches, fault.who, fault.resource, silent=fault.silent)
        return done

    async def _arm_pod_fault(self, fault: FailPod) -> None:
        from orchestrator.embedding.injection.pod_effects import PodEffects
        from orchestrator.embedding.injection.pod_faults import ArmedPodFault, PodFaultTrigger

        self._pod_faults.append(armed := ArmedPodFault(fault))
        await self.system.spawn(lambda: PodFaultTrigger(armed, PodEffects(self)), restart=transient)

    def is_stream_awaited(self) -> bool:
        """Whether a fault has just fallen due, and waits for a client to open a stream."""
        return any(self.system.clock.monotonic() < armed.awaits_stream_until for armed in self._pod_faults)

    def _end_pod_faults(self) -> None:
        for armed in self._pod_faults:
            armed.is_healed = True
            armed.stop_trigger()
            self._usage.report_pod_fault(armed.fault, armed.hits)
        self._pod_faults.clear()

    def record_fault(self, description: str) -> None:
        self.fault_history.append(f"{self.age():8.3f} s  {description}")
        self._hold_time_for_polls()

    def _hold_time_for_polls(self) -> bool:
        """Stop the automatic clock until each polling client has asked again. False: no client polls."""
        pace = self.http_server.pace if self.http_server is not None else None
        return pace is not None and pace.await_polls(asyncio.get_running_loop().time())

    async def let_clients_poll(self) -> None:
        """With the automatic clock, give polling clients a chance to see the present state."""
        if self._hold_time_for_polls():
            await self.system.clock.sleep(INSTANT_SECONDS)

    def age(self) -> float:
        """Seconds since the start, on the cluster's clock."""
        return self.system.clock.monotonic() - self._start_time

    def _apply_fault(self, fault: Fault) -> bool | Awaitable[bool]:
        self.record_fault(describe(fault))
        self.fault_count += 1
        if _lasts_until_healed(fault):
            self.standing_faults.append(fault)
        match fault:
            case Kill(path=path):
                return self.system.kill(path)
            case FailStarts(path=path, times=times):
                self._failing_starts[path] = times
                return self.system.kill(path)
            case PowerOff(node=name):
                self.off.add(name)
                self.links.break_node_streams(build_node_identity(name).user)
                self.node_factory.simulation.power_off(name)
                self.system.kill(f"nodes/{name}")
            case PowerOn(node=name):
                return self._power_on(name)
            case Partition(nodes=names):
                for name in names:
                    self.links.cut(build_node_identity(name).user)
            case Drop() | Delay() | Late() | Refuse() | TimeOut() | FailWrite() | HoldWatch() | OldList():
                self.links.faults.add(fault)
            case FailPod():
                pass  # ``inject`` arms the fault outside this actor, because its effects inject other faults.
            case Outage():
                self.links.begin_outage(fault)
            case Lag(seconds=seconds, kind=kind):
                self.links.lags[kind] = seconds
            case CutWatches(resource=resource, silent=silent, who=who):
                return self.links.cut_watches(who, resource, silent=silent)
            case Compact():
                return self._compact_store()
            case CrashAfterWrite(path=path, user=user):
                self.links.kills_after_write[user] = path
            case SlowDisk(seconds=seconds):
                self._set_disk_delay(seconds)
            case FailPull(image=image, message=message):
                self._fail_pull(image, message)
            case ClockSkew(node=name, seconds=seconds):
                self.node_factory.simulation.set_clock_skew(name, seconds)
            case Heal():
                self._heal_faults()
            case _:
                assert_never(fault)
        return True

    async def _power_on(self, name: str) -> bool:
        self.off.discard(name)
        if name in self.nodes.local:
            self.system.kill(f"nodes/{name}")
        else:
            await self.begin_node(name)
        return True

    async def end_node(self, name: str) -> None:
        """End a node, unless it is a configured machine without power, which registers again when power returns."""
        if name not in self.off or not self.node_factory.is_configured_node(name):
            self.off.discard(name)
            await super().end_node(name)

    async def _compact_store(self) -> bool:
        try:
            current = await self.store.ask(protocol.Get([]))
            await self.store.ask(protocol.Compact(current.revision))
        except ActorError:
            return False
        return True

    def _set_disk_delay(self, seconds: float) -> None:
        if self._disk is not None:
            self._disk.slow_seconds = seconds

    def _fail_pull(self, image: str, message: str) -> None:
        if image:
            self._pull_errors[image] = message
        else:
            self._pull_errors.clear()
        self._set_behaviours()

    def end_faults(self) -> None:
        """End the faults of links and pods, and enter the unused faults into the record."""
        self._usage.report_lasting_faults(self.links, self.node_factory.simulation.failed_pulls)
        self.links.heal()
        self._end_pod_faults()

    def _heal_faults(self) -> None:
        self.end_faults()
        self.standing_faults.clear()
        self._failing_starts.clear()
        self._set_disk_delay(0.0)
        self._fail_pull("", "")
        for name in list(self.nodes.local):
            self.node_factory.simulation.set_clock_skew(name, 0.0)


def _needs_simulated_nodes(fault: Fault) -> bool:
    if isinstance(fault, FailPod):
        return fault.effect in ("kill-node", "shut-down-node", "power-off")
    return isinstance(fault, PowerOff | ClockSkew | FailPull)


def _lasts_until_healed(fault: Fault) -> bool:
    if isinstance(fault, Drop | Delay | Late | Refuse | TimeOut):
        return not fault.times
    return isinstance(fault, Partition | HoldWatch | OldList | Lag | SlowDisk | FailPull | ClockSkew)


def _affected_nodes(fault: Fault) -> Sequence[str]:
    match fault:
        case PowerOff(node=name) | PowerOn(node=name) | ClockSkew(node=name):
            return [name]
        case Partition(nodes=names):
            return names
    return ()
