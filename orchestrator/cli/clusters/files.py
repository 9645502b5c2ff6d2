"""The entries of a data directory that ``podium reset`` deletes and a restore moves aside."""

from __future__ import annotations

import os
from pathlib import Path

from orchestrator.cli import last_start
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.incarnation.record import RECORD_FILE
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.cluster.owner_labels import KIND_NAME_FILE, PODMAN_MARKER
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
    *(datadir.STOP_MARKER, datadir.LAST_RUN_FILE),
    "network",  # Deleted last: after a failed reset, this entry tells the next one that Docker can delete the rest.
    *(KIND_SETTINGS_FILE, KIND_NAME_FILE, PODMAN_MARKER),
)
"""The files and folders that a cluster creates in its data directory."""


def check_not_partly_deleted(command: str, data_dir: Path) -> None:
    """Raise ``CommandError`` if a reset has deleted only some of the cluster's files."""
    if os.path.exists(data_dir / datadir.DELETION_MARKER):
        reset = format_podium_command("reset", data_dir)
        raise CommandError(f"{command}: the cluster in {data_dir} is partly deleted; `{reset}` deletes the rest")
