"""Moves the stopped members of one data directory to etcd."""

import argparse
from pathlib import Path

import msgspec

from orchestrator.cli import last_start
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store.move.errors import MoveError
from orchestrator.cli.store.move.files import MOVED_LOG_FILE, MoveMarker, read_marker, resolve_settings, set_log_aside
from orchestrator.cluster.config import ClusterConfig, read_yaml_mapping
from orchestrator.cluster.incarnation.gate import ID_KEY
from orchestrator.cluster.incarnation.record import (
    is_copied,
    is_rolled_back,
    read_incarnation_record,
    update_incarnation_record,
)
from orchestrator.cluster.members.etcd_group import GROUP, Group
from orchestrator.cluster.members.state_file import read_member_state, update_member_state
from orchestrator.daemon.datadir import LOG_FILE, DataDirContents, DataDirKind
from orchestrator.daemon.encryption_key import read_key_record
from orchestrator.daemon.progress import ProgressPrinter
from orchestrator.store.backup import load_log_state, read_log_end
from orchestrator.store.errors import LogError
from orchestrator.store.etcd_backend.client import (
    EtcdClient,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
    explain_refusal,
)
from orchestrator.store.etcd_backend.encoding import DELETE_COMMAND
from orchestrator.store.etcd_backend.moving import EtcdMove, MoveRecord
from orchestrator.store.log.encryption import Keyring, load_keys
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import Change

Markers = dict[Path, MoveMarker]
"""The marker of each member, by the member's data directory."""


async def move_to_etcd(contents: DataDirContents, options: argparse.Namespace) -> list[str]:
    """Returns the lines that tell the user about the result."""
    start_options, config = resolve_settings(contents.path, options)
    if not config.store:
        raise MoveError("name the etcd with --store, or with the setting store in the file of --config", code=2)
    folders = [folder for folder in contents.daemon_dirs if not _is_removed(folder)]
    if not folders:
        raise MoveError(f"{contents.path} holds only members that were removed from their control plane")
    markers = {folder: _prepare_marker(contents, folder, config.store) for folder in folders}
    _check_kept_settings(contents, options.config)
    keys = _load_keys(folders[0], config, allow_unencrypted=options.allow_unencrypted)
    client, remedy = EtcdClient(config.etcd_endpoints, config.etcd), ""
    undo = format_podium_command("store move --undo", contents.path)
    retry = f"; repeat this command, or go back with `{undo}`"
    try:
        key_file = None if options.allow_unencrypted else config.encryption_keys
        move = EtcdMove(client, key_file)
        await move.check_permissions()
        await _check_etcd(move, markers, config.store)
        for folder in filter(read_marker, markers):  # An interruption may have left the files of a log apart.
            remedy = retry
            set_log_aside(folder, markers[folder])
        own, machine = await _load_latest_log(markers, keys)
        if key_file and not own.members <= own.moved_members:
            reason = "the members on other machines may have other keys, so the move cannot encrypt the Secrets"
            raise MoveError(f"{reason}; add --allow-unencrypted, and run `podium store encrypt` after the start")
        if move.needs_copy(own):
            await move.check_capacity(machine)
        remedy = retry
        for folder, marker in markers.items():
            _switch_to_etcd(folder, marker)
        last_start.save_start_options(contents.path, start_options)
        record = await move.contribute_log(own, machine, ProgressPrinter("").report)
    except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown, LogError) as error:
        raise MoveError(f"cannot move to {config.store}: {explain_refusal(error)}{remedy}") from error
    finally:
        await client.close()
    if not record.is_complete:
        return [f"this machine is ready for {config.store}", f"next: {record.describe_next_step()}"]
    where = ", at each member" if len(record.members) > len(markers) else ""
    return [
        f"moved the cluster to {config.store}",
        f"the old state stays in the data directory; `{undo}` goes back to it, and loses all later writes",
        f"next: {format_podium_command('up --detach', contents.path)}{where}",
    ]


def _is_removed(daemon_dir: Path) -> bool:
    state = read_member_state(daemon_dir)
    return state is not None and state.removed


def _prepare_marker(contents: DataDirContents, daemon_dir: Path, store: str) -> MoveMarker:
    """The marker of an interrupted move, or a new marker. Raises ``MoveError`` if this log must not move."""
    if marker := read_marker(daemon_dir):
        if marker.has_run_on_etcd(daemon_dir):
            raise MoveError(f"the cluster in {daemon_dir} has moved to {marker.store} already")
        if marker.store != store:
            raise MoveError(f"a move to {marker.store} has begun; repeat that move, or end it with --undo")
        return marker
    if daemon_dir / LOG_FILE not in contents.list_logs() or contents.kind is DataDirKind.RESTORING:
        raise MoveError(f"{daemon_dir} has no built-in store, because it holds {contents.kind.value}")
    record, member = read_incarnation_record(daemon_dir), read_member_state(daemon_dir)
    if record is not None and record.is_superseded:
        raise MoveError(record.refusal)
    if (
        record is None
        or not record.cluster_id
        or record.is_pending
        or is_rolled_back(daemon_dir, record)
        or is_copied(daemon_dir, record)
    ):
        raise MoveError(f"{daemon_dir} has not run since an upgrade, a restore or a copy; start and stop it once")
    return MoveMarker(store=store, options=last_start.load_start_options(contents.path), member=member, record=record)


def _check_kept_settings(contents: DataDirContents, new_file: Path | None) -> None:
    """A file with only the settings for etcd would replace all other settings."""
    last_file = last_start.load_absolute_options(contents.path).get("config")
    if new_file and last_file and Path(last_file).exists():
        missing = read_yaml_mapping("config", Path(last_file)).keys() - read_yaml_mapping("config", new_file).keys()
        if missing:
            raise MoveError(
                f"{new_file} would replace {last_file}, but lacks its settings {', '.join(sorted(missing))}"
            )


def _load_keys(daemon_dir: Path, config: ClusterConfig, *, allow_unencrypted: bool) -> Keyring | None:
    """The keys of the last start also apply if the configuration no longer names them."""
    paths = [Path(path) for path in (config.encryption_keys, read_key_record(daemon_dir)) if path]
    if not paths:
        return None
    if not allow_unencrypted and not (config.encryption_keys and config.encryption_keys.exists()):
        raise MoveError(
            "this cluster encrypts its Secrets, but that does not cover etcd unless encryptionKeys names an existing "
            "key file; --allow-unencrypted accepts that everyone who can read etcd or its files can read them"
        )
    if (key_file := next(filter(Path.exists, paths), None)) is None:
        raise MoveError(f"there is no key file {paths[0]}")
    return load_keys(key_file)


async def _check_etcd(move: EtcdMove, markers: Markers, store: str) -> None:
    """Raise ``MoveError`` unless etcd has no key of Podium, or has only what this move has written."""
    record = await move.read_record()
    is_own_move = record is not None and all(
        record.cluster_id == marker.record.cluster_id
        and not record.is_undone
        and (not record.is_complete or read_marker(folder))
        for folder, marker in markers.items()
    )
    if not is_own_move and await move.count_keys():
        raise MoveError(f"{store} holds a cluster already; use another etcd, or delete it with `{DELETE_COMMAND}`")


def _switch_to_etcd(daemon_dir: Path, marker: MoveMarker) -> None:
    set_log_aside(daemon_dir, marker)
    update_incarnation_record(daemon_dir, revision=0)  # The built-in store has recorded only an upper limit.
    if marker.member is not None:
        update_member_state(daemon_dir, settings=marker.member.settings | {"store": marker.store})


async def _load_latest_log(markers: Markers, keys: Keyring | None) -> tuple[MoveRecord, StateMachine]:
    """The record and the state that this machine contributes to the move."""
    logs = {folder: str(folder / (MOVED_LOG_FILE if read_marker(folder) else LOG_FILE)) for folder in markers}
    log_end, latest = max([(await read_log_end(log), folder) for folder, log in logs.items()])
    machine, state = await load_log_state(logs[latest], keys), markers[latest].member
    own = MoveRecord(
        cluster_id=markers[latest].record.cluster_id,
        log_end=log_end,
        revision_offset=machine.revision,
        members=frozenset((machine.config.members or state.members) if state else [0]),  # No log names the founders.
        moved_members=frozenset(marker.member.member if marker.member else 0 for marker in markers.values()),
    )
    if ID_KEY not in machine.live:
        raise MoveError(f"{logs[latest]} holds no cluster")
    numbers = {member or 1 for member in own.members}  # A single server becomes member 1 when another machine joins.
    removed = tuple(member for member in machine.config.addresses if member not in numbers)
    group = Group(dict.fromkeys(own.members - {0}, ""), removed)  # On etcd, a key replaces Raft's membership.
    machine.replay(machine.revision + 1, 0, Change(GROUP.key, (msgspec.json.encode(group),)))
    return own, machine
