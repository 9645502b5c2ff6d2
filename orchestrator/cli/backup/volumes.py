"""The local volumes of a backup: those that this machine holds, those that it lacks, and moving their files."""

import os
import shutil
import subprocess
from collections.abc import Collection, Generator, Iterator
from contextlib import closing, contextmanager
from itertools import chain
from pathlib import Path

from orchestrator.api.volumes import (
    get_volume_path,
    has_provisioned_directory,
    list_volume_nodes,
)
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.cli.backup.attributes import IdMaps
from orchestrator.cli.backup.claims import VOLUME_KEYS
from orchestrator.cli.backup.engine import VolumeEngine
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.packing import pack_unchanged_volumes
from orchestrator.cli.backup.writers import group_volumes, pause_writers
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.daemon.datadir import DataDirContents
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import create_private_directory
from orchestrator.store.backup import read_snapshot_values


def list_volumes(contents: DataDirContents) -> dict[str, Path]:
    """The directory of each volume on this machine, by its name in the archive.

    Earlier releases could give a volume a directory at several members. A directory with files then gets the volume's
    name, and the other directories get the name of their member as a suffix.
    """
    roots = [folder / CLAIMS_DIRECTORY for folder in dict.fromkeys((contents.path, *contents.daemon_dirs))]
    directories = [path for root in roots if root.exists() for path in sorted(root.iterdir()) if _is_volume(path)]
    volumes: dict[str, Path] = {}
    for path in sorted(directories, key=lambda directory: not any(directory.glob("*"))):
        volumes[f"{path.name}.{path.parent.parent.name}" if path.name in volumes else path.name] = path
    return volumes


def _is_volume(path: Path) -> bool:
    return path.is_dir() and not path.name.startswith(".") and path.name != "lost+found"


@contextmanager
def open_volumes(
    contents: DataDirContents, volumes: dict[str, Path]
) -> Iterator[tuple[IdMaps | None, Iterator[bytes]]]:
    """Yield the maps for the manifest, and the members for ``volumes``, whose pods are paused while they are read.

    An ordinary user reads the volumes through the cluster's engine. If that does not work, readable files are enough.
    """
    volumes = {f"{CLAIMS_DIRECTORY}/{name}": path for name, path in volumes.items()}
    folders = [folder for folder in contents.daemon_dirs if read_last_runtime(folder) == "docker"]
    remedy = "run the backup as root"
    id_maps, engine = None, None
    if volumes and folders and os.geteuid() != 0:
        engine = VolumeEngine(is_podman=(folders[0] / PODMAN_MARKER).exists())
        try:
            with engine.read_volumes({}, contents.path) as (id_maps, _):
                pass
        except (BackupError, OSError) as error:
            id_maps, engine = None, None
            remedy = f"make the engine work, which reads the files of other users ({error}), or {remedy}"

    def pack_groups() -> Generator[bytes]:
        for group in group_volumes(contents.daemon_dirs, volumes):
            with pause_writers(group):
                if engine is None:
                    yield from _pack_readable_volumes(group.volumes, remedy)
                else:
                    with engine.read_volumes(group.volumes, contents.path) as (_, members):
                        yield from members

    with closing(pack_groups()) as members:
        yield id_maps, members


def _pack_readable_volumes(volumes: dict[str, Path], remedy: str) -> Iterator[bytes]:
    try:
        yield from pack_unchanged_volumes(volumes)
    except BackupError as error:
        if isinstance(error.__cause__, PermissionError):
            raise BackupError(f"{error}; {remedy}") from error
        raise


def list_uncovered_nodes(snapshot: Path, volume_names: Collection[str]) -> list[str]:
    """The nodes that have a local volume in the snapshot's state whose directory is not among ``volume_names``."""
    nodes: set[str] = set()
    for value in read_snapshot_values(snapshot)[0]:
        if value.key.startswith(VOLUME_KEYS):
            volume = to_encoded_object(value).decode()
            is_local = has_provisioned_directory(volume["metadata"].get("annotations") or {}, volume["spec"])
            path = get_volume_path(volume["spec"])
            if is_local and path and Path(path).name not in volume_names:
                nodes.update(list_volume_nodes(volume["spec"]))
    return sorted(nodes)


def move_directories(paths: list[Path], target: Path, data_dir: Path, engine: VolumeEngine) -> None:
    """Unlike ``shutil.move``, ``mv`` keeps owners, hard links and holes when it copies to another disk."""
    create_private_directory(target)
    for path in paths:
        is_copy = target.stat().st_dev != path.parent.stat().st_dev
        if os.geteuid() != 0 and (_has_other_owners(path) if is_copy else not os.access(path, os.W_OK)):
            engine.move(path, target, data_dir)
        elif (result := subprocess.run(["mv", "--", path, target], capture_output=True, text=True)).returncode:
            raise BackupError(f"cannot move {path} to {target}: {result.stderr.strip().splitlines()[0]}")
    if paths and target.stat().st_dev != paths[0].parent.stat().st_dev:
        os.sync()


def _has_other_owners(folder: Path) -> bool:
    statuses = (path.lstat() for path in chain([folder], folder.rglob("*")))
    return any((status.st_uid, status.st_gid) != (os.geteuid(), os.getegid()) for status in statuses)


def remove_extracted_files(folder: Path, engine: VolumeEngine) -> None:
    """Delete a folder in which the directories of volumes may be read-only, or belong to other users."""
    if not folder.exists():
        return
    try:
        for parent, directories, _ in os.walk(folder):
            for path in (Path(parent, name) for name in directories):
                if not path.is_symlink():
                    path.chmod(0o700)
        shutil.rmtree(folder)
    except PermissionError:
        engine.remove_tree(folder)
