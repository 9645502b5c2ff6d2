"""What a move to etcd changes in a data directory. Each step can be repeated."""

import argparse
from contextlib import suppress
from pathlib import Path

import msgspec

from orchestrator.cli import last_start
from orchestrator.cli.store.move.errors import MoveError
from orchestrator.cli.up import build_cluster_config
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.incarnation.record import IncarnationRecord, read_incarnation_record
from orchestrator.cluster.members.state_file import MemberState
from orchestrator.daemon.datadir import LOG_FILE, MOVE_MARKER
from orchestrator.private_files import sync_directory, write_private_file
from orchestrator.store.log.file_lock import FileLock

MOVED_LOG_FILE = "store/moved.sqlite"
"""The name of the log after the move. No release starts from this file."""


class MoveMarker(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The content of ``MOVE_MARKER``: the etcd, and the daemon's files from before the move."""

    store: str
    options: last_start.StartOptions
    member: MemberState | None
    record: IncarnationRecord

    def has_run_on_etcd(self, daemon_dir: Path) -> bool:
        record = read_incarnation_record(daemon_dir)
        return record is None or record.time != self.record.time


def read_marker(daemon_dir: Path) -> MoveMarker | None:
    try:
        return msgspec.json.decode((daemon_dir / MOVE_MARKER).read_bytes(), type=MoveMarker)
    except FileNotFoundError:
        return None
    except msgspec.DecodeError as error:
        raise MoveError(f"{daemon_dir / MOVE_MARKER} is damaged: {error}") from None


def set_log_aside(daemon_dir: Path, marker: MoveMarker) -> None:
    write_private_file(daemon_dir / MOVE_MARKER, msgspec.json.encode(marker))
    _rename_log(daemon_dir / LOG_FILE, daemon_dir / MOVED_LOG_FILE)


def put_log_back(daemon_dir: Path) -> None:
    _rename_log(daemon_dir / MOVED_LOG_FILE, daemon_dir / LOG_FILE)
    (daemon_dir / MOVE_MARKER).unlink()


def _rename_log(source: Path, target: Path) -> None:
    """Raises ``LogLocked`` if a daemon has opened the log."""
    lock = FileLock(f"{source}.lock")
    lock.acquire(str(source))
    try:
        if source.exists() and target.exists():
            raise MoveError(f"both {source} and {target} exist; move the log that you do not need away")
        for suffix in ("", "-wal", ".mark"):
            with suppress(FileNotFoundError):
                Path(f"{source}{suffix}").rename(f"{target}{suffix}")
        sync_directory(source.parent)
    finally:
        lock.release()


def resolve_settings(data_dir: Path, options: argparse.Namespace) -> tuple[last_start.StartOptions, ClusterConfig]:
    """The options of the last start with this command's ``--store`` and ``--config``, and their configuration."""
    changes = {name: str(value) for name in ("store", "config") if (value := getattr(options, name))}
    merged = last_start.load_absolute_options(data_dir) | changes
    return merged, build_start_config(data_dir, merged)


def build_start_config(data_dir: Path, options: last_start.StartOptions) -> ClusterConfig:
    """The configuration of a start with ``options``. Raises ``ConfigError``."""
    no_options = argparse.Namespace(**dict.fromkeys(last_start.OPTIONS))
    return build_cluster_config(last_start.apply_last_options(no_options, options, data_dir))
