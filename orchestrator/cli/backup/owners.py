"""Decides who owns restored files, and which engine the restored cluster uses.

Keys, settings and state belong to the owner of the data directory, also if root restores them. The files of volumes
keep the owners that containers saw, or the restore fails.
"""

import os
import pwd
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from orchestrator.cli.backup.attributes import FileAttributes, apply_attributes, find_machine_id, translate_owners
from orchestrator.cli.backup.engine import VolumeEngine
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.manifest import Manifest
from orchestrator.cli.backup.unpacking import ExtractedVolumes
from orchestrator.cluster.nodes.engines import check_docker
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, PODMAN_MARKER
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.kubelet.runtime.docker.podman import may_use_podman
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY

Owner = tuple[int, int]
"""A user and a group."""


def find_other_owner(data_dir: Path) -> Owner | None:
    """If root restores into the directory of a user, that user.

    A new directory belongs to the owner of its parent, unless it lies outside that user's home directory.
    """
    existing = next(path for path in (data_dir, *data_dir.parents) if path.exists())
    status = existing.stat()
    if os.geteuid() != 0 or status.st_uid == 0:
        return None
    with suppress(KeyError):  # A user need not have an account.
        home = Path(pwd.getpwuid(status.st_uid).pw_dir)
        if existing != data_dir and not existing.resolve().is_relative_to(home.resolve()):
            return None
    return status.st_uid, status.st_gid


def give_to_owner(paths: Iterable[Path], owner: Owner | None) -> None:
    if owner is not None:
        for path in paths:
            os.chown(path, *owner, follow_symlinks=False)


def list_own_files(folder: Path) -> list[Path]:
    """The paths below a data directory, except for the volumes."""
    paths: list[Path] = []
    for parent, directories, files in os.walk(folder):
        paths += [Path(parent, name) for name in (*directories, *files)]
        if Path(parent) == folder and CLAIMS_DIRECTORY in directories:
            directories.remove(CLAIMS_DIRECTORY)
    return paths


def choose_podman(staging: Path, data_dir: Path) -> bool:
    """Whether the cluster in ``staging`` runs on Podman's API service once it is in ``data_dir``.

    The archive may come from a machine with another engine, and archives of 0.7.0 do not name the engine.
    """
    if read_last_runtime(staging) != "docker" or not shutil.which("podman"):
        return False
    if any(data_dir.glob(f"nodes/*/{CONTAINERS_DIRECTORY}")):  # The images are in the engine that has run here.
        return (data_dir / PODMAN_MARKER).exists()
    return (staging / PODMAN_MARKER).exists() or (may_use_podman() and check_docker() is not None)


def restore_attributes(
    volumes: ExtractedVolumes, engine: VolumeEngine, *, has_containers: bool, owner: Owner | None
) -> None:
    """Give the extracted files of volumes their attributes. ``owner`` is that of ``find_other_owner``."""
    root, manifest, entries, author = volumes
    user = os.geteuid(), os.getegid()
    if not entries:
        return
    if os.geteuid() == 0:
        apply_attributes(root, _translate_for_user(entries, manifest, owner, engine) if owner else entries)
        return
    is_own = manifest.id_maps is None and all((entry.uid, entry.gid) == user for entry in entries)
    try:
        if has_containers and not is_own:
            engine.apply_attributes(root, entries, None if manifest.id_maps else author)
        else:  # Pods that are processes run as the daemon's user.
            apply_attributes(root, translate_owners(entries, lambda i, id_: user[i] if id_ == author[i] else id_))
    except BackupError as error:
        remedy = "make the engine work, with these IDs among its subordinate IDs, or " if has_containers else ""
        raise BackupError(f"cannot keep the owners of the volumes' files: {error}; {remedy}restore as root") from error


def _translate_for_user(
    entries: list[FileAttributes], manifest: Manifest, owner: Owner, engine: VolumeEngine
) -> list[FileAttributes]:
    """Root knows the IDs that a user's rootless engine has only if the same user has made the archive."""
    if (id_maps := manifest.id_maps) is None:
        return entries
    if find_machine_id(id_maps[0], 0) not in ((owner[0],) if engine.is_podman else (owner[0], 0)):
        raise BackupError(
            f"the volumes come from another engine than that of the user {owner[0]}, who owns the data directory; "
            "restore as that user, which needs no root"
        )
    return translate_owners(entries, lambda i, number: find_machine_id(id_maps[i], number))
