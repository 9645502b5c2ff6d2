"""The steps of starting that the daemons of a control plane and of a joined machine have in common."""

import asyncio
import os
import select
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.disk_reserve import DiskReserve
from orchestrator.cluster.nodes.engines import describe_way_to_containers
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.daemon import runtime_choice
from orchestrator.daemon.datadir import DaemonRecord, read_process_id, restrict_private_entries
from orchestrator.daemon.log_file import DaemonLogFile
from orchestrator.daemon.setting_changes import check_runtime_endpoint
from orchestrator.daemon.systemd import ServiceNotifier, WatchdogPinger

if TYPE_CHECKING:
    from actors import System
    from orchestrator.client.informers import Informers


def check_not_abandoned(data_dir: Path, ready_fd: int | None) -> None:
    """Raise ``StartError`` if the launching command has ended before it recorded this process.

    ``podium down`` may have run since then, and has found no daemon.
    """
    if ready_fd is not None:
        poller = select.poll()
        poller.register(ready_fd, select.POLLERR)
        if poller.poll(0) and read_process_id(data_dir) != os.getpid():
            raise StartError("the command that launched the daemon was interrupted")


def prepare_start(config: ClusterConfig, notifier: ServiceNotifier, *, detached: bool) -> tuple[ClusterConfig, str]:
    """Prepare the data directory and the engine. Raises ``StartError``.

    Returns ``config`` with the runtime of the last start, and a note for the user about the choice of the runtime.
    """
    from actors.log import Log
    from orchestrator.cluster.nodes.podman_choice import select_podman

    def report_wait(message: str) -> None:
        Log(name="orchestrator.daemon").warning(message)
        notifier.notify(f"STATUS={message}")

    assert config.data_dir is not None
    restrict_private_entries(config.data_dir)
    DiskReserve(config.data_dir).release_if_full()
    with suppress(OSError):
        DaemonLogFile(config.data_dir).append(b"")  # `podium logs --daemon --follow` needs the file.
    seconds = runtime_choice.DETACHED_WAIT_SECONDS if detached else runtime_choice.FOREGROUND_WAIT_SECONDS
    last_runtime = runtime_choice.read_last_runtime(config.data_dir)
    note = asyncio.run(select_podman(config, last_runtime))
    if config.runtime == "auto" and last_runtime == "process":
        note = f"as at the last start; {describe_way_to_containers(config)}"
    config = asyncio.run(runtime_choice.resume_runtime(config, seconds, report_wait))
    check_runtime_endpoint(config)
    return config, note


async def open_node_ports(system: System, informers: Informers, config: ClusterConfig, names: Iterable[str]) -> None:
    """Keep the machine's firewall open for the pods of the nodes ``names``, if this daemon may change it."""
    from orchestrator.cluster.network.node_openings import NodePortOpener
    from orchestrator.cluster.specs import build_component_spec

    if config.kernel and config.runtime != "simulated":
        await system.spawn(build_component_spec(NodePortOpener, "node-openings", informers, config.data_dir, names))


async def announce_start(
    system: System, config: ClusterConfig, record: DaemonRecord, notifier: ServiceNotifier
) -> None:
    """Record the runtime for the next start, supervise Podman, and tell the service manager that the daemon is up."""
    from orchestrator.cluster.specs import build_component_spec
    from orchestrator.kubelet.runtime.docker.podman import PodmanKeeper

    assert config.data_dir is not None
    runtime_choice.save_runtime(config.data_dir, record.runtime)
    if record.runtime == "docker" and (config.data_dir / PODMAN_MARKER).exists():
        await system.spawn(build_component_spec(PodmanKeeper, "podman"))
    if notifier.watchdog_seconds:
        await system.spawn(build_component_spec(lambda: WatchdogPinger(notifier), "watchdog"))
    notifier.notify("READY=1", f"STATUS={record.startup_message(record.startup_seconds)}")
