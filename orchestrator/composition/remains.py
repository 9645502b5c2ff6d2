"""Removes what a cluster leaves behind: a killed daemon's containers, processes, memory and network; root's files."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.composition.owners import CONTAINERS, CRI, NETWORK, owner
from orchestrator.composition.rules import release_rules
from orchestrator.daemon.service_range import kept_ranges
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.docker.engine import Engine


async def end_pods(directory: Path) -> int:
    """End the pods of a killed daemon and free what they used. Returns the number of removed containers.

    Raises ``RuntimeFailure`` if the engine or runtime does not answer.
    """
    used = engine_of(directory)
    removed = 0
    if used is not None:
        from orchestrator.kubelet.runtime.docker.pod_network import remove_network
        from orchestrator.kubelet.runtime.docker.remains import remove_containers

        removed = await remove_containers(used, owner(directory))
        await remove_network(used, owner(directory))
    removed += await _remove_cri_pods(directory)
    await _end_processes(directory)
    await release_memory(directory, used)
    return removed


async def _remove_cri_pods(directory: Path) -> int:
    notes = await asyncio.to_thread(lambda: [file.read_text() for file in directory.glob(f"nodes/*/{CRI}/socket")])
    sockets = [socket for socket in map(Path, set(notes)) if socket.exists()]
    if not sockets:
        return 0
    from orchestrator.kubelet.runtime.cri.remains import remove_pods

    return sum([await remove_pods(socket, owner(directory)) for socket in sockets])


async def _end_processes(directory: Path) -> None:
    from orchestrator.kubelet.runtime.process.disk import end_shim

    for folder in await asyncio.to_thread(lambda: sorted(directory.glob("nodes/*/pods/*"))):
        await asyncio.to_thread(end_shim, folder)
    await release_network(directory)


async def release_network(directory: Path) -> None:
    """Remove a cluster's bridge, its routes to pods and nodes, and its firewall rules. Raises ``OSError``."""
    from orchestrator.composition.node_addresses import NodeAddresses
    from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
    from orchestrator.kubelet.runtime.process.firewall import disallow_services
    from orchestrator.routing.kernel import Kernel

    bridge = BridgeNetwork(str(directory))
    if os.path.exists(f"/sys/class/net/{bridge.name}"):  # noqa: ASYNC240
        await asyncio.to_thread(disallow_services, bridge.name, kept_ranges(directory))
        await bridge.release(keep=False)
    if os.geteuid() == 0:
        await asyncio.to_thread(Kernel(str(directory)).replace, {})
        await release_rules(directory)
        await NodeAddresses(str(directory)).release()


async def release_memory(directory: Path, used: Engine | None) -> None:
    """Free the memory of ``emptyDir`` volumes and unmount all others. Raises ``RuntimeFailure``."""
    from orchestrator.kubelet.volumes.memory import release_nodes, unmount_nodes

    await delete_trees(await asyncio.to_thread(release_nodes, directory), used)
    await asyncio.to_thread(unmount_nodes, directory)


async def delete_trees(folders: Sequence[Path], used: Engine | None) -> None:
    """Delete directories, if necessary through the engine. Raises ``RuntimeFailure`` if something remains."""
    from orchestrator.kubelet.runtime.docker.tool import removed_here

    if used is not None:
        from orchestrator.kubelet.runtime.docker.remains import remove_trees

        await remove_trees(used, folders)
        return
    left = [str(folder) for folder in folders if not await asyncio.to_thread(removed_here, folder)]
    if left:
        raise RuntimeFailure("RemoveFailed", f"{', '.join(left)}: there are files of another user")


def engine_of(directory: Path) -> Engine | None:
    """The engine in which the nodes of a data directory had their containers; None if there is none."""
    if not any(directory.glob(f"nodes/*/{CONTAINERS}")) and not kept_ranges(directory / NETWORK):
        return None
    from orchestrator.kubelet.runtime.docker.engine import Engine

    try:
        engine = Engine()
    except ValueError as failure:
        raise RuntimeFailure("EngineFailed", str(failure)) from failure
    return None if engine.address.socket is not None and not engine.address.socket.exists() else engine
