"""Takes a snapshot of a cluster's store: from a running daemon, from the logs on disk, or from its etcd."""

import argparse
import asyncio
import json
import re
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import msgspec

from actors import ActorError, System, child
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cli.backup.settings import ClusterSettings
from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import gateway
from orchestrator.cli.store.snapshot import stream_snapshot_chunks
from orchestrator.cluster.config import ClusterConfig, parse_setting
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.members.roster import ROSTER_KEY, Roster
from orchestrator.daemon.datadir import JOIN_FILE, MEMBER_FILE, DataDirContents, DataDirKind
from orchestrator.store.backup import find_latest_log, read_snapshot_values, save_offline
from orchestrator.store.errors import LogError
from orchestrator.store.log.encryption import load_keys
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot
from orchestrator.store.protocol import SaveSnapshot
from orchestrator.store.snapshot_file import SnapshotDamaged, verify_snapshot_file, write_snapshot_file

SNAPSHOT_SECONDS = 600.0
NODE_KEYS = resource_prefix("", "nodes")


def save_state(contents: DataDirContents, settings: ClusterSettings, target: Path) -> None:
    """Write a verified snapshot to ``target``. Raises ``BackupError``."""
    daemon_dirs = [folder for folder in contents.daemon_dirs if gateway.is_store_running(folder)]
    try:
        if daemon_dirs:
            _save_from_daemon(daemon_dirs[0], target)
        elif contents.list_logs():
            asyncio.run(_save_from_logs(contents.list_logs(), settings.store_key_file, target))
        elif settings.store:
            asyncio.run(_save_from_etcd(settings, target))
        else:
            raise BackupError(f"{contents.path} holds {contents.kind.value}; start the cluster first")
        verify_snapshot_file(target)
    except (CommandError, ConfigError, LogError, SnapshotDamaged, UnreadableSnapshot) as error:
        raise BackupError(f"cannot read the store: {str(error).removeprefix('podium store: ')}") from error


def list_member_nodes(contents: DataDirContents, snapshot: Path) -> list[str]:
    """The nodes in the snapshot that the members in this data directory run; none for a cluster of one member."""
    if contents.kind not in (DataDirKind.GROUP, DataDirKind.MEMBER):
        return []
    values = {value.key: value for value in read_snapshot_values(snapshot)[0]}
    roster = msgspec.json.decode(values[ROSTER_KEY].parts[0], type=Roster) if ROSTER_KEY in values else {}
    all_names = sorted(key.removeprefix(NODE_KEYS) for key in values if key.startswith(NODE_KEYS))
    names: list[str] = []
    for member in map(_read_member_number, contents.daemon_dirs):
        if member in roster:
            names += roster[member].node_names
        else:  # Members of earlier releases are not in the roster, but have their number in the names of their nodes.
            names += [name for name in all_names if re.fullmatch(rf"node-{member}-\d+", name)]
    return names


def _read_member_number(daemon_dir: Path) -> int:
    for path in (daemon_dir / MEMBER_FILE, daemon_dir / JOIN_FILE):
        with suppress(OSError, ValueError, KeyError):
            return int(json.loads(path.read_bytes())["member"])
    number = daemon_dir.name.removeprefix("member-")
    if not number.isdecimal():
        raise BackupError(f"{daemon_dir / MEMBER_FILE} is damaged")
    return int(number)


def _save_from_daemon(daemon_dir: Path, target: Path) -> None:
    options = argparse.Namespace(endpoint=None, data_dir=daemon_dir)
    try:
        # A linearizable read returns only when this member has applied every acknowledged write.
        gateway.send_request(options, "kv/range", {"key": "AA=="})
    except CommandError as error:
        cause = "a full disk" if "disk is full" in str(error) else "no majority or no etcd"
        print_warning(f"the store has {cause} at present, so the backup may lack the latest writes")
    write_snapshot_file(target, stream_snapshot_chunks(options))


async def _save_from_logs(logs: list[Path], key_file: Path | None, target: Path) -> None:
    keys = load_keys(key_file) if key_file is not None and key_file.exists() else None  # noqa: ASYNC240
    path, errors = await find_latest_log([str(log) for log in logs])
    for error in errors:
        print_warning(f"ignoring the log of one member: {error}")
    await save_offline(path, target, keys)


async def _save_from_etcd(settings: ClusterSettings, target: Path) -> None:
    from orchestrator.store.etcd_backend.store import EtcdStore

    endpoints = ClusterConfig(store=settings.store).etcd_endpoints
    etcd_settings = parse_setting("etcd", settings.document.get("etcd", {}), settings.folder)
    etcd_settings = replace(etcd_settings, compact=False)
    create_store = partial(EtcdStore, endpoints, settings=etcd_settings, key_file=settings.store_key_file)
    try:
        async with System() as system:
            store = await system.spawn(child(create_store), name="store")
            await store.ask(SaveSnapshot(str(target)), SNAPSHOT_SECONDS)
    except ActorError as error:
        raise BackupError(f"cannot read the store: {error.__cause__ or error}") from error
