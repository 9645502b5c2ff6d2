"""Stops the pods that an earlier daemon left behind, and saves their exits and logs before they are removed."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from actors.log import Log
from orchestrator.cluster.nodes.stopping import RemovalProgress, remove_all_pods, signal_containers
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, CRI_DIRECTORY, compute_owner_hash
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine

log = Log(name="orchestrator.nodes")


async def stop_orphaned_pods(data_dir: Path, engine: DockerEngine | None, seconds: float) -> None:
    """Give all containers their stop signal and ``seconds`` to exit, then remove their pods. No hooks run."""

    async def stop_pods(runtime: Runtime, archive: ContainerArchive) -> None:
        try:
            if runtime.name == "process":
                await runtime.start(lambda uid: None)
            await signal_containers(runtime, seconds)
            await remove_all_pods(runtime, RemovalProgress(), archive)
        except (RuntimeFailure, OSError) as failure:
            log.warning("pods were not stopped gracefully", reason=str(failure))
        finally:
            await runtime.close()

    async with asyncio.TaskGroup() as group:
        for folder in await asyncio.to_thread(lambda: sorted(data_dir.glob("nodes/*/"))):
            for runtime in _open_runtimes(folder, f"{compute_owner_hash(data_dir)}-{folder.name}", engine):
                group.create_task(stop_pods(runtime, ContainerArchive(folder / "volumes")))


async def archive_orphaned_pods(data_dir: Path, engine: DockerEngine | None) -> None:
    """Add the pods of all nodes to their archives. After a failure, the kubelet has only its earlier records."""
    for folder in await asyncio.to_thread(lambda: sorted(data_dir.glob("nodes/*/"))):
        archive = ContainerArchive(folder / "volumes")
        for runtime in _open_runtimes(folder, f"{compute_owner_hash(data_dir)}-{folder.name}", engine):
            try:
                if runtime.name == "process":  # The other runtimes can be read without preparing their engine.
                    await runtime.start(lambda uid: None)
                for pod in await runtime.pods():
                    await archive.save_pod(runtime, pod)
            except (RuntimeFailure, OSError) as failure:
                log.warning("the exits of containers were not recorded", node=folder.name, reason=str(failure))
            finally:
                await runtime.close()


def _open_runtimes(folder: Path, owner: str, engine: DockerEngine | None) -> Iterator[Runtime]:
    """The runtimes that the node with this directory has used."""
    if any(folder.glob("pods/*")):
        from orchestrator.kubelet.runtime.process.images import ImagePrograms
        from orchestrator.kubelet.runtime.process.network import LoopbackNetwork
        from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime

        yield ProcessRuntime(folder / "pods", ImagePrograms(), LoopbackNetwork())
    if engine is not None and any(folder.glob(f"{CONTAINERS_DIRECTORY}/*")):
        from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime

        yield DockerRuntime(owner, folder / CONTAINERS_DIRECTORY, engine)
    socket_file = folder / CRI_DIRECTORY / "socket"
    if socket_file.exists() and (socket := Path(socket_file.read_text())).exists():
        from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

        yield CriRuntime(owner, folder / CRI_DIRECTORY, socket)
