"""Takes the members of one data directory back to the logs that a move has set aside."""

import argparse
import time
from pathlib import Path

from msgspec.structs import replace

from orchestrator.apiserver.bootstrap.endpoint_reconciler import MASTER_LEASES, TTL_SECONDS
from orchestrator.cli import last_start
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store.move.errors import MoveError
from orchestrator.cli.store.move.files import (
    MOVED_LOG_FILE,
    MoveMarker,
    build_start_config,
    put_log_back,
    read_marker,
    resolve_settings,
    set_log_aside,
)
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.incarnation.record import read_incarnation_record, write_incarnation_record
from orchestrator.cluster.members.state_file import write_member_state
from orchestrator.daemon.datadir import MEMBER_FILE, DataDirContents
from orchestrator.store.backup import load_log_state
from orchestrator.store.errors import LogError
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdOutcomeUnknown, EtcdRefused, EtcdUnavailable
from orchestrator.store.etcd_backend.encoding import DELETE_COMMAND
from orchestrator.store.etcd_backend.moving import LATE_MEMBER_REMEDY, EtcdMove
from orchestrator.store.log.encryption import load_keys


async def undo_move(contents: DataDirContents, options: argparse.Namespace) -> list[str]:
    """Returns the lines that tell the user about the result."""
    markers = {folder: marker for folder in contents.daemon_dirs if (marker := read_marker(folder))}
    if not markers:
        raise MoveError(f"{contents.path} has no log that a move has set aside; {LATE_MEMBER_REMEDY}")
    first, config = next(iter(markers.values())), resolve_settings(contents.path, options)[1]
    store, notes = config.store or first.store, []
    key_file = _find_key_file(contents.path, first, config)
    for folder, marker in markers.items():
        await _check_log(folder, marker, key_file)
    may_have_run = any(marker.has_run_on_etcd(folder) for folder, marker in markers.items())
    client = EtcdClient(ClusterConfig(store=store).etcd_endpoints, config.etcd)
    try:
        may_have_run |= await _disable_copy(EtcdMove(client), first.record.cluster_id)
    except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
        if not options.force:
            remedy = "if no daemon runs on that etcd, and none will start there, add --force"
            raise MoveError(f"cannot disable the copy in {store}: {error}; {remedy}") from error
        notes.append("warning: the copy in etcd is not disabled, so no daemon may start there")
    finally:
        await client.close()
    last_start.save_start_options(contents.path, first.options)
    for folder, marker in markers.items():
        _switch_to_log(folder, marker, is_rollback=may_have_run)
    if "config" in first.options:
        notes.append(f"if {contents.path / first.options['config']} has the setting store, remove that setting")
    return [
        f"{contents.path} is back on the built-in store, without the writes since the move",
        f"the copy remains in {store}; when every member is back, `{DELETE_COMMAND}` deletes it",
        *notes,
        f"next: {format_podium_command('up --detach', contents.path)}",
    ]


def _find_key_file(data_dir: Path, marker: MoveMarker, current: ClusterConfig) -> Path | None:
    """The key file of the next start, which has the options from before the move unless their files are gone."""
    try:
        key_file = build_start_config(data_dir, marker.options).encryption_keys
    except ConfigError, OSError:
        key_file = current.encryption_keys
    return key_file if key_file and key_file.exists() else None


async def _check_log(daemon_dir: Path, marker: MoveMarker, key_file: Path | None) -> None:
    """Raise ``MoveError`` unless a store could start from the log that was set aside."""
    set_log_aside(daemon_dir, marker)  # An interruption may have left the files of the log apart.
    log, outcome = daemon_dir / MOVED_LOG_FILE, "nothing was undone"
    try:
        if not log.exists() or not log.stat().st_size:
            raise MoveError(f"{outcome}, because the log from before the move is gone: {log}")
        await load_log_state(str(log), load_keys(key_file) if key_file else None)
    except LogError as error:
        raise MoveError(f"{outcome}, because {log} does not open: {error}") from error


async def _disable_copy(move: EtcdMove, cluster_id: str) -> bool:
    """Keep daemons from starting on the copy. Returns whether they could have started before."""
    record = await move.read_record()
    if record is None or record.cluster_id != cluster_id:
        return False
    if record.is_complete and await move.count_keys(MASTER_LEASES):
        raise MoveError(f"other daemons still run on this etcd; stop them, and repeat this after {TTL_SECONDS:g} s")
    await move.write_record(replace(record, is_undone=True))
    return record.is_complete


def _switch_to_log(daemon_dir: Path, marker: MoveMarker, *, is_rollback: bool) -> None:
    """With a higher stamp the log counts as an older copy, so the next start skips the revisions that etcd has used."""
    record = marker.record
    if is_rollback:
        latest, now = read_incarnation_record(daemon_dir) or record, time.time()
        revision = max(record.estimate_revision_limit(now), latest.estimate_revision_limit(now))
        record = replace(latest, stamp=record.stamp + 1, revision=revision, time=now, peers=record.peers)
    write_incarnation_record(daemon_dir, record)
    if marker.member is None:
        (daemon_dir / MEMBER_FILE).unlink(missing_ok=True)
    else:
        write_member_state(daemon_dir, marker.member)
    put_log_back(daemon_dir)
