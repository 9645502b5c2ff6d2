"""The entries of a data directory that ``podium reset`` deletes and a restore moves aside."""

import os
import shlex
from pathlib import Path

from orchestrator.cli import last_start
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.incarnation.record import RECORD_FILE
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.cluster.owner_labels import HOST_PATHS_DIRECTORY, KIND_NAME_FILE, PODMAN_MARKER
from orchestrator.daemon import datadir, encryption_key
from orchestrator.daemon.api_port import PORT_FILE
from orchestrator.daemon.log_file import LOG_FILES

KIND_SETTINGS_FILE = "kind-settings.yaml"
"""The configuration file that ``podium kind`` has written."""
CLUSTER_FILES = (
    *("nftables", "joined"),
    *("store", "pki", "pods", "volumes", "claims", "nodes", "kubeconfig", "daemon.json", "identity"),
    *(*LOG_FILES, "kubeconfig-copies", "runtime", "shutdown", datadir.ADMIN_KUBECONFIG, PORT_FILE),
    *("service-range", "history", datadir.FOUNDERS_FILE, datadir.JOIN_FILE, last_start.FILE),
    *(datadir.RESTORE_STAGING, datadir.RESTORE_MARKER, datadir.RESTORED_SETTINGS, datadir.LAST_BACKUP_FILE),
    *(NODE_NAMES_FILE, "cluster-range", "misplaced-objects", encryption_key.RECORD_FILE),
    *(datadir.MEMBER_FILE, datadir.PROCESS_FILE, datadir.REMOVED_STORE, RECORD_FILE),
    *(datadir.STOP_MARKER, datadir.LAST_RUN_FILE, datadir.BACKUP_SCRATCH),
    "network",  # Deleted last: after a failed reset, this entry tells the next one that Docker can delete the rest.
    *(KIND_SETTINGS_FILE, KIND_NAME_FILE, PODMAN_MARKER),
)
"""The files and folders that a cluster creates in its data directory."""


def explain_unreadable_files(data_dir: Path) -> tuple[str, str] | None:
    """The problem and its remedy if this user may not read the cluster's own files, as after a start as root."""
    folders = [data_dir, *datadir.list_member_directories(data_dir)] if os.access(data_dir, os.R_OK | os.X_OK) else []
    entries = [folder / name for folder in folders for name in CLUSTER_FILES]
    entries += [
        path for folder in folders for name in ("store", "pki", "joined") for path in _list_entries(folder / name)
    ]
    unreadable = [path for path in entries if os.path.exists(path) and not os.access(path, os.R_OK)]
    if not unreadable:
        return None
    problem = f"this user may not read {unreadable[0]}"
    if (owner := unreadable[0].stat().st_uid) == os.geteuid():
        return problem, "allow that with `chmod u+rwX`"
    # The files of pods keep their owners.
    command = ["sudo", "find", str(data_dir), "(", "-path", "*/claims/*", "-o", "-path", "*/volumes/*/*", "-o", "-name"]
    command += [HOST_PATHS_DIRECTORY, ")", "-prune", "-o", "-user", str(owner), "-exec", "chown", "-h"]
    command += [f"{os.geteuid()}:{os.getegid()}", "{}", "+"]
    remedy = f"run Podium as that user, or take the files over with `{shlex.join(command)}`"
    return f"{problem}, which belongs to {f'the user {owner}' if owner else 'root'}", remedy


def _list_entries(folder: Path) -> list[Path]:
    """``lost+found`` belongs to root if the folder is a disk of its own."""
    paths = sorted(folder.glob("*")) if os.access(folder, os.R_OK | os.X_OK) else []
    return [path for path in paths if path.name != "lost+found"]


def check_readable(command: str, data_dir: Path) -> None:
    """Raise ``CommandError`` before a command can take an unreadable file for a missing one."""
    if explanation := explain_unreadable_files(data_dir):
        raise CommandError(f"{command}: {'; '.join(explanation)}")


def check_not_partly_deleted(command: str, data_dir: Path) -> None:
    """Raise ``CommandError`` if a reset has deleted only some of the cluster's files."""
    if os.path.exists(data_dir / datadir.DELETION_MARKER):
        reset = format_podium_command("reset", data_dir)
        raise CommandError(f"{command}: the cluster in {data_dir} is partly deleted; `{reset}` deletes the rest")
