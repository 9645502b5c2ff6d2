"""Creates a backup. The state is saved before the volumes, so every volume that the state names already exists."""

import time
from collections.abc import Generator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import IO, NamedTuple

import msgspec

from orchestrator.cli.backup.encryption import encrypt_chunks, load_or_create_keys
from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cli.backup.locations import delete_old_archives, format_archive_name, open_folder, split_location
from orchestrator.cli.backup.locking import lock_data_dir
from orchestrator.cli.backup.manifest import CLUSTER_PATHS, KEYS_DIRECTORY, MANIFEST_FILE, SNAPSHOT_FILE, Manifest
from orchestrator.cli.backup.packing import compress_archive, pack_bytes, pack_open_file
from orchestrator.cli.backup.settings import ETCD_CONFIG_FILE, ClusterSettings, FileContents, load_settings, read_tree
from orchestrator.cli.backup.state import list_member_nodes, save_state
from orchestrator.cli.backup.volumes import list_uncovered_nodes, list_volumes, open_volumes
from orchestrator.cli.clusters.files import check_readable
from orchestrator.cluster.backup_policy import RETENTION_WARNING
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.daemon.datadir import DataDirContents, DataDirKind, inspect_data_dir
from orchestrator.daemon.joining.membership_file import read_membership
from orchestrator.pki.errors import PkiError
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.private_files import create_scratch_directory
from orchestrator.version import __version__


class CreatedBackup(NamedTuple):
    location: str
    size: int
    node: str
    """The joined node whose volumes are all that the archive has; empty for the backup of a cluster."""


def create_backup(
    data_dir: Path, location: str, *, volumes: bool, keep: int | None, key_file: Path | None, s3_endpoint: str
) -> CreatedBackup:
    """Raises ``BackupError`` and ``OSError``, but only if no archive was stored."""
    _inspect_cluster(data_dir, volumes=volumes)
    folder_location, name = split_location(location)
    if name and keep is not None:
        raise BackupError(f"--keep needs a directory, but {location} names a file; end it with a slash")
    folder = open_folder(folder_location, s3_endpoint)
    keys = load_or_create_keys(key_file) if key_file is not None else None
    with lock_data_dir(data_dir):
        contents, now = _inspect_cluster(data_dir, volumes=volumes), time.time()
        node = membership.name if (membership := read_membership(data_dir)) else ""
        if not node:
            _check_keys(contents, deletes_archives=keep is not None)
        name = name or format_archive_name(
            data_dir, now, rotated=keep is not None, encrypted=keys is not None, node=node
        )
        members = _pack_node(contents, now, node) if node else _pack_cluster(contents, now, volumes=volumes)
        with folder.open_writer(name, data_dir) as file, closing(members):
            chunks = compress_archive(members)
            if keys is None:
                file.writelines(chunks)
            else:
                encrypt_chunks(chunks, file, keys)
            size = file.tell()
        if keep is not None:
            try:
                delete_old_archives(folder, data_dir, name, keep)
            except (BackupError, OSError) as error:
                print_warning(f"{RETENTION_WARNING}: {error}")
    return CreatedBackup(folder.format_location(name), size, node)


def _inspect_cluster(data_dir: Path, *, volumes: bool) -> DataDirContents:
    check_readable("podium backup create", data_dir)
    contents = inspect_data_dir(data_dir)
    if contents.kind is DataDirKind.NODE and not volumes:
        remedy = "back up the cluster on that machine, and this node's volumes with --volumes"
        raise BackupError(f"{data_dir} holds {contents.kind.value}; {remedy}")
    if contents.kind in (DataDirKind.EMPTY, DataDirKind.RESTORING):
        raise BackupError(f"{data_dir} holds {contents.kind.value}; --data-dir selects another directory")
    return contents


def _check_keys(contents: DataDirContents, *, deletes_archives: bool) -> None:
    """Warn about damaged keys, or raise ``BackupError`` if the backup would delete archives with intact keys."""
    folder = _find_key_holder(contents)
    try:
        if folder is not None:
            keys = KeyDirectory(folder / KEYS_DIRECTORY)
            with keys.lock():
                keys.verify_shared_keys()
        elif deletes_archives:
            raise PkiError(f"{contents.path} has no keys")
    except PkiError as error:
        if deletes_archives:
            raise BackupError(
                f"{error}, so no older archive is replaced; a backup without --keep saves the rest"
            ) from None
        print_warning(f"{error}, so keep an older archive that has the keys")


def _find_key_holder(contents: DataDirContents) -> Path | None:
    return next((folder for folder in contents.daemon_dirs if (folder / KEYS_DIRECTORY).is_dir()), None)


def _pack_node(contents: DataDirContents, now: float, node: str) -> Generator[bytes]:
    with open_volumes(contents, list_volumes(contents)) as (id_maps, members):
        manifest = Manifest(version=__version__, created=now, volumes=True, node=node, id_maps=id_maps)
        yield from pack_bytes(MANIFEST_FILE, msgspec.json.encode(manifest))
        yield from members


def _pack_cluster(contents: DataDirContents, now: float, *, volumes: bool) -> Generator[bytes]:
    settings = load_settings(contents)
    notes = _describe_differences(contents, settings)
    if settings.error:
        print_warning(f"the backup lacks the configuration file ({settings.error})")
    snapshot, node_names, uncovered_nodes = _open_snapshot(contents, settings, volumes=volumes)
    if uncovered_nodes:
        notes.append(f"the backup lacks volumes of {', '.join(uncovered_nodes)}")
        print_warning(f"{notes[-1]}; run `podium backup create --volumes` on each machine")
    with snapshot, open_volumes(contents, list_volumes(contents) if volumes else {}) as (id_maps, members):
        manifest = Manifest(version=__version__, created=now, volumes=volumes, notes=notes, id_maps=id_maps)
        yield from pack_bytes(MANIFEST_FILE, msgspec.json.encode(manifest))
        yield from pack_open_file(SNAPSHOT_FILE, snapshot.fileno())
        snapshot.close()
        files = _read_cluster_files(contents)
        if node_names:
            files[NODE_NAMES_FILE] = "".join(f"{name}\n" for name in node_names).encode(), 0o644
            settings = replace(settings, options=settings.options | {"nodes": len(node_names)})
        for name, (data, mode) in sorted((files | settings.collect_files()).items()):
            yield from pack_bytes(name, data, mode)
        yield from members


def _open_snapshot(
    contents: DataDirContents, settings: ClusterSettings, *, volumes: bool
) -> tuple[IO[bytes], list[str], list[str]]:
    """A snapshot of the store, the nodes that members run on this machine, and the nodes with volumes elsewhere.

    The file has no name any more, so that a crash during a long backup leaves no unencrypted Secrets behind.
    """
    with create_scratch_directory("podium-backup-") as scratch:
        path = scratch / SNAPSHOT_FILE
        save_state(contents, settings, path)
        node_names = list_member_nodes(contents, path)
        uncovered_nodes = list_uncovered_nodes(path, list_volumes(contents)) if volumes else []
        return path.open("rb"), node_names, uncovered_nodes


def _read_cluster_files(contents: DataDirContents) -> FileContents:
    """The keys and the other small files. For a group, these are the files of its first member that has keys."""
    folder = _find_key_holder(contents)
    if folder is None:
        print_warning(f"{contents.path} has no keys, so the restored cluster will get new keys")
        return {}
    with KeyDirectory(folder / KEYS_DIRECTORY).lock():
        return {key: file for name in CLUSTER_PATHS for key, file in read_tree(name, folder / name).items()}


def _describe_differences(contents: DataDirContents, settings: ClusterSettings) -> list[str]:
    notes = []
    if contents.kind in (DataDirKind.GROUP, DataDirKind.MEMBER):
        notes.append("the control plane now has one member; `podium token create --control-plane` adds others")
    if settings.store:
        notes.append("the state is now in the data directory; the original's etcd is not used or changed")
        notes.append(f"the settings and credentials for that etcd are inactive in {ETCD_CONFIG_FILE}")
    if settings.error:
        notes.append(f"the backup lacks the configuration file ({settings.error})")
    return notes
