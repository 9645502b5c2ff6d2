"""The public ``Cluster``: how it is created and forked. Its methods are in ``verbs``, its wiring in ``runtime``.

async with Cluster(nodes=3, clock="virtual") as cluster:
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
"""

from __future__ import annotations

import builtins
import os
import sys
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors import Clock
from actors.clock import LoopClock
from actors.system import Tap
from actors.testing.loop import DeterministicLoop
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.flags import FlagError, check_cluster_flags
from orchestrator.apiserver.reads.past import PastStoreClient
from orchestrator.apiserver.storage import STORE_SECONDS
from orchestrator.cluster.config import ClusterConfig, parse_image_command
from orchestrator.cluster.config import scheduler as read_scheduler
from orchestrator.cluster.early_listener import EarlyListener
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.service_range import assign_service_range
from orchestrator.embedding import https_setup
from orchestrator.embedding.errors import NotDeterministic
from orchestrator.embedding.members import Membership
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.verbs import ClusterVerbs, describe_real_runtime
from orchestrator.embedding.virtual_time.clock import VirtualClock, running_loop
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.runtime.runtime import MachineInfo
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.protocol import GetChangesUntil

if TYPE_CHECKING:
    from orchestrator.embedding.blocking import BlockingCluster
    from orchestrator.embedding.forks.dump import Dump
    from orchestrator.embedding.forks.forking import PodsByWorkload
    from orchestrator.embedding.forks.recorded import Skipped
    from orchestrator.kubelet.runtime.behaviour import Rule
    from orchestrator.scheduler.configuration import SchedulerConfiguration

ARGUMENTS_BY_FLAG = {
    "emulated-version": "version",
    "feature-gates": "feature_gates",
    "runtime-config": "runtime_config",
}
"""The argument of ``Cluster`` that sets each flag of kube-apiserver."""


class Cluster(ClusterVerbs):
    """A Kubernetes cluster inside this process. Raises ``ConfigError`` for arguments that cannot work together.

    | Argument | Meaning |
    |---|---|
    | ``nodes`` | The number of nodes. |
    | ``runtime`` | What runs containers: "simulated", "docker" (Docker or Podman), "process", "cri" or "auto". |
    | ``data_dir`` | Keeps the state for the next start. Without it, the cluster leaves nothing behind. |
    | ``serve`` | Opens an HTTPS port on loopback, or uses an open ``EarlyListener``. Real containers imply it. |
    | ``clock`` | "real", "virtual", "auto" or a ``Clock``. See below. |
    | ``begin`` | When virtual time begins, as a datetime or RFC 3339 text. The default is now. |
    | ``seed`` | Makes the run reproducible. Raises ``NotDeterministic`` unless the loop is deterministic. |
    | ``cpu`` | The CPUs of each simulated node, such as "2". Real nodes have the size of the machine. |
    | ``memory`` | The memory of each simulated node, such as "4Gi". |
    | ``namespace`` | The namespace for calls that name none. |
    | ``scheduler`` | A KubeSchedulerConfiguration: a dict, a path, or the result of ``scheduler.configuration.read``. |
    | ``tap`` | Called as ``tap(header, frame)`` for every message that enters the mailbox of an actor. |
    | ``seat`` | Makes this cluster one member of a replicated control plane. |
    | ``history`` | Records every change in ``data_dir`` for a day. |
    | ``system_pods`` | Creates the usual pods of kube-system. |
    | ``service_cidr`` | The range of Services, or two ranges for dual stack. Real nodes choose a free default. |
    | ``load_balancer_addresses`` | Addresses for simulated load balancers, such as "192.0.2.10-192.0.2.20". |
    | ``behaviours`` | The rules of ``behave`` that apply from the start. |
    | ``normal_events`` | If false, kubelets record only warnings, which saves three writes for each pod. |
    | ``version`` | The Kubernetes version whose API is emulated, such as "1.35". |
    | ``feature_gates`` | Turns gates on or off: a mapping of names to booleans, or the text of kube-apiserver's flag. |
    | ``runtime_config`` | Turns APIs on or off, in the same forms. |
    | ``images`` | For the process runtime: maps an image name to a program, or to a list with its arguments. |
    | ``delays`` | Writes take effect as late as they usually do in Kubernetes, which reveals missing waits. |

    Virtual time needs simulated containers and no ``data_dir``. It advances while one of the cluster's methods waits;
    with ``serve`` only in ``advance``, ``wait`` and ``settle``. The clock "auto" is virtual time that also advances
    while an HTTPS client waits, and implies ``serve``. On a deterministic loop the clock is always the loop's, which
    begins at a fixed time.
    """

    _runtime_type = EmbeddedRuntime

    def __init__(
        self,
        nodes: int = 1,
        *,
        runtime: str = "simulated",
        data_dir: str | Path | None = None,
        serve: bool | EarlyListener = False,
        clock: str | Clock = "real",
        begin: datetime | str | None = None,
        seed: int | None = None,
        cpu: str = "",
        memory: str = "",
        namespace: str = "default",
        scheduler: SchedulerConfiguration | Object | str | Path | None = None,
        tap: Tap | None = None,
        seat: Membership | None = None,
        history: bool = False,
        system_pods: bool = False,
        service_cidr: str = "10.96.0.0/12",
        load_balancer_addresses: str = "",
        behaviours: Sequence[Rule] = (),
        normal_events: bool = True,
        version: str = "",
        feature_gates: Mapping[str, bool] | str = "",
        runtime_config: Mapping[str, bool] | str = "",
        images: Mapping[str, str | Path | Sequence[str | Path]] | None = None,
        delays: bool = False,
    ) -> None:
        image_commands = _parse_images(images, runtime) if images else {}
        feature_flags = _build_feature_flags(version, feature_gates, runtime_config)
        seat = seat or Membership()
        loop, has_real_nodes = running_loop(), runtime != "simulated" and nodes > 0
        is_disposable = data_dir is None and (has_real_nodes or runtime == "process")
        if isinstance(loop, DeterministicLoop):
            _refuse_real_io(runtime=has_real_nodes or is_disposable, data_dir=data_dir is not None, serve=bool(serve))
        # The token volume of a real pod needs the authority of the HTTPS port.
        serve = serve or is_disposable or has_real_nodes
        if auto_advance := clock == "auto":
            if isinstance(loop, DeterministicLoop):
                raise ConfigError("clock", '"auto" follows HTTPS clients, which a deterministic loop cannot serve')
            clock, serve = "virtual", serve or True
        kubelet = {} if normal_events else {"normalEvents": False}
        if runtime in ("process", "auto"):  # The author asks for this runtime to run their own programs.
            kubelet["strictConfinement"] = False
        config = ClusterConfig(
            data_dir=Path(data_dir) if data_dir is not None else None,
            nodes=nodes,
            runtime=runtime,
            images=image_commands,
            scheduler=_read_scheduler_config(scheduler),
            member=seat.member,
            members=dict(seat.members),
            history=ArchiveRetention() if history else None,
            service_cidr=service_cidr,
            load_balancer_addresses=load_balancer_addresses,
            kubelet=kubelet,
            apiserver=feature_flags,
            delays=delays,
        )
        options: dict[str, Any] = {
            "clock": _choose_clock(clock, loop, config, begin),
            "seed": _resolve_seed(seed, loop),
            "machine": _build_machine(cpu, memory),
        }
        if behaviours and runtime != "simulated":
            raise ConfigError("behaviours", describe_real_runtime(runtime))
        with ExitStack() as cleanup:
            config = _prepare_data_dir(config, cleanup, is_disposable=is_disposable)
            if serve:
                config, options["listener"], options["pki"] = https_setup.prepare_https(config, serve, cleanup)
            self._runtime = self._runtime_type(
                self,
                config,
                tap=tap,
                peering=seat.peering,
                disk=seat.disk,
                system_pods=system_pods,
                rules=behaviours,
                auto_advance=auto_advance,
                **options,
            )
            self._runtime.disposable_dir = config.data_dir if is_disposable else None
            self._runtime.cleanup = cleanup.pop_all()
        self.namespace = namespace

    @classmethod
    def start(cls, nodes: int = 1, **options: Any) -> BlockingCluster:
        """Start the cluster in a thread of its own, for code without an event loop. ``options`` are ``Cluster``'s."""
        from orchestrator.embedding.blocking import BlockingCluster  # Async programs do not need it.

        return BlockingCluster(
            lambda: cls(nodes, **options),
            serve=bool(options.get("serve")) and options.get("clock") not in ("virtual", "auto"),
        )

    @asynccontextmanager
    async def fork(self, at: int | str = 0, *, serve: bool = False) -> AsyncIterator[Fork]:
        """A copy of this cluster as it is now, or was at the revision ``at``. Raises ``StatusError`` if that is gone.

        ``async with cluster.fork() as copy``: nothing that is done to the copy affects this cluster.
        """
        copy = (await self._prepare_fork(at, serve=serve))()
        async with copy:
            yield copy

    async def _prepare_fork(self, at: int | str, *, serve: bool) -> Callable[[], Fork]:
        from orchestrator.embedding.forks.dump import Dump

        if not str(at).isdecimal():
            raise ValueError(f"at: expected a revision, such as a resourceVersion, found {at!r}")
        at = int(at)
        source = self.system.ref("server/recorder") if at and self.config.history else self._runtime.store
        with self._runtime.request_time_context():
            dump = Dump.from_store((await PastStoreClient(source, at).range("")).values)
            changes = await source.ask(GetChangesUntil(at, at - 1), STORE_SECONDS) if at else []
        # A copy of the past begins at that time, because its containers resume at their age.
        begin = datetime.fromtimestamp(changes[0].at / 1000 if changes else self.system.clock.time(), UTC)
        rules, options, record = self._runtime.rules, self._list_fork_options(), self._runtime.record

        def create_fork() -> Fork:
            fork = Fork(dump, rules, begin=begin, serve=serve, **options)
            fork._used_rules = record.rules_used_by_forks
            return fork

        return create_fork

    def _list_fork_options(self) -> dict[str, Any]:
        """The arguments that shape this cluster, with their current values. None leads to its files or containers."""
        config, machine = self.config, self._runtime.node_factory.simulation.world.machine
        return {
            "namespace": self.namespace,
            "cpu": f"{machine.cpu_millis}m",
            "memory": str(machine.memory_bytes),
            "scheduler": config.scheduler,
            "service_cidr": config.service_cidr,
            "load_balancer_addresses": config.load_balancer_addresses,
            "normal_events": config.kubelet.get("normalEvents", True),
            "delays": config.delays,
            **{name: config.apiserver.get(flag, "") for flag, name in ARGUMENTS_BY_FLAG.items()},
        }


class Fork(Cluster):
    """A simulated cluster in virtual time that begins with the objects of ``dump``, each pod on its node."""

    skipped: builtins.list[Skipped]
    """The objects that could not be copied into this cluster, each with the reason."""

    def __init__(self, dump: Dump | Sequence[Object], rules: Sequence[Rule] = (), **options: Any) -> None:
        super().__init__(0, clock="virtual", **options)
        self._dump = dump
        self._inherited_rules = rules
        self._used_rules: set[str] = set()
        """Gets the rules that this copy has used, for the record of the original."""
        self.skipped = []
        self.before: PodsByWorkload = {}
        """The pods of each workload when this copy of a cluster started."""

    async def __aenter__(self) -> Fork:
        from orchestrator.embedding.forks.forking import read_workload_pods
        from orchestrator.embedding.forks.restoring import restore_in_place

        await super().__aenter__()
        record = self._runtime.record
        self._runtime.cleanup.callback(lambda: self._used_rules.update(record.read_findings().used_rules))
        try:
            self.behave(*self._inherited_rules)
            self.skipped = await restore_in_place(self, self._dump)
            self.before = await read_workload_pods(self)
        except BaseException:
            await self._runtime.__aexit__(None, None, None)
            raise
        return self

    async def changes(self, within: float = 600.0) -> list[str]:
        """Let the copy settle, and say what became of the pods of each workload. Raises ``Unmet``."""
        from orchestrator.embedding.forks.forking import describe_changes, read_workload_pods
        from orchestrator.embedding.forks.settling import wait_until_settled

        await wait_until_settled(self, within)
        return describe_changes(self.before, await read_workload_pods(self))


def _parse_images(images: Mapping[str, Any], runtime: str) -> dict[str, list[str]]:
    if runtime != "process":
        raise ConfigError("images", f'expected runtime="process", which runs programs for images, found {runtime!r}')
    if not isinstance(images, Mapping):
        raise ConfigError("images", f"expected a mapping of image names to programs, found {images!r}")
    commands = {}
    for image, program in images.items():
        words = program if isinstance(program, list | tuple) else [program]
        # A container has its own working directory, in which a relative path would name nothing.
        words = [os.path.abspath(word) if isinstance(word, os.PathLike) else word for word in words]
        commands[image] = parse_image_command(image, words)
    return commands


def _prepare_data_dir(config: ClusterConfig, cleanup: ExitStack, *, is_disposable: bool) -> ClusterConfig:
    """Return ``config`` with its data directory and that directory's Service range."""
    if is_disposable:
        if sys.platform != "linux":
            raise ConfigError("runtime", f"the {config.runtime} runtime needs Linux")
        from orchestrator.embedding.disposable import create_disposable_data_dir

        config = replace(config, data_dir=cleanup.enter_context(create_disposable_data_dir()))
    if config.data_dir is None or sys.platform != "linux":
        return config
    if config.runtime == "simulated":
        return assign_service_range(config)
    from orchestrator.embedding.real_nodes import prepare_real_nodes

    return prepare_real_nodes(config, cleanup, is_disposable=is_disposable)


def _refuse_real_io(**needs_io: bool) -> None:
    if argument := next(filter(needs_io.get, needs_io), ""):
        raise ConfigError(argument, "expected a real event loop for sockets and files, found the loop of a seed")


def _resolve_seed(seed: int | None, loop: Any) -> int | None:
    if isinstance(loop, DeterministicLoop):
        return loop.seed if seed is None else seed
    if seed is not None:
        raise NotDeterministic(seed, type(loop).__name__ if loop is not None else "no loop")
    return None


def _build_feature_flags(
    version: str, gates: Mapping[str, bool] | str, apis: Mapping[str, bool] | str
) -> dict[str, Any]:
    """The flags of kube-apiserver for these arguments of ``Cluster``. Raises ``ConfigError``."""
    flags = {
        flag: ",".join(f"{name}={enabled}" for name, enabled in value.items()) if isinstance(value, Mapping) else value
        for flag, value in zip(ARGUMENTS_BY_FLAG, (version, gates, apis), strict=True)
        if value
    }
    try:
        return check_cluster_flags(flags, Path()) if flags else {}
    except FlagError as error:
        raise ConfigError(ARGUMENTS_BY_FLAG[error.flag], str(error)) from error


def _read_scheduler_config(
    config: SchedulerConfiguration | Object | str | Path | None,
) -> SchedulerConfiguration | None:
    if config is None or not isinstance(config, dict | str | Path):
        return config
    return read_scheduler(str(config) if isinstance(config, Path) else config, Path())


def _choose_clock(clock: str | Clock, loop: Any, config: ClusterConfig, begin: datetime | str | None) -> Clock | None:
    """The clock to inject. None: the loop's own, which is virtual on a deterministic loop."""
    start_time = None if begin is None else _parse_start_time(begin)
    if start_time is not None and clock != "virtual" and not isinstance(loop, DeterministicLoop):
        raise ConfigError("begin", 'only virtual time can begin at another time: clock="virtual"')
    if not isinstance(clock, str):
        return clock
    if clock not in ("real", "virtual"):
        raise ConfigError("clock", f'expected "real", "virtual", "auto" or a Clock, found {clock!r}')
    if isinstance(loop, DeterministicLoop):
        return None if start_time is None else _shift_clock(LoopClock(loop), start_time)
    if clock == "real":
        return None
    if config.data_dir is not None or config.runtime != "simulated":
        raise ConfigError("clock", "virtual time needs the simulated disk and runtime: no data_dir, no real containers")
    return VirtualClock(time.time() if start_time is None else start_time)


def _parse_start_time(begin: datetime | str) -> float:
    if isinstance(begin, datetime):
        return begin.timestamp()
    try:
        return parse_time(begin)
    except (ValueError, TypeError) as error:
        raise ConfigError("begin", f"expected a time such as 2026-02-28T23:59:00Z, found {begin!r}") from error


def _shift_clock(clock: Clock, begin: float) -> Clock:
    shifted = SkewedClock(clock)
    shifted.skew_seconds = begin - clock.time()
    return shifted


def _build_machine(cpu: str, memory: str) -> MachineInfo | None:
    if not cpu and not memory:
        return None
    defaults = DEFAULT_MACHINE
    return MachineInfo(
        cpu_millis=Quantity.parse(cpu).milli() if cpu else defaults.cpu_millis,
        memory_bytes=Quantity.parse(memory).value() if memory else defaults.memory_bytes,
        storage_bytes=defaults.storage_bytes,
        runtime_version=defaults.runtime_version,
    )
