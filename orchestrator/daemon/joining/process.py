"""The long-lived process of a joined machine. Signals, record and progress are those of ``daemon.process``."""

from __future__ import annotations

import asyncio
import os
import signal
import time
from functools import partial
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.daemon.datadir import DaemonRecord, process_start_ticks, record_path, write_record
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.lifecycle import announce_start, prepare_start
from orchestrator.daemon.process import (
    StopProgressReporter,
    begin_graceful_stop,
    configure_logging,
    explain_start_failure,
    handle_signals,
    record_stop_signal,
    report_start_failure,
    report_start_outcome,
    tune_process,
)
from orchestrator.daemon.progress import format_duration
from orchestrator.daemon.systemd import ServiceNotifier
from orchestrator.version import __version__


def run_joined_node(data_dir: Path, ready_fd: int | None = None) -> int:
    """Run until a signal; returns the exit code. ``ready_fd`` is the descriptor for the outcome of the start."""
    tune_process()
    configure_logging(data_dir)
    notifier = ServiceNotifier()
    start_time = time.monotonic()
    try:
        membership = membership_file.read_membership(data_dir)
        assert membership is not None, "the command has written it"
        config = ClusterConfig(**{**settings(membership.settings), "data_dir": data_dir, "kernel": os.geteuid() == 0})
        config = prepare_start(config, notifier, detached=ready_fd is not None)
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            runner.run(serve_node(config, membership, ready_fd, start_time, notifier))
    except (JoinError, StartError, OSError) as error:
        report_start_failure("podium join", error, data_dir, ready_fd)
        return 1
    return 0


async def serve_node(
    config: ClusterConfig,
    membership: membership_file.Membership,
    ready_fd: int | None,
    start_time: float,
    notifier: ServiceNotifier,
) -> None:
    """Run the node. Raises ``JoinError``."""
    from orchestrator.cluster.specs import build_component_spec
    from orchestrator.daemon.joining.node import JoinedNode
    from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper

    stopped: asyncio.Future[int] = asyncio.get_running_loop().create_future()
    handle_signals(partial(record_stop_signal, stopped))
    data_dir = config.data_dir
    assert data_dir is not None

    def leave_cluster() -> None:
        membership_file.delete_membership(data_dir)
        record_stop_signal(stopped, signal.SIGINT)

    node = JoinedNode(data_dir, config, membership, leave_cluster)
    try:
        await node.__aenter__()
    except JoinError:
        raise
    except Exception as error:
        raise JoinError(explain_start_failure(error, data_dir)) from error
    try:
        await node.system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
        factory, seconds = node.components.nodes, time.monotonic() - start_time
        ticks = process_start_ticks(os.getpid())
        assert ticks is not None
        daemon_record = DaemonRecord(
            os.getpid(), ticks, membership.url, 1, factory.runtime, factory.note, __version__, round(seconds, 3)
        )
        write_record(data_dir, daemon_record)
        await announce_start(node.system, config, daemon_record, notifier)
        report_start_outcome(ready_fd, {"url": membership.url})
        if ready_fd is None:
            print(f"{format_joined_message(daemon_record, membership.name, seconds)}\nCtrl-C stops it", flush=True)
        factory.keep_containers = await stopped == signal.SIGTERM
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
        f"· {daemon_record.runtime} runtime{note}"
    )
