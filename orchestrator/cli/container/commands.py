"""What ``podium down``, ``reset``, ``status``, ``list`` and ``logs`` do for a daemon in a container."""

import argparse
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from orchestrator.cli.container.daemon import RUNNING, DaemonContainer
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.daemon.progress import format_duration

STOPPED_STATES = ("", "created", "exited", "dead")


def run_down(options: argparse.Namespace) -> int:
    if options.keep_containers:
        message = "podium down: --keep-containers cannot work, because the pods run inside the daemon's container"
        raise CommandError(message, code=2)
    container, began = DaemonContainer.load(options.data_dir), time.monotonic()
    if container.query_state() in STOPPED_STATES:
        print(f"Podium is not running in the {container.describe()}")
        return 0
    grace_period = [] if options.grace_period is None else [f"--grace-period={options.grace_period}"]
    stop_container(container, [*grace_period, *(["--shutdown"] if options.shutdown else [])])
    print(
        f"Podium is down after {format_duration(time.monotonic() - began)} · "
        f"data in the volume {container.name} ({format_podium_command('reset', options.data_dir)} deletes it)"
    )
    return 0


def stop_container(container: DaemonContainer, down_options: Sequence[str] = ()) -> None:
    for line in container.stop(down_options):
        print(line, flush=True)


def find_stopped_container(data_dir: Path, *, force: bool) -> DaemonContainer | None:
    """The container that ``podium reset`` must delete. Raises ``CommandError`` if it runs.

    If the record is damaged or the engine does not answer, the result is None with ``force``, and otherwise an error.
    """
    try:
        container = DaemonContainer.load(data_dir)
        state = container.query_state()
    except CommandError as error:
        if not force:
            hint = "" if "--force" in str(error) else " (--force forgets the cluster without its engine)"
            raise CommandError(f"{error}{hint}") from error
        print("podium reset: the cluster's container and volume may remain on the engine", file=sys.stderr)
        return None
    if state not in STOPPED_STATES:
        down = format_podium_command("down", data_dir)
        raise CommandError(f"podium reset: Podium runs in the {container.describe()}; `{down}` first")
    return container


def delete_container_and_volume(container: DaemonContainer) -> None:
    container.remove()
    if container.has_volume():
        container.engine.run("volume", "rm", container.name)


def require_running_container(data_dir: Path) -> DaemonContainer:
    """The container, with current kubeconfigs on this machine. Raises ``CommandError`` unless its daemon is ready."""
    container = DaemonContainer.load(data_dir)
    if container.query_state() != RUNNING:
        up = format_podium_command("up", data_dir)
        raise CommandError(f"Podium is not running in the {container.describe()}; `{up}` starts it")
    if container.read_daemon_record() is None:
        raise CommandError(f"Podium is starting in the {container.describe()}")
    container.copy_kubeconfig()
    return container


def describe_container_cluster(data_dir: Path) -> dict[str, Any]:
    """The status, the runtime and the number of nodes, for ``podium list``."""
    daemon = None
    try:
        container = DaemonContainer.load(data_dir)
        if container.query_state() in STOPPED_STATES:
            status = "stopped"
        elif (daemon := container.read_daemon_record()) is None:
            status = "starting"
        else:
            status = "stopping" if daemon.stopping else "degraded" if daemon.degradations else "running"
    except CommandError:
        status = "unreachable"
    return {"status": status, "runtime": "docker", "nodes": daemon.nodes if daemon else 0}


def print_container_log(options: argparse.Namespace, data_dir: Path) -> int:
    values = {
        "--tail": options.tail,
        "--since": options.since and f"{options.since}s",
        "--since-time": options.since_time,
    }
    log_options = [f"{name}={value}" for name, value in values.items() if value or (name == "--tail" and value == 0)]
    for line in DaemonContainer.load(data_dir).stream_log([*log_options, *(["--follow"] if options.follow else [])]):
        print(line, flush=options.follow)
    return 0
