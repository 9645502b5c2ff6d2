"""``podium down``: stop the daemon and, without ``--keep-containers``, its containers."""

from __future__ import annotations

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
from orchestrator.cluster.host import shutdown_request
from orchestrator.daemon import datadir
from orchestrator.daemon.progress import ProgressPrinter, format_duration

GRACE_SECONDS = 60
"""The default limit on the grace period of pods when the daemon stops. Most pods ask for 30 s."""
MAX_GRACE_SECONDS = 600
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
    if not text.isdecimal() or int(text) > MAX_GRACE_SECONDS:
        raise argparse.ArgumentTypeError(f"expected 0 to {MAX_GRACE_SECONDS}, found {text!r}")
    return int(text)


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
    record = datadir.read_record(data_dir)
    is_node = datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.NODE
    up = format_podium_command("join --detach" if is_node else "up", options.data_dir)
    down = format_podium_command("down", options.data_dir)
    orphans_hint = f"pods of a killed daemon go on: `{up}` adopts them, and `{down}` then ends them"
    if record is None and (pid := datadir.read_process_id(data_dir)) is not None:
        return stop_starting_daemon(options, data_dir, pid)
    if record is None:
        hint = f"; {orphans_hint}" if was_killed(data_dir) else ""
        if not hint and datadir.has_kept_pods(data_dir):
            hint = f"; pods that its last stop has kept may still run: `{up}` adopts them, and `{down}` then ends them"
        print(f"Podium is not running in {data_dir}{hint}")
        return 0
    began = time.monotonic()
    if not record.stopping:  # A second signal would kill the pods.
        if options.shutdown:
            shutdown_request.request_shutdown(data_dir, record.pid)
        os.kill(record.pid, signal.SIGTERM if options.keep_containers else signal.SIGINT)
    default_grace = MAX_GRACE_SECONDS if options.shutdown else GRACE_SECONDS
    deadline = began + (default_grace if options.grace_period is None else options.grace_period)
    wait_for_exit(record, data_dir, deadline, format_podium_command("down --grace-period 0", options.data_dir))
    if was_killed(data_dir):
        raise CommandError(f"podium down: process {record.pid} crashed or was killed while it stopped; {orphans_hint}")
    if not options.keep_containers:
        end_pods_of_former_nodes(data_dir, record.nodes)
    containers_note = " · its containers keep running" if options.keep_containers else ""
    print(
        f"Podium is down after {format_duration(time.monotonic() - began)}{containers_note} · "
        f"data in {data_dir} ({format_podium_command('reset', options.data_dir)} deletes it)"
    )
    return 0


def stop_starting_daemon(options: argparse.Namespace, data_dir: Path, pid: int) -> int:
    """Stop a daemon that has not become ready, such as a member that waits for a majority."""
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGTERM)
    deadline = time.monotonic() + SILENT_SECONDS
    while datadir.read_process_id(data_dir) == pid:
        if time.monotonic() > deadline:
            raise CommandError(f"podium down: process {pid} does not stop; `kill -9 {pid}` loses no data")
        time.sleep(POLL_SECONDS)
    if not options.keep_containers:
        end_pods_of_former_nodes(data_dir, 0)
    print(f"Podium is down before it became ready · data in {data_dir}")
    return 0


def end_pods_of_former_nodes(data_dir: Path, nodes: int) -> None:
    """End the pods of nodes that only an earlier daemon ran. Raises ``CommandError``."""
    if sum(1 for folder in data_dir.glob("nodes/*") if folder.is_dir()) <= nodes:
        return
    import asyncio

    from orchestrator.cluster.cleanup import remove_orphaned_pods
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        asyncio.run(remove_orphaned_pods(data_dir.expanduser().absolute()))
    except RuntimeFailure as failure:
        raise CommandError(f"podium down: pods of former nodes may still run: {failure.message}") from failure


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
            os.kill(record.pid, signal.SIGINT)
        if now > last_progress_at + SILENT_SECONDS:
            raise CommandError(
                f"podium down: process {record.pid} does not stop ({progress or 'no progress'}); "
                f"`kill -9 {record.pid}` loses no data"
            )
        time.sleep(POLL_SECONDS)
