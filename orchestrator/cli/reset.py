"""``podium reset``: delete a cluster's data. Refuses while the daemon runs, and deletes only Podium's own files."""

from __future__ import annotations

import argparse
import asyncio
import os
import sys
from contextlib import suppress
from pathlib import Path

from orchestrator.cli import last_start
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.commands import delete_container_and_volume, find_stopped_container
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.incarnation.record import RECORD_FILE
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.daemon import datadir, encryption_key, named_clusters
from orchestrator.daemon.api_port import PORT_FILE
from orchestrator.daemon.log_file import LOG_FILES

CLUSTER_FILES = (
    *("nftables", "joined"),
    *("store", "pki", "pods", "volumes", "claims", "nodes", "kubeconfig", "daemon.json", "identity"),
    *(*LOG_FILES, "kubeconfig-copies", "runtime", "shutdown", datadir.ADMIN_KUBECONFIG, PORT_FILE),
    *("service-range", "history", datadir.FOUNDERS_FILE, datadir.JOIN_FILE, last_start.FILE),
    *(datadir.RESTORE_STAGING, datadir.RESTORE_MARKER, datadir.RESTORED_SETTINGS, datadir.LAST_BACKUP_FILE),
    *(NODE_NAMES_FILE, "misplaced-objects", encryption_key.RECORD_FILE),
    *(datadir.MEMBER_FILE, datadir.PROCESS_FILE, datadir.REMOVED_STORE, RECORD_FILE),
    "network",  # Deleted last: after a failed reset, this entry tells the next one that Docker can delete the rest.
)
"""The files and folders that a cluster creates in its data directory."""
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
RESET_MARKER = "reset.incomplete"
"""The file that exists during a reset, so that a reset which has failed halfway can be repeated."""
IDENTIFYING_FILES = (
    *(datadir.LOG_FILE, datadir.NODE_FILE, datadir.REMOVED_STORE, "joined/node.key", "pki/tokens.key"),
    *(datadir.RESTORE_MARKER, datadir.RESTORE_STAGING, RESET_MARKER, "service-range", "network/service-range"),
    *(datadir.MEMBER_FILE, datadir.JOIN_FILE, datadir.CONTAINER_FILE),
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
    if not any((data_dir / name).exists() for data_dir in directories for name in IDENTIFYING_FILES):
        _remove_named_directory(directory, paths)
        print(f"there is no cluster in {directory}")
        return 0
    if not options.yes and not _ask_for_confirmation(directory):
        return 1
    if container is not None:
        delete_container_and_volume(container)
    with suppress(OSError):  # A full disk must not prevent the reset.
        (directory / RESET_MARKER).touch()
    _remove_kubeconfig_entries(directory)
    paths = _expand_mount_points(paths)
    containers = 0 if is_container_cluster(directory) else asyncio.run(_delete_pods_and_folders(directories, paths))
    for path in paths:
        path.unlink(missing_ok=True)
    (directory / RESET_MARKER).unlink(missing_ok=True)
    for member in directories[:-1]:
        if not any(member.iterdir()):
            member.rmdir()
    _remove_named_directory(directory, [])
    containers_note = f" and {containers} containers that still existed" if containers else ""
    print(f"deleted the cluster in {directory}{containers_note}")
    return 0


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


def _ask_for_confirmation(directory: Path) -> bool:
    try:
        answer = input(f"delete all objects and volumes in {directory}? [y/N] ")
    except EOFError:
        print()
        raise CommandError("podium reset: found no answer in the input; --yes deletes without asking") from None
    return answer.strip().lower() in ("y", "yes")


async def _delete_pods_and_folders(directories: list[Path], paths: list[Path]) -> int:
    """End the pods of killed daemons, then delete the folders. Returns the number of removed containers."""
    from orchestrator.cluster.cleanup import delete_trees, find_docker_engine, remove_orphaned_pods
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        removed = sum([await remove_orphaned_pods(directory, archive=False) for directory in directories])
        engines = [find_docker_engine(directory) for directory in directories]
        folders = [path for path in paths if path.is_dir() and not path.is_symlink()]
        await delete_trees(folders, next((engine for engine in engines if engine is not None), None))
    except RuntimeFailure as failure:
        raise CommandError(
            f"podium reset: {failure.message}; repeat it when Docker answers, or as the user who owns the files"
        ) from failure
    return removed
