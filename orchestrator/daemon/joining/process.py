"""The long-lived process of a joined machine. Signals, record and progress are those of ``daemon.process``."""

import asyncio
import os
import signal
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.network.switch.choice import choose_process_network
from orchestrator.daemon.datadir import (
    DaemonRecord,
    has_kept_pods,
    process_start_ticks,
    read_process_id,
    record_path,
    register_process,
    write_record,
)
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.servers import refresh_addresses
from orchestrator.daemon.lifecycle import announce_start, check_not_abandoned, open_node_ports, prepare_start
from orchestrator.daemon.log.run_record import record_run
from orchestrator.daemon.log.setup import configure_logging, log_as_daemon
from orchestrator.daemon.process import (
    StopProgressReporter,
    begin_graceful_stop,
    handle_signals,
    report_start_failure,
    report_start_outcome,
    report_start_step,
    tune_process,
)
from orchestrator.daemon.progress import format_duration
from orchestrator.daemon.restarts import RunControl
from orchestrator.daemon.start_failures import explain_start_errors
from orchestrator.daemon.systemd import ServiceNotifier
from orchestrator.version import __version__


def run_joined_node(data_dir: Path, ready_fd: int | None = None) -> int:
    """Run until a signal; returns the exit code. ``ready_fd`` is the descriptor for the outcome of the start."""
    tune_process()
    configure_logging(data_dir)
    notifier, control = ServiceNotifier(), RunControl()
    start_time = time.monotonic()
    try:
        config = ClusterConfig(
            **{**settings(_load_membership(data_dir).settings), "data_dir": data_dir, "kernel": os.geteuid() == 0}
        )
        check_not_abandoned(data_dir, ready_fd)
        with register_process(data_dir), record_run(data_dir, control):
            report_start_step(ready_fd, "checking the runtime")
            config, _ = prepare_start(config, notifier, detached=ready_fd is not None)
            log_as_daemon(config.runtime)
            with asyncio.Runner(loop_factory=create_event_loop) as runner:
                while not control.stop_signal:
                    membership = _refresh_membership(data_dir)
                    runner.run(serve_node(config, membership, ready_fd, start_time, notifier, control))
                    start_time = time.monotonic()
    except (JoinError, StartError, OSError) as error:
        report_start_failure("podium join", error, data_dir, ready_fd)
        return 1
    return 0


def _load_membership(data_dir: Path) -> membership_file.Membership:
    membership = membership_file.read_membership(data_dir)
    assert membership is not None, "the command has written it"
    return membership


def _refresh_membership(data_dir: Path) -> membership_file.Membership:
    stored = _load_membership(data_dir)
    if (refreshed := refresh_addresses(stored)) != stored:
        membership_file.write_membership(data_dir, refreshed)
    return refreshed


async def serve_node(
    config: ClusterConfig,
    membership: membership_file.Membership,
    ready_fd: int | None,
    start_time: float,
    notifier: ServiceNotifier,
    control: RunControl,
) -> None:
    """Run the node until ``control`` ends the run. Raises ``JoinError``."""
    from orchestrator.cluster.specs import build_component_spec
    from orchestrator.daemon.health_publisher import start_health_publisher
    from orchestrator.daemon.joining.node import JoinedNode
    from orchestrator.daemon.log.observers import NodeObserver
    from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper

    handle_signals(control.request_stop)
    data_dir = config.data_dir
    assert data_dir is not None

    def leave_cluster() -> None:
        membership_file.delete_membership(data_dir)
        control.request_stop(signal.SIGINT)

    report_start_step(ready_fd, "starting the node")
    if not has_kept_pods(data_dir) and read_process_id(data_dir) in (None, os.getpid()):  # No other daemon runs.
        await asyncio.to_thread(choose_process_network, membership_file.apply_membership(config, membership))
    node = JoinedNode(data_dir, config, membership, leave_cluster)
    with explain_start_errors(node.system, data_dir, JoinError):
        await node.__aenter__()
    node.components.nodes.keep_containers = True  # A start that fails must not end the adopted pods.
    try:
        await node.system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
        await node.system.spawn(build_component_spec(NodeObserver, "node-observer", node.components.informers))
        await open_node_ports(node.system, node.components.informers, config, [membership.name])
        await node.follow_addresses(control.request_restart)
        if config.backup is not None and config.backup.schedule and config.backup.volumes:
            from orchestrator.daemon.backup_scheduler import BackupScheduler, run_podium_process

            recorder = node.components.get_recorder("kubelets")
            scheduler = partial(BackupScheduler, config.backup, data_dir, recorder, run_podium_process)
            await node.system.spawn(build_component_spec(scheduler, "backups"))
        await node.components.nodes.wait_for_statuses([node.system.ref(f"nodes/{membership.name}")])
        factory, seconds = node.components.nodes, time.monotonic() - start_time
        ticks = process_start_ticks(os.getpid())
        assert ticks is not None
        daemon_record = DaemonRecord(
            os.getpid(), ticks, membership.url, 1, factory.runtime, factory.note, __version__, round(seconds, 3)
        )
        degradations = await start_health_publisher(node.system, data_dir, node.components.collect_degradations)
        daemon_record = replace(daemon_record, degradations=degradations)
        write_record(data_dir, daemon_record)
        await announce_start(node.system, config, daemon_record, notifier)
        report_start_outcome(ready_fd, {"url": membership.url})
        if ready_fd is None:
            print(f"{format_joined_message(daemon_record, membership.name, seconds)}\nCtrl-C stops it", flush=True)
        await control.wait_for_request()
        factory.keep_containers = control.keeps_pods
        if not control.stop_signal:
            return
        notifier.notify("STOPPING=1")
        begin_graceful_stop(
            factory.stopping, StopProgressReporter(data_dir, daemon_record, foreground=ready_fd is None)
        )
    finally:
        await node.__aexit__(None, None, None)
        record_path(data_dir).unlink(missing_ok=True)


def format_joined_message(daemon_record: DaemonRecord, name: str, seconds: float) -> str:
    """The message that is shown to the user when the node has started."""
    note = f" ({daemon_record.runtime_note})" if daemon_record.runtime_note else ""
    return (
        f"Node {name} has joined {daemon_record.url} in {format_duration(seconds)} "
        f"· {daemon_record.runtime} runtime{note}{daemon_record.format_degradations()}"
    )
