"""The local volumes of a backup: those that this machine holds, those that it lacks, and restoring only volumes."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path

from orchestrator.api.volumes import (
    get_volume_path,
    has_provisioned_directory,
    list_volume_nodes,
)
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.cli.backup.errors import BackupError
from orchestrator.daemon.datadir import DataDirContents
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import create_private_directory, sync_directory
from orchestrator.store.backup import read_snapshot_values

VOLUME_KEYS = resource_prefix("", "persistentvolumes")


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


def list_replaced_volumes(staging: Path, data_dir: Path) -> list[Path]:
    """The volumes in ``data_dir`` that the volumes in ``staging`` would replace."""
    paths = (data_dir / CLAIMS_DIRECTORY / path.name for path in sorted(staging.glob(f"{CLAIMS_DIRECTORY}/*")))
    return [path for path in paths if os.path.lexists(path)]


def install_volumes(staging: Path, data_dir: Path) -> list[str]:
    """Move the volumes of ``staging`` into place, and volumes of the same names aside. Other volumes stay.

    After a crash a volume is the old volume, the restored volume or missing. Returns notes for the user.
    """
    root, notes = data_dir / CLAIMS_DIRECTORY, []
    create_private_directory(root)
    # The directory may be on another disk, so the volumes are copied there before any volume is replaced.
    with tempfile.TemporaryDirectory(prefix=".restore-", dir=root) as scratch:
        volumes = sorted(staging.glob(f"{CLAIMS_DIRECTORY}/*"))
        replaced = list_replaced_volumes(staging, data_dir)
        _move_directories(volumes, Path(scratch))
        if replaced:
            aside = Path(tempfile.mkdtemp(prefix=f"replaced-{datetime.now(UTC):%Y%m%dT%H%M%SZ}-", dir=data_dir))
            _move_directories(replaced, aside / CLAIMS_DIRECTORY)
            notes.append(f"the volumes that were there before are in {aside}; delete them when you no longer need them")
        for path in volumes:
            Path(scratch, path.name).rename(root / path.name)
    sync_directory(root)
    return notes


def _move_directories(paths: list[Path], target: Path) -> None:
    """Unlike ``shutil.move``, ``mv`` keeps owners, hard links and holes when it copies to another disk."""
    create_private_directory(target)
    for path in paths:
        result = subprocess.run(["mv", "--", path, target], capture_output=True, text=True)
        if result.returncode:
            raise BackupError(f"cannot move {path} to {target}: {result.stderr.strip().splitlines()[0]}")
    if paths and target.stat().st_dev != paths[0].parent.stat().st_dev:
        os.sync()
