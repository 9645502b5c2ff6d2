"""Removes what a cluster leaves behind: a killed daemon's containers, processes, memory and network; root's files."""

import asyncio
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.network.nftables_rules import release_rules
from orchestrator.cluster.network.service_range import read_stored_ranges
from orchestrator.cluster.owner_labels import (
    CONTAINERS_DIRECTORY,
    CRI_DIRECTORY,
    NETWORK_DIRECTORY,
    PODMAN_MARKER,
    SWITCH_DIRECTORY,
    compute_owner_hash,
)
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine


async def remove_orphaned_pods(directory: Path, *, archive: bool = True) -> int:
    """End the pods of a killed daemon and free what they used. Returns the number of removed containers.

    With ``archive``, their exits and logs are saved for the next start. Raises ``RuntimeFailure`` if the engine or
    runtime does not answer.
    """
    engine = find_docker_engine(directory)
    if archive:
        from orchestrator.cluster.nodes.orphans import archive_orphaned_pods

        await archive_orphaned_pods(directory, engine)
    removed = 0
    if engine is not None:
        from orchestrator.kubelet.runtime.docker.cleanup import remove_containers
        from orchestrator.kubelet.runtime.docker.network.pod_network import remove_network

        removed = await remove_containers(engine, compute_owner_hash(directory), directory)
        await remove_network(engine, compute_owner_hash(directory))
    removed += await _remove_cri_pods(directory)
    await _end_processes(directory)
    await release_volume_mounts(directory, engine)
    return removed


async def _remove_cri_pods(directory: Path) -> int:
    socket_paths = await asyncio.to_thread(
        lambda: [file.read_text() for file in directory.glob(f"nodes/*/{CRI_DIRECTORY}/socket")]
    )
    sockets = [socket for socket in map(Path, set(socket_paths)) if socket.exists()]
    if not sockets:
        return 0
    from orchestrator.kubelet.runtime.cri.cleanup import remove_pods

    return sum([await remove_pods(socket, compute_owner_hash(directory)) for socket in sockets])


async def _end_processes(directory: Path) -> None:
    from orchestrator.kubelet.runtime.process.pod_files import end_shim

    for folder in await asyncio.to_thread(lambda: sorted(directory.glob("nodes/*/pods/*"))):
        await asyncio.to_thread(end_shim, folder)
    await release_network(directory)


async def release_network(directory: Path) -> None:
    """Remove a cluster's bridge or switch, its routes and its firewall rules. Raises ``OSError``."""
    from orchestrator.cluster.network.monitor import remove_pod_route
    from orchestrator.cluster.network.node_addresses import NodeAddresses
    from orchestrator.cluster.network.pod_rules import remove_service_input_rules
    from orchestrator.cluster.network.switch.network import end_switch
    from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
    from orchestrator.machine_network.usage import has_interface
    from orchestrator.network.proxy.addresses import RoutedAddresses
    from orchestrator.network.routes.kernel import KernelRoutes

    await asyncio.to_thread(end_switch, directory / SWITCH_DIRECTORY)
    bridge = BridgeNetwork(str(directory))
    if has_interface(bridge.name):
        await bridge.release(keep=False)
    if os.geteuid() == 0:
        await asyncio.to_thread(remove_service_input_rules, directory)
        await asyncio.to_thread(remove_pod_route, str(directory))
        await asyncio.to_thread(KernelRoutes(str(directory)).replace, {})
        await release_rules(directory)
        await RoutedAddresses(owner=str(directory)).release()
        await NodeAddresses(str(directory)).release()


async def release_volume_mounts(directory: Path, engine: DockerEngine | None) -> None:
    """Free the memory of ``emptyDir`` volumes and unmount all others. Raises ``RuntimeFailure``."""
    from orchestrator.kubelet.volumes.memory import release_all_memory_volumes, unmount_node_volumes

    await delete_trees(await asyncio.to_thread(release_all_memory_volumes, directory), engine)
    await asyncio.to_thread(unmount_node_volumes, directory)


async def delete_trees(folders: Sequence[Path], engine: DockerEngine | None) -> None:
    """Delete directories, if necessary through the engine. Raises ``RuntimeFailure`` if something remains."""
    from orchestrator.kubelet.runtime.docker.tool import try_remove_locally

    if engine is not None:
        from orchestrator.kubelet.runtime.docker.cleanup import remove_trees

        await remove_trees(engine, folders)
        return
    remaining = [str(folder) for folder in folders if not await asyncio.to_thread(try_remove_locally, folder)]
    if remaining:
        raise RuntimeFailure("RemoveFailed", f"{', '.join(remaining)}: there are files of another user")


def find_docker_engine(directory: Path) -> DockerEngine | None:
    """The engine in which the nodes of a data directory had their containers; None if there is none."""
    if not any(directory.glob(f"nodes/*/{CONTAINERS_DIRECTORY}")) and not read_stored_ranges(
        directory / NETWORK_DIRECTORY
    ):
        return None
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine
    from orchestrator.kubelet.runtime.docker.podman import start_podman

    if (directory / PODMAN_MARKER).exists():
        return DockerEngine(start_podman()) if shutil.which("podman") else None
    try:
        engine = DockerEngine()
    except ValueError as failure:
        raise RuntimeFailure("EngineFailed", str(failure)) from failure
    return None if engine.address.socket is not None and not engine.address.socket.exists() else engine
