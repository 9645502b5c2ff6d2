"""``podium reset``: delete a cluster's data. Refuses while the daemon runs, and deletes only Podium's own files."""

import argparse
import asyncio
import os
import sys
from collections.abc import Coroutine
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Any

from orchestrator.cli.backup import DEFAULT_DIRECTORY
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.clusters.files import CLUSTER_FILES
from orchestrator.cli.container.commands import delete_container_and_volume, find_stopped_container
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY, HOST_PATHS_DIRECTORY, KIND_NAME_FILE
from orchestrator.daemon import datadir, encryption_key, named_clusters
from orchestrator.private_files import write_private_file

CONTAINER_FILES = (datadir.CONTAINER_LOCK_FILE, datadir.CONTAINER_FILE)
"""The further files of a cluster whose daemon runs in a container."""
TEMPORARY_FILES = (
    "daemon.tmp",
    "kubeconfig.part",
    "options.json.part",
    "service-range.part",
    "admin.kubeconfig.part",
    "port.part",
    "container.json.part",
)
"""The half-written files that a crash can leave."""
REPLACED_PATTERN = f"replaced-{'[0-9]' * 8}T{'[0-9]' * 6}Z-*"
"""The folders into which a restore moves the previous keys, state and volumes."""
MAX_NAMED_ENTRIES = 10
RESET_MARKER = "reset.incomplete"
"""What earlier releases wrote in place of ``DELETION_MARKER``. A cluster may have run with this file ever since."""
IDENTIFYING_FILES = (
    *(datadir.LOG_FILE, datadir.NODE_FILE, datadir.REMOVED_STORE, "joined/node.key", "pki/tokens.key"),
    *(datadir.RESTORE_MARKER, datadir.RESTORE_STAGING, RESET_MARKER, "service-range", "network/service-range"),
    *(datadir.MEMBER_FILE, datadir.JOIN_FILE, datadir.CONTAINER_FILE),
    *(datadir.DELETION_MARKER, KIND_NAME_FILE),
)
"""One of these files must exist, because any directory can have entries such as ``volumes`` or ``history``."""


def arguments(parser: argparse.ArgumentParser) -> None:
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    parser.add_argument("--yes", "-y", action="store_true", help="do not ask for confirmation")
    parser.add_argument(
        "--force", action="store_true", help="forget a cluster in a container even if its engine does not answer"
    )


def run(options: argparse.Namespace) -> int:
    directory: Path = options.data_dir.expanduser().absolute()
    directories = [*datadir.list_member_directories(directory), directory]
    for data_dir in directories:
        if datadir.read_record(data_dir) or datadir.read_process_id(data_dir):
            raise CommandError(
                f"podium reset: Podium runs in {data_dir}; `{format_podium_command('down', directory)}` first"
            )
    container = find_stopped_container(directory, force=options.force) if is_container_cluster(directory) else None
    names = (*TEMPORARY_FILES, *CLUSTER_FILES, *CONTAINER_FILES)
    paths = [data_dir / name for data_dir in directories for name in names if (data_dir / name).exists()]
    replaced = [path for data_dir in directories for path in sorted(data_dir.glob(REPLACED_PATTERN))]
    has_cluster = any((data_dir / name).exists() for data_dir in directories for name in IDENTIFYING_FILES)
    if not has_cluster and not replaced:
        _remove_named_directory(directory, paths)
        print(f"there is no cluster in {directory}")
        return 0
    key_files = _list_key_files(directory, [*directories, *replaced])
    etcd_note = _describe_objects_in_etcd(directory)
    kept_keys: dict[Path, Path] = {}
    if etcd_note:
        kept_keys, key_files = _place_kept_keys(directory, key_files, [*paths, *replaced]), []
        for path in kept_keys.values():
            etcd_note += f"\nthe encryption key {path} stays, because those Secrets may need it"
    if not options.yes and not _ask_for_confirmation(directory, key_files, replaced, etcd_note):
        return 1
    for key_file, path in kept_keys.items():
        if path != key_file:
            write_private_file(path, key_file.read_bytes())
    if container is not None:
        delete_container_and_volume(container)
    containers = 0 if is_container_cluster(directory) else _run_cleanup(_remove_pods(directories))
    with suppress(OSError):  # A full disk must not prevent the reset.
        if has_cluster:
            (directory / datadir.DELETION_MARKER).touch()
    for data_dir in directories:
        _remove_kubeconfig_entries(data_dir)
    paths = _expand_mount_points([*replaced, *paths] if has_cluster else replaced)
    notes = [f"deleted {path}, which a restore had moved aside" for path in replaced]
    notes += [f"kept {path.resolve()}, to which {path} was a link" for path in paths if path.is_symlink()]
    notes += filter(None, (_release_key_file(key_file, directories) for key_file in key_files))
    notes += filter(None, [etcd_note])
    if (directory / HOST_PATHS_DIRECTORY).exists():
        notes.append(f"kept {directory / HOST_PATHS_DIRECTORY}, which has the files of hostPath volumes")
    if not is_container_cluster(directory):
        _run_cleanup(_delete_folders(directories, paths))
    for path in paths:
        path.unlink(missing_ok=True)
    for member in directories[:-1]:
        if not any(member.iterdir()):
            member.rmdir()
    for marker in (RESET_MARKER, datadir.DELETION_MARKER):
        (directory / marker).unlink(missing_ok=True)
    _remove_named_directory(directory, [])
    containers_note = f" and {containers} containers that still existed" if containers else ""
    print(f"deleted the cluster in {directory}{containers_note}", *notes, *_describe_kept_entries(directory), sep="\n")
    return 0


def _describe_objects_in_etcd(directory: Path) -> str:
    """A note if the cluster is stored in an etcd, which other daemons may still use."""
    from orchestrator.cli.backup.settings import load_settings
    from orchestrator.store.etcd_backend.encoding import DELETE_COMMAND

    contents, store = datadir.inspect_data_dir(directory), ""
    with suppress(BackupError, OSError, ValueError):  # A reset must also work on damaged files.
        store = load_settings(contents).store
    if contents.list_logs() or not (store or contents.kind is datadir.DataDirKind.EXTERNAL):
        return ""
    return (
        f"the cluster's objects, including its Secrets, remain in {store or 'its etcd, if it had one'}; "
        f"when no daemon uses them any more, `{DELETE_COMMAND}` deletes them"
    )


def _list_key_files(directory: Path, folders: list[Path]) -> list[Path]:
    """The encryption keys of the cluster, and of the clusters that restores have replaced."""
    paths = [Path(text) for text in map(encryption_key.read_key_record, folders) if text]
    return [
        path
        for path in dict.fromkeys(paths or _list_configured_key_files(directory))
        if os.path.exists(path) or os.path.exists(f"{path}{encryption_key.USERS_SUFFIX}")
    ]


def _list_configured_key_files(directory: Path) -> list[Path]:
    from orchestrator.cli.backup.settings import load_settings

    with suppress(BackupError, OSError, ValueError):  # A reset must also work on damaged files.
        return list(filter(None, [load_settings(datadir.inspect_data_dir(directory)).store_key_file]))
    return []


def _place_kept_keys(directory: Path, key_files: list[Path], deleted: list[Path]) -> dict[Path, Path]:
    """Where each key file stays. A restore puts the file into a folder that the reset deletes."""
    places = {path: path for path in (*_list_configured_key_files(directory), *key_files) if os.path.exists(path)}
    for path in places:
        if any(path.resolve().is_relative_to(folder.resolve()) for folder in deleted):
            places[path] = directory / f"store-{sha256(path.read_bytes()).hexdigest()[:8]}.keys"
    return places


def _release_key_file(key_file: Path, directories: list[Path]) -> str:
    """Delete an encryption key that only this cluster has used. Returns a note if the key is kept."""
    try:
        reason = encryption_key.release_key_file(key_file, directories)
    except OSError as error:
        reason = f"it cannot be deleted ({error.strerror})"
    return reason and f"kept the encryption key {key_file}, because {reason}"


def _describe_kept_entries(directory: Path) -> list[str]:
    unlisted = (CLUSTERS_DIRECTORY, HOST_PATHS_DIRECTORY, "lost+found")
    names = sorted(path.name for path in directory.glob("*") if path.name not in unlisted)
    if not names:
        return []
    others = f" and {len(names) - MAX_NAMED_ENTRIES} more" if len(names) > MAX_NAMED_ENTRIES else ""
    warning = "; backups contain the cluster's keys and Secrets" if DEFAULT_DIRECTORY in names else ""
    return [f"kept in {directory}: {', '.join(names[:MAX_NAMED_ENTRIES])}{others}{warning}"]


def _remove_kubeconfig_entries(directory: Path) -> None:
    from orchestrator.daemon.kubeconfig_files import list_user_kubeconfigs, remove_cluster

    for error in remove_cluster(directory, list_user_kubeconfigs(os.environ)):
        print(f"podium reset: the cluster may remain in a kubeconfig: {error}", file=sys.stderr)


def _remove_named_directory(directory: Path, leftovers: list[Path]) -> None:
    """Free the name of a cluster, unless its directory has other files, such as backups.

    ``leftovers`` are the files of a first start that failed.
    """
    if named_clusters.get_cluster_name(directory):
        with suppress(OSError):
            for path in leftovers:
                path.unlink()
            directory.rmdir()


def _expand_mount_points(paths: list[Path]) -> list[Path]:
    """Replace each mount point by its entries, because a mount point can only be emptied."""
    return [
        entry
        for path in paths
        for entry in (path.iterdir() if os.path.ismount(path) else [path])
        if entry.name != "lost+found"
    ]


def _ask_for_confirmation(directory: Path, key_files: list[Path], replaced: list[Path], etcd_note: str) -> bool:
    question = f"{etcd_note}\ndelete all keys" if etcd_note else "delete all objects"
    earlier_data = ", including those that a restore has moved aside" if replaced else ""
    keys = ", and the encryption key if Podium has created it for this cluster alone" if key_files else ""
    try:
        answer = input(f"{question} and volumes in {directory}{earlier_data}{keys}? [y/N] ")
    except EOFError:
        print()
        raise CommandError("podium reset: found no answer in the input; --yes deletes without asking") from None
    return answer.strip().lower() in ("y", "yes")


async def _remove_pods(directories: list[Path]) -> int:
    """End the pods of killed daemons. Returns the number of removed containers."""
    from orchestrator.cluster.cleanup import remove_orphaned_pods

    return sum([await remove_orphaned_pods(directory, archive=False) for directory in directories])


async def _delete_folders(directories: list[Path], paths: list[Path]) -> None:
    from orchestrator.cluster.cleanup import delete_trees, find_docker_engine

    engines = [find_docker_engine(directory) for directory in directories]
    folders = [path for path in paths if path.is_dir() and not path.is_symlink()]
    await delete_trees(folders, next((engine for engine in engines if engine is not None), None))


def _run_cleanup[Result](step: Coroutine[Any, Any, Result]) -> Result:
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        return asyncio.run(step)
    except RuntimeFailure as failure:
        raise CommandError(
            f"podium reset: {failure.message}; repeat it when Docker answers, or as the user who owns the files"
        ) from failure
