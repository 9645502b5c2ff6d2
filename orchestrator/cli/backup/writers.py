"""Finds the running pods that may write local volumes, and pauses them. The daemon need not run."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cluster.backup_policy import PAUSE_NOTICE
from orchestrator.cluster.cleanup import find_docker_engine
from orchestrator.cluster.owner_labels import CRI_DIRECTORY, PODMAN_MARKER, compute_owner_hash
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.pausing import PodContainers
from orchestrator.kubelet.runtime.process.shim_tree import start_ticks
from orchestrator.kubelet.volumes import pauses
from orchestrator.kubelet.volumes.holds import BACKUP, hold_volume

STOP_REMEDY = "stop the pods of the volume, or the cluster with `podium down`"


class Writer(NamedTuple):
    """A pod. ``folder`` has its volumes, and belongs to a node of the daemon in ``daemon_dir``."""

    daemon_dir: Path
    folder: Path
    title: str


class VolumeGroup(NamedTuple):
    """Volumes that are read at one instant because pods connect them, such as the tables and the log of a database."""

    volumes: dict[str, Path]
    writers: list[Writer]


def group_volumes(daemon_dirs: Sequence[Path], volumes: Mapping[str, Path]) -> list[VolumeGroup]:
    """The volumes without writers form the first group."""
    marks: dict[Path, list[Path]] = defaultdict(list)
    for daemon_dir in daemon_dirs:
        for mark in sorted(daemon_dir.glob(f"nodes/*/volumes/*/{pauses.WRITTEN_VOLUMES}/*")):
            marks[mark.parent.parent].append(mark)
    groups: list[VolumeGroup] = []
    for folder, files in marks.items():
        with suppress(FileNotFoundError):
            own = {name: path for name, path in volumes.items() if any(path.name == file.name for file in files)}
            group = VolumeGroup(own, [Writer(folder.parents[3], folder, files[0].read_text())])
            for other in [other for other in groups if other.volumes.keys() & own.keys()]:
                groups.remove(other)
                group = VolumeGroup(other.volumes | group.volumes, other.writers + group.writers)
            groups.append(group)
    unused = {name: path for name, path in volumes.items() if all(name not in group.volumes for group in groups)}
    return [group for group in (VolumeGroup(unused, []), *groups) if group.volumes]


@contextmanager
def pause_writers(group: VolumeGroup) -> Iterator[None]:
    """Also keeps containers from starting with the volumes. Raises ``BackupError``."""
    with ExitStack() as stack:
        for directory in group.volumes.values() if group.writers else ():
            with suppress(OSError):  # The disk may be full or read-only.
                stack.enter_context(hold_volume(directory, BACKUP))
        running = {writer: found for writer in group.writers if (found := _find_containers(writer)) != PodContainers()}
        if running:
            stack.enter_context(_guard_pauses([writer.folder for writer in running]))
        for writer, containers in running.items():
            stack.enter_context(_pause_writer(writer, containers))
        yield


@contextmanager
def _pause_writer(writer: Writer, containers: PodContainers) -> Iterator[None]:
    print_warning(f"{PAUSE_NOTICE} {writer.title} while its volumes are read")
    try:
        with ExitStack() as stack:
            try:
                stack.enter_context(pauses.pause_pod(writer.folder, containers))
            except FileNotFoundError:
                pass  # The pod has just been removed.
            except (OSError, RuntimeFailure) as error:
                raise BackupError(f"cannot pause the pod {writer.title}: {error}; {STOP_REMEDY}") from error
            yield
    except RuntimeFailure as failure:
        raise BackupError(f"cannot resume the pod {writer.title}: {failure}; its node keeps trying") from failure


@contextmanager
def _guard_pauses(folders: Collection[Path]) -> Iterator[None]:
    """Run a process that resumes the pods if this command is killed. It outlasts the signals that end a service."""
    command = [sys.executable, "-P", "-m", pauses.__name__, *map(str, folders)]
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGHUP, signal.SIGINT, signal.SIGTERM))
    try:
        guard = subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    with guard:
        try:
            yield
        finally:
            if not any(map(pauses.is_paused, folders)):
                guard.kill()


def _find_containers(writer: Writer) -> PodContainers:
    """An engine that does not answer usually runs nothing. If it does, the backup notices the writes."""
    owners = tuple(f"{compute_owner_hash(path)}-" for path in (writer.daemon_dir, writer.daemon_dir.resolve()))
    with suppress(OSError, RuntimeFailure):
        match read_last_runtime(writer.daemon_dir):
            case "process":
                return _find_shim(writer.folder.parent.with_name("pods") / writer.folder.name)
            case "docker":
                return asyncio.run(_find_engine_containers(writer, owners))
            case "cri":
                return asyncio.run(_find_cri_containers(writer, owners))
    return PodContainers()


def _find_shim(folder: Path) -> PodContainers:
    from orchestrator.kubelet.runtime.process.pod_files import shim_pid
    from orchestrator.kubelet.runtime.process.shim_client import is_shim_listening

    if not is_shim_listening(folder):
        return PodContainers()
    return PodContainers(shims=[(pid := shim_pid(folder), start_ticks(pid))])


async def _find_engine_containers(writer: Writer, owners: tuple[str, ...]) -> PodContainers:
    from orchestrator.kubelet.runtime.docker.engine import disconnect, translate_engine_errors
    from orchestrator.kubelet.runtime.docker.specification import CONTAINER_LABEL, OWNER_LABEL, POD_UID

    found, is_podman = PodContainers(), (writer.daemon_dir / PODMAN_MARKER).exists()
    if is_podman and writer.daemon_dir.stat().st_uid != os.geteuid():  # Each user has a Podman of their own.
        return found
    if (engine := find_docker_engine(writer.daemon_dir)) is None:
        return found
    docker, filters = engine.connect(), json.dumps({"label": [f"{POD_UID}={writer.folder.name}"]})
    try:
        with translate_engine_errors("EngineFailed"):
            for container in await docker.containers.list(filters=filters):
                if CONTAINER_LABEL not in container["Labels"] or not container["Labels"][OWNER_LABEL].startswith(
                    owners
                ):
                    continue
                if not is_podman:
                    found.docker_ids.append(container.id)
                elif pid := (await container.show())["State"]["Pid"]:
                    found.programs.append((pid, start_ticks(pid)))
    finally:
        await disconnect(docker)
    return found


async def _find_cri_containers(writer: Writer, owners: tuple[str, ...]) -> PodContainers:
    from orchestrator.kubelet.runtime.cri import api_pb2 as api
    from orchestrator.kubelet.runtime.cri.client import CriClient
    from orchestrator.kubelet.runtime.cri.exec_processes import is_in_container
    from orchestrator.kubelet.runtime.cri.parsing import parse_pid
    from orchestrator.kubelet.runtime.cri.specification import OWNER_LABEL, POD_UID

    client = CriClient(Path((writer.folder.parent.with_name(CRI_DIRECTORY) / "socket").read_text()))
    found, reason = PodContainers(), "EngineFailed"
    try:
        sandboxes = (await client.call("ListPodSandbox", api.ListSandboxes(), api.Sandboxes, reason=reason)).items
        own = {
            sandbox.id
            for sandbox in sandboxes
            if sandbox.labels[POD_UID] == writer.folder.name and sandbox.labels[OWNER_LABEL].startswith(owners)
        }
        listed = await client.call("ListContainers", api.ListContainers(), api.Containers, reason=reason)
        for container in listed.containers:
            if container.pod_sandbox_id in own and container.state == api.RUNNING:
                request = api.ContainerStatusRequest(container_id=container.id, verbose=True)
                reply = await client.call("ContainerStatus", request, api.ContainerStatusReply, reason=reason)
                if is_in_container(pid := parse_pid(reply.info), container.id):
                    found.programs.append((pid, start_ticks(pid)))
    finally:
        client.close()
    return found
