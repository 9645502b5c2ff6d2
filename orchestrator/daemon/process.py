"""The long-lived process: a cluster with its state on disk, an HTTPS port and a record for the commands.

SIGTERM stops the daemon and leaves containers running, for the next start to adopt. SIGINT (``podium down``, Ctrl-C)
stops them too. If the daemon cannot start, it prints one line with the reason and the remedy.
"""

import argparse
import asyncio
import errno
import faulthandler
import json
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.cores import measure_free_cores
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.host.ports import open_listener
from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.cluster.network.exposure import resolve_host_port_exposure
from orchestrator.cluster.network.service_range import RangeArbiter, assign_service_range, has_process_range
from orchestrator.cluster.network.switch.choice import choose_process_network, explain_shared_network
from orchestrator.daemon.api_port import choose_port, save_port
from orchestrator.daemon.datadir import (
    STOPPING,
    DaemonRecord,
    has_kept_pods,
    process_start_ticks,
    read_process_id,
    read_record,
    record_path,
    register_process,
    write_record,
)
from orchestrator.daemon.encryption_key import record_key_file, register_key_user
from orchestrator.daemon.joined_nodes import may_have_joined_nodes
from orchestrator.daemon.lifecycle import announce_start, check_not_abandoned, open_node_ports, prepare_start
from orchestrator.daemon.log.run_record import record_run
from orchestrator.daemon.log.setup import STANDARD_STREAMS, configure_logging, log_as_daemon
from orchestrator.daemon.log_file import DaemonLogFile
from orchestrator.daemon.logger import BestEffortLogger
from orchestrator.daemon.member import (
    build_daemon_setup,
    check_succession,
    resolve_member_config,
    spawn_incarnation_actors,
    spawn_member_actors,
    start_cluster,
)
from orchestrator.daemon.memory.policy import DEDICATED
from orchestrator.daemon.named_clusters import list_other_data_dirs
from orchestrator.daemon.progress import ProgressPrinter
from orchestrator.daemon.restarts import RunControl
from orchestrator.daemon.setting_changes import (
    check_setting_changes,
    describe_surplus_nodes,
    keep_container_range_if_refused,
)
from orchestrator.daemon.start_failures import explain_start_errors, explain_start_failure
from orchestrator.daemon.systemd import ServiceNotifier
from orchestrator.private_files import create_private_directory
from orchestrator.version import __version__

if TYPE_CHECKING:
    from orchestrator.cluster.keys import Pki
    from orchestrator.cluster.nodes.stopping import PodStopOptions
    from orchestrator.cluster.runtime import ClusterRuntime

GRACE_SECONDS = 600.0
"""The most time that pods get to end. ``podium down`` has a lower limit of its own."""
SIGNALS_SECONDS = 0.5
"""How long to wait for the other members on this machine to notice their stop signals."""
POLL_SECONDS = 0.1
SWITCH_SECONDS = 2e-5
"""How long a busy event loop may keep the log's thread from running. The default of 5 ms delays every commit."""


def run_daemon(
    config: ClusterConfig, ready_fd: int | None = None, *, on_started: Callable[[], None] = lambda: None
) -> int:
    """Run until a signal; returns the exit code. ``ready_fd`` is a file descriptor to which the outcome of the start is
    written. ``on_started`` is called once the cluster is up."""
    start_time = time.monotonic()
    tune_process()
    configure_logging(config.data_dir)
    notifier, control = ServiceNotifier(), RunControl()
    try:
        assert config.data_dir is not None
        check_not_abandoned(config.data_dir, ready_fd)
        config = _prepare_dir_and_port(config)
        assert config.data_dir is not None
        with (
            register_process(config.data_dir),
            record_run(config.data_dir, control),
            keep_container_range_if_refused(config.data_dir),
        ):
            report_start_step(ready_fd, "checking the runtime")
            config, note = prepare_start(config, notifier, detached=ready_fd is not None)
            log_as_daemon(config.runtime)
            _run_until_stopped(config, ready_fd, start_time, on_started, notifier, control, note)
    except (StartError, OSError) as error:
        assert config.data_dir is not None
        report_start_failure("podium up", error, config.data_dir, ready_fd)
        return 1
    return 0


def _run_until_stopped(
    config: ClusterConfig,
    ready_fd: int | None,
    start_time: float,
    on_started: Callable[[], None],
    notifier: ServiceNotifier,
    control: RunControl,
    runtime_note: str,
) -> None:
    """Run the cluster, and run it again after it has become a member or its machine has changed its address."""
    from orchestrator.cluster.keys import create_keys_in_subprocess

    report_start_step(ready_fd, "choosing address ranges")
    resolved = _resolve_config(config)
    check_setting_changes(resolved)
    wait_for_keys = create_keys_in_subprocess(resolved, _server_url(config), time.time())
    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        serve = partial(serve_cluster, runtime_note=runtime_note)
        runner.run(serve(resolved, ready_fd, start_time, wait_for_keys, on_started, notifier, control))
        while not control.stop_signal:
            resolved = _resolve_config(config)
            runner.run(serve(resolved, ready_fd, time.monotonic(), lambda: None, on_started, notifier, control))


def _resolve_config(config: ClusterConfig) -> ClusterConfig:
    """Return ``config`` with the member and the Service range of its data directory. Raises ``StartError``."""
    assert config.data_dir is not None
    data_dir, configured = config.data_dir, resolve_member_config(config)
    reserve = RangeArbiter(partial(list_other_data_dirs, data_dir)).reserve
    config = assign_service_range(configured, is_available=reserve)
    if not has_kept_pods(data_dir) and read_process_id(data_dir) in (None, os.getpid()):  # No other daemon runs.
        is_movable = has_process_range(configured) and not config.member
        config = choose_process_network(config, reserve if is_movable else None, may_have_joined_nodes)
    return resolve_host_port_exposure(config)


def report_start_failure(command: str, error: Exception, data_dir: Path, ready_fd: int | None) -> None:
    """Tell the waiting command, the terminal and the log why the daemon cannot run."""
    reason = explain_start_failure(error, data_dir) if isinstance(error, OSError) else str(error)
    report_start_outcome(ready_fd, {"error": reason})
    BestEffortLogger(sys.stderr.fileno(), DaemonLogFile(data_dir, STANDARD_STREAMS)).error(f"{command}: {reason}")


def tune_process() -> None:
    """Tune the interpreter, umask and file limit of a process dedicated to a cluster. Embedders choose their own."""
    sys.setswitchinterval(SWITCH_SECONDS)
    DEDICATED.prepare_for_bursts()
    DEDICATED.skipper.begin_skipping()  # The modules that the start imports stay for the life of the process.
    # Containers must be able to enter volume directories as other users. Secret files get their own mode.
    os.umask(0o022)
    _raise_file_limit()
    with suppress(OSError):  # Standard error may be no file.
        faulthandler.enable()  # A crash in an extension module then leaves its traceback in the log.


def _raise_file_limit() -> None:
    """Raise the limit of open files, because each connection and each pod needs a file descriptor.

    The usual limit of 1,024 is meant for programs that use ``select``.
    """
    try:
        import resource
    except ImportError:  # Windows
        return

    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    for limit in (hard_limit, max(soft_limit, 10_240)):  # macOS has no hard limit, but may refuse more than this.
        with suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard_limit))
            return


def _choose_cluster_class(config: ClusterConfig) -> type[ClusterRuntime]:
    """The cluster class, with or without fault injection. Raises StartError."""
    is_replica = bool(config.member) and not config.store
    supports_faults = not config.place.get("http-server") and not is_replica
    if config.faults and not supports_faults:
        raise StartError("the setting faults cannot be combined with members, or with a placed http-server")
    if config.delays and (config.faults is False or config.place or is_replica):
        raise StartError("the setting delays cannot be combined with members, with place, or with faults: false")
    if config.faults or config.delays or (config.faults is None and supports_faults and config.runtime == "simulated"):
        from orchestrator.embedding.daemon import FaultyDaemon

        return FaultyDaemon
    from orchestrator.cluster.runtime import ClusterRuntime as Plain

    return Plain


async def serve_cluster(
    config: ClusterConfig,
    ready_fd: int | None,
    start_time: float,
    wait_for_keys: Callable[[], object],
    on_started: Callable[[], None],
    notifier: ServiceNotifier,
    control: RunControl,
    *,
    runtime_note: str = "",
) -> None:
    """Run the cluster until ``control`` ends the run. Raises StartError.

    ``wait_for_keys`` waits for the keys that a child process creates.
    """
    from orchestrator.cluster.status_report import list_plaintext_warnings
    from orchestrator.cluster.worker_choice import choose_cluster_placement
    from orchestrator.daemon.health_publisher import start_health_publisher
    from orchestrator.daemon.kubeconfig_files import KubeconfigPublisher

    handle_signals(control.request_stop)
    directory = config.data_dir
    assert directory is not None
    report_start_step(ready_fd, "loading the components and the keys")
    cluster_class = _choose_cluster_class(config)  # Imports the components while the child process creates the keys.
    wait_for_keys()
    check = await check_succession(config)
    pki, kubeconfigs = _load_keys(config, directory), KubeconfigPublisher(directory)
    place = choose_cluster_placement(config, measure_free_cores)
    report_progress = partial(_report_start_progress, ready_fd, notifier, ProgressPrinter(""))
    setup = build_daemon_setup(config, pki, control=control, check=check, report_progress=report_progress)
    setup = setup._replace(report_step=partial(report_start_step, ready_fd))
    cluster = cluster_class(
        replace(config, place=place), pki=pki, daemon=setup, opening=lambda: kubeconfigs.publish(pki.kubeconfig)
    )
    with explain_start_errors(cluster.system, directory, StartError):
        if not await start_cluster(cluster, control):
            return
    cluster.node_factory.keep_containers = True  # A start that fails must not end the adopted pods.
    try:
        report_start_step(ready_fd, "applying the manifests")
        await _start_daemon_actors(cluster, directory, control)
        notes = [runtime_note, cluster.node_factory.note, await describe_surplus_nodes(cluster)]
        notes.append(await cluster.network.describe_new_enforcement(cluster.components.client))
        note = "; ".join(filter(None, notes))
        record = _build_record(config, cluster.node_factory.runtime, note, time.monotonic() - start_time)
        collect = cluster.components.collect_degradations
        degradations = await start_health_publisher(cluster.system, directory, collect, kubeconfigs)
        record = replace(record, degradations=degradations)
        _record_start(config, directory, record)
        on_started()
        await announce_start(cluster.system, config, record, notifier)
        entries = await list_plaintext_warnings(cluster.store) if config.store and config.encryption_keys else []
        entries += cluster.node_factory.list_warnings()
        if record.runtime == "process" and not config.kernel and cluster.network.switch_range is None:
            entries.append(await asyncio.to_thread(explain_shared_network, is_single=not config.member))
        warnings = "".join(f"{entry.format_line('warning')}\n" for entry in entries)
        report_start_outcome(ready_fd, {"url": record.url, "warnings": warnings})
        if ready_fd is None:
            sys.stderr.write(warnings)
            print(f"{record.startup_message(record.startup_seconds)}\nCtrl-C stops it", flush=True)
        await _import_dormant_controllers()
        await control.wait_for_request()
        cluster.node_factory.keep_containers = control.keeps_pods
        if control.stop_signal:
            notifier.notify("STOPPING=1")
            await _begin_stop(cluster, directory, StopProgressReporter(directory, record, foreground=ready_fd is None))
    finally:
        try:
            await cluster.__aexit__(None, None, None)
        finally:
            record_path(directory).unlink(missing_ok=True)


def _load_keys(config: ClusterConfig, directory: Path) -> Pki:
    """Load or create the cluster's keys, and register the cluster with its encryption key. Raises StartError."""
    from orchestrator.cluster.keys import load_or_create_pki
    from orchestrator.pki.errors import PkiError

    try:
        pki = load_or_create_pki(config, _server_url(config), time.time())
    except PkiError as error:
        raise StartError(str(error)) from error
    except OSError as error:
        raise StartError(explain_start_failure(error, directory)) from error
    if config.encryption_keys:
        register_key_user(config.encryption_keys, directory)
    return pki


async def _start_daemon_actors(cluster: ClusterRuntime, directory: Path, control: RunControl) -> None:
    """Add what only a daemon has to a started cluster, and wait until the statuses of its pods are current."""
    from orchestrator.cluster.membership import list_node_names
    from orchestrator.cluster.specs import build_component_spec
    from orchestrator.controllers.framework.standalone import iter_installed_controllers
    from orchestrator.daemon.log.observers import MemberObserver, NodeObserver
    from orchestrator.daemon.manifests.startup import apply_startup_objects
    from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper

    for name, controller in iter_installed_controllers():
        await cluster.run(controller, name)
    await cluster.system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
    await cluster.system.spawn(build_component_spec(NodeObserver, "node-observer", cluster.informers))
    await open_node_ports(cluster.system, cluster.informers, cluster.config, list_node_names(cluster.config))
    if cluster.peers is not None:
        await cluster.system.spawn(build_component_spec(MemberObserver, "member-observer", cluster.store))
    await _start_backup_scheduler(cluster, directory)
    await spawn_member_actors(cluster, control)
    await spawn_incarnation_actors(cluster, directory)
    if cluster.config.metrics_addresses:
        from orchestrator.cluster.nodes.metrics_ports import open_metrics_ports

        await open_metrics_ports(cluster)
    await apply_startup_objects(cluster)
    await cluster.wait_for_pod_statuses()


async def _import_dormant_controllers() -> None:
    """Import the controllers between requests. When a controller wakes, an upgrade may have replaced its files."""
    from orchestrator.controllers.registry import CONTROLLERS

    for entry in CONTROLLERS:
        await asyncio.sleep(0)
        entry.import_module()


def _record_start(config: ClusterConfig, directory: Path, record: DaemonRecord) -> None:
    assert config.listen is not None
    save_port(directory, config.listen[1])
    record_key_file(directory, config.encryption_keys)
    write_record(directory, record)


async def _begin_stop(cluster: ClusterRuntime, directory: Path, progress: StopProgressReporter) -> None:
    """Give the pods their grace periods. A member also waits for them here, while its group has a majority."""
    begin_graceful_stop(cluster.node_factory.stopping, progress)
    if cluster.config.member:
        await cluster.stop_pods()
        progress.report_pods_ended()
        await _wait_for_members(directory)


async def _start_backup_scheduler(cluster: ClusterRuntime, directory: Path) -> None:
    policy = cluster.config.backup
    if policy is not None and policy.schedule:
        from orchestrator.cluster.specs import build_component_spec
        from orchestrator.daemon.backup_scheduler import BackupScheduler, run_podium_process

        recorder = cluster.components.get_recorder("controllers")
        encrypts = cluster.config.encryption_keys is not None
        factory = partial(BackupScheduler, policy, directory, recorder, run_podium_process, encrypts_secrets=encrypts)
        await cluster.system.spawn(build_component_spec(factory, "backups"))


def handle_signals(handle: Callable[[int], None]) -> None:
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, handle, number)


def begin_graceful_stop(stopping: PodStopOptions, report: Callable[[str], None]) -> None:
    """Give pods their grace periods. From now on, a signal kills those that still run."""
    stopping.seconds, stopping.report_progress = GRACE_SECONDS, report
    handle_signals(lambda number: setattr(stopping, "seconds", 0.0))
    report(STOPPING)


class StopProgressReporter:
    """Reports the progress of stopping to ``podium down`` and, in the foreground, to the terminal."""

    def __init__(self, directory: Path, record: DaemonRecord, *, foreground: bool) -> None:
        self._directory = directory
        self._record = record
        self._lines = ProgressPrinter("Ctrl-C kills them") if foreground else None

    def __call__(self, text: str) -> None:
        if text != self._record.stopping:
            self._save_record(replace(self._record, stopping=text))
        if self._lines is not None:
            self._lines.report(text)

    def report_pods_ended(self) -> None:
        self._save_record(replace(self._record, pods_ended=True))

    def _save_record(self, record: DaemonRecord) -> None:
        self._record = record
        with suppress(OSError):  # A failing disk must not keep the pods from stopping.
            write_record(self._directory, record)


async def _wait_for_members(directory: Path) -> None:
    """Wait for the pods of all members of this machine that stop too.

    A member that stops much later than the others finds no majority, and each of its requests waits in vain.
    """
    await asyncio.sleep(SIGNALS_SECONDS)
    while True:
        others = [read_record(other) for other in directory.parent.glob("member-*") if other != directory]
        if not any(other is not None and other.stopping and not other.pods_ended for other in others):
            return
        await asyncio.sleep(POLL_SECONDS)


def _server_url(config: ClusterConfig) -> str:
    assert config.listen is not None
    return f"https://{_url_host(config.listen[0])}:{config.listen[1]}"


def _prepare_dir_and_port(config: ClusterConfig) -> ClusterConfig:
    """The configuration with a usable data directory and a free port. Raises StartError."""
    assert config.data_dir is not None
    host, port = config.listen or ("127.0.0.1", 0)
    try:
        create_private_directory(config.data_dir)
    except OSError as error:
        raise StartError(f"cannot use {config.data_dir}: {error.strerror}; choose another with --data-dir") from error
    try:
        port = port or choose_port(config.data_dir, host)
        with open_listener(host, port):
            ports = config.runtime != "simulated" if config.kubelet_ports is None else config.kubelet_ports
            return replace(config, listen=(host, port), kubelet_ports=ports)
    except OSError as error:
        hint = "something listens there already" if error.errno == errno.EADDRINUSE else str(error.strerror)
        raise StartError(
            f"cannot listen on {format_url_host(host)}:{port}: {hint}; choose another with --listen HOST:PORT"
        ) from error


def _url_host(host: str) -> str:
    if host in ("0.0.0.0", "::", ""):
        return "127.0.0.1"
    return format_url_host(host)


def _build_record(config: ClusterConfig, runtime: str, note: str, seconds: float) -> DaemonRecord:
    ticks = process_start_ticks(os.getpid())
    assert ticks is not None
    effective_settings = document(config) | {"runtime": runtime}
    return DaemonRecord(
        os.getpid(),
        ticks,
        _server_url(config),
        config.nodes,
        runtime,
        note,
        __version__,
        round(seconds, 3),
        settings=effective_settings,
    )


def _report_start_progress(ready_fd: int | None, notifier: ServiceNotifier, lines: ProgressPrinter, text: str) -> None:
    """Show the progress of a long start, and let the waiting command or the service manager wait for another minute."""
    notifier.notify("EXTEND_TIMEOUT_USEC=60000000")
    with suppress(OSError):
        if ready_fd is None:
            lines.report(text)
        else:
            os.write(ready_fd, json.dumps({"progress": text}).encode() + b"\n")


def report_start_step(ready_fd: int | None, step: str) -> None:
    """Tell the waiting command that a step begins, so that the command keeps waiting."""
    if ready_fd is not None:
        with suppress(OSError):
            os.write(ready_fd, json.dumps({"step": step}).encode() + b"\n")


def report_start_outcome(ready_fd: int | None, message: dict[str, Any]) -> None:
    """Tell the command that has started the daemon, if it still waits. Later reports go to the null device."""
    if ready_fd is not None:
        with suppress(OSError):
            os.write(ready_fd, json.dumps(message).encode() + b"\n")
        with Path(os.devnull).open("wb") as null_device:
            os.dup2(null_device.fileno(), ready_fd, inheritable=False)


def main() -> int:
    """The command line of ``python -m orchestrator.daemon``, which ``podium up --detach`` starts."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ready-fd", type=int)
    parser.add_argument("--settings", required=True, help="the settings as a JSON object")
    options = parser.parse_args()
    try:
        config = ClusterConfig(**{"kernel": may_change_network(), **settings(json.loads(options.settings))})
    except ConfigError as error:
        report_start_outcome(options.ready_fd, {"error": str(error)})
        return 2
    return run_daemon(config, options.ready_fd)
