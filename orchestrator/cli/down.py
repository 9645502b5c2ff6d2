"""``podium down``: stop the daemon and, without ``--keep-containers``, its containers."""

import argparse
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.remote.durations import parse_whole_seconds
from orchestrator.cluster.host import shutdown_request
from orchestrator.daemon import datadir
from orchestrator.daemon.progress import ProgressPrinter, format_duration

GRACE_SECONDS = 60
"""The default limit on the grace period of pods when the daemon stops. Most pods ask for 30 s."""
MAX_GRACE_SECONDS = 600
ORPHAN_GRACE_SECONDS = 30
"""The default grace period of pods that are stopped without a daemon, which alone knows their own periods."""
SILENT_SECONDS = 45.0
"""After the pods' deadline, the command stops waiting for a daemon that reports no progress for this long."""
POLL_SECONDS = 0.02


def arguments(parser: argparse.ArgumentParser) -> None:
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    mode_group = parser.add_mutually_exclusive_group()
    mode_group.add_argument(
        "--shutdown",
        action="store_true",
        help="the machine shuts down: its nodes are not ready, and pods fail in the order of their priority, "
        "so that their controllers replace them",
    )
    mode_group.add_argument(
        "--keep-containers",
        action="store_true",
        help="stop only the daemon; the next `podium up` adopts its containers",
    )
    parser.add_argument(
        "--grace-period",
        type=parse_grace_period,
        metavar="SECONDS",
        help="kill pods that still run after this time, even if theirs is longer "
        f"(default {GRACE_SECONDS}, with --shutdown as the nodes' settings say; at most {MAX_GRACE_SECONDS})",
    )


def parse_grace_period(text: str) -> int:
    if text.startswith("-") or parse_whole_seconds(text) > MAX_GRACE_SECONDS:
        raise argparse.ArgumentTypeError(f"expected 0 to {MAX_GRACE_SECONDS}, found {text!r}")
    return parse_whole_seconds(text)


def run(options: argparse.Namespace) -> int:
    if is_container_cluster(options.data_dir):
        from orchestrator.cli.container.commands import run_down

        return run_down(options)
    daemon_dirs = datadir.inspect_data_dir(options.data_dir).daemon_dirs or (options.data_dir,)
    if len(daemon_dirs) == 1:
        return stop_daemon(options, daemon_dirs[0])
    with ThreadPoolExecutor(len(daemon_dirs)) as pool:
        return max(pool.map(lambda directory: stop_daemon(options, directory), daemon_dirs))


def stop_daemon(options: argparse.Namespace, data_dir: Path) -> int:
    record, pid, began = datadir.read_record(data_dir), datadir.read_process_id(data_dir), time.monotonic()
    marker = data_dir / datadir.STOP_MARKER
    if record is None and pid is None and (options.keep_containers or not os.path.exists(marker)):
        print(f"Podium is not running in {data_dir}{describe_remaining_pods(options, data_dir)}")
        return 0
    with suppress(OSError):  # A failing disk must not prevent the stop.
        if options.keep_containers:
            marker.unlink(missing_ok=True)
        else:
            marker.touch()
    if record is not None:
        stop_running_daemon(options, data_dir, record)
    elif pid is not None:
        stop_starting_daemon(data_dir, pid)
    if not options.keep_containers:
        end_remaining_pods(options, data_dir, record.nodes if record and not record.stopping else 0)
    outcome = "before it became ready" if pid and not record else f"after {format_duration(time.monotonic() - began)}"
    containers_note = " · its containers keep running" if options.keep_containers else ""
    print(
        f"Podium is down {outcome}{containers_note} · "
        f"data in {data_dir} ({format_podium_command('reset', options.data_dir)} deletes it)"
    )
    return 0


def describe_remaining_pods(options: argparse.Namespace, data_dir: Path) -> str:
    """The end of a message about a daemon that does not run; "" if the daemon has left no pods."""
    is_node = datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.NODE
    up = format_podium_command("join --detach" if is_node else "up", options.data_dir)
    down = format_podium_command("down", options.data_dir)
    is_stopping = os.path.exists(data_dir / datadir.STOP_MARKER)
    remedy = f"`{down}` ends them" if is_stopping else f"`{up}` adopts them, and `{down}` then ends them"
    if was_killed(data_dir):
        return f"; pods of a killed daemon go on: {remedy}"
    return f"; pods that its last stop has kept may still run: {remedy}" if datadir.has_kept_pods(data_dir) else ""


def stop_running_daemon(options: argparse.Namespace, data_dir: Path, record: datadir.DaemonRecord) -> None:
    if not record.stopping:  # A second signal would kill the pods.
        if options.shutdown:
            shutdown_request.request_shutdown(data_dir, record.pid)
        else:
            with suppress(OSError):  # An interrupted command may have left its request.
                shutdown_request.withdraw_shutdown_request(data_dir)
        with suppress(ProcessLookupError):
            os.kill(record.pid, signal.SIGTERM if options.keep_containers else signal.SIGINT)
    default_grace = MAX_GRACE_SECONDS if options.shutdown else GRACE_SECONDS
    deadline = time.monotonic() + (default_grace if options.grace_period is None else options.grace_period)
    wait_for_exit(record, data_dir, deadline, format_podium_command("down --grace-period 0", options.data_dir))
    if was_killed(data_dir):
        hint = describe_remaining_pods(options, data_dir)
        raise CommandError(f"podium down: process {record.pid} crashed or was killed while it stopped{hint}")


def stop_starting_daemon(data_dir: Path, pid: int) -> None:
    """Stop a daemon that has not become ready, such as a member that waits for a majority."""
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGTERM)
        os.kill(pid, signal.SIGCONT)
    deadline = time.monotonic() + SILENT_SECONDS
    while datadir.read_process_id(data_dir) == pid:
        if time.monotonic() > deadline:
            raise CommandError(f"podium down: process {pid} does not stop; `kill -9 {pid}` loses no data")
        time.sleep(POLL_SECONDS)


def end_remaining_pods(options: argparse.Namespace, data_dir: Path, stopped_nodes: int) -> None:
    """End the pods of the nodes that the daemon has not stopped, and complete the stop. Raises ``CommandError``."""
    if datadir.read_process_id(data_dir) is not None:
        return  # Another daemon has started in the meantime.
    if sum(1 for folder in data_dir.glob("nodes/*") if folder.is_dir()) > stopped_nodes:
        import asyncio

        from orchestrator.cluster.cleanup import find_docker_engine, remove_orphaned_pods
        from orchestrator.cluster.nodes.orphans import stop_orphaned_pods
        from orchestrator.kubelet.runtime.errors import RuntimeFailure

        directory = data_dir.expanduser().absolute()
        seconds = ORPHAN_GRACE_SECONDS if options.grace_period is None else options.grace_period
        try:
            asyncio.run(stop_orphaned_pods(directory, find_docker_engine(directory), seconds))
            asyncio.run(remove_orphaned_pods(directory))
        except RuntimeFailure as failure:
            raise CommandError(f"podium down: pods may still run: {failure.message}") from failure
    with suppress(OSError):
        if was_killed(data_dir):
            datadir.record_path(data_dir).unlink()
        (data_dir / datadir.STOP_MARKER).unlink()


def was_killed(data_dir: Path) -> bool:
    """Whether the last daemon has ended without removing its record."""
    return datadir.read_record(data_dir) is None and datadir.record_path(data_dir).exists()


def wait_for_exit(record: datadir.DaemonRecord, data_dir: Path, deadline: float, kill_command: str) -> None:
    """Wait until the daemon has ended, and print its progress. At ``deadline`` the daemon is told to kill the pods.

    ``kill_command`` is the command that does so earlier. Raises ``CommandError`` if the daemon makes no progress after
    that.
    """
    printer = ProgressPrinter(f"{kill_command} kills them" if deadline > time.monotonic() else "")
    progress, last_progress_at, kill_requested = "", deadline, False
    while record.is_alive():
        now = time.monotonic()
        current = datadir.read_record(data_dir)
        if current is not None and current.stopping != progress:
            progress, last_progress_at = current.stopping, max(now, deadline)
        if progress != datadir.STOPPING:
            printer.report(progress)
        if now > deadline and not kill_requested and progress:
            kill_requested = True
            with suppress(ProcessLookupError):
                os.kill(record.pid, signal.SIGINT)
        if now > last_progress_at + SILENT_SECONDS:
            raise CommandError(
                f"podium down: process {record.pid} does not stop ({progress or 'no progress'}); "
                f"`kill -9 {record.pid}` loses no data"
            )
        time.sleep(POLL_SECONDS)
