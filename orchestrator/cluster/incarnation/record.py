"""What a data directory remembers about its cluster outside ``store`` and ``pki``, so that a rollback leaves it alone.

Every start and stop writes a higher stamp, first into ``store`` and then into the record. A store whose stamp is lower
than that of the record is therefore an older copy. A copy of the whole directory has equal stamps, but no program can
copy the time at which a file's inode has changed.
"""

from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, RECOVERY, Incarnation
from orchestrator.private_files import write_private_file

RECORD_FILE = "incarnation.json"
STAMP_FILE = "store/stamp"
MIN_REVISION_BUMP = 1_000_000_000
MAX_WRITES_PER_SECOND = 100_000
"""More than a store can commit."""


class IncarnationRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The content of ``incarnation.json``."""

    cluster_id: str = ""
    """The uid of the namespace ``kube-system``; empty until the cluster has started."""
    incarnation: Incarnation = FIRST_INCARNATION
    is_pending: bool = False
    """Whether a command has made the state go back, and the next start must write ``incarnation`` to the store."""
    stamp: int = 0
    stamp_ctime: int = 0
    """``st_ctime_ns`` of the file with that stamp; 0 if it is not known."""
    revision: int = 0
    """The store had no higher revision at the Unix time ``time``. For an etcd, a revision that it has reached."""
    time: float = 0.0
    peers: dict[int, str] = {}
    """The URL of the API server of each other member."""
    former_peers: tuple[str, ...] = ()
    """The URLs of the other members of earlier incarnations."""
    original_members: tuple[str, ...] = ()
    """The URLs of the members in the backup that was restored here. They may still run."""
    nodes: tuple[str, ...] = ()
    """The nodes of the other machines."""
    missing_nodes: tuple[str, ...] = ()
    """The nodes of earlier incarnations that the state has not had since. They may hold files of its claims."""
    refusal: str = ""
    """Why the daemon has stopped or did not start, and the remedy."""
    is_superseded: bool = False
    """Whether a later incarnation has proved that it replaces this one, so that ``refusal`` is final."""

    def estimate_revision_limit(self, now: float) -> int:
        """A revision that the store cannot have passed by ``now``."""
        return self.revision + int(max(0.0, now - self.time) * MAX_WRITES_PER_SECOND) if self.time else 0

    def list_all_peers(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys((*self.peers.values(), *self.former_peers)))

    def list_all_nodes(self) -> tuple[str, ...]:
        return tuple(sorted({*self.nodes, *self.missing_nodes}))


def read_incarnation_record(data_dir: Path) -> IncarnationRecord | None:
    """The record; None if there is none or it is damaged. The next start rebuilds such a record from the store."""
    try:
        return msgspec.json.decode((data_dir / RECORD_FILE).read_bytes(), type=IncarnationRecord)
    except OSError, msgspec.DecodeError:
        return None


def write_incarnation_record(data_dir: Path, record: IncarnationRecord) -> None:
    write_private_file(data_dir / RECORD_FILE, msgspec.json.format(msgspec.json.encode(record)) + b"\n")


def update_incarnation_record(data_dir: Path, **changes: Any) -> None:
    """Change fields of the record. The file is not written if they have these values already. Raises ``OSError``."""
    record = read_incarnation_record(data_dir)
    if (updated := replace(record or IncarnationRecord(), **changes)) != record:
        write_incarnation_record(data_dir, updated)


def plan_incarnation(record: IncarnationRecord | None, cause: str, now: float) -> IncarnationRecord:
    """The record of a data directory whose state a command makes go back, and whose store has one member then."""
    record = record or IncarnationRecord()
    return IncarnationRecord(
        cluster_id=record.cluster_id,
        incarnation=record.incarnation.build_successor(cause, now),
        is_pending=True,
        stamp=record.stamp,
        revision=record.estimate_revision_limit(now),
        time=now,
        former_peers=record.list_all_peers(),
        missing_nodes=record.missing_nodes if cause == RECOVERY else record.list_all_nodes(),
    )


def schedule_incarnation(data_dir: Path, cause: str, now: float) -> None:
    """Make the next start begin a new incarnation. Raises ``OSError``."""
    write_incarnation_record(data_dir, plan_incarnation(read_incarnation_record(data_dir), cause, now))


def is_rolled_back(data_dir: Path, record: IncarnationRecord | None) -> bool:
    """Whether ``store`` was replaced by an older copy without a command of Podium."""
    return record is not None and not record.is_pending and _read_stamp(data_dir) < record.stamp


def is_copied(data_dir: Path, record: IncarnationRecord) -> bool:
    """Whether the data directory is a copy, which may be older than the state that clients have seen."""
    has_same_stamp = not record.is_pending and _read_stamp(data_dir) == record.stamp
    return has_same_stamp and record.stamp_ctime not in (0, _read_stamp_ctime(data_dir))


def write_next_stamp(data_dir: Path, record: IncarnationRecord) -> None:
    """Store ``record`` with a new stamp, after which all earlier copies of the store are old. Raises ``OSError``."""
    stamp = max(record.stamp, _read_stamp(data_dir)) + 1
    write_private_file(data_dir / STAMP_FILE, f"{stamp}\n".encode())
    write_incarnation_record(data_dir, replace(record, stamp=stamp, stamp_ctime=_read_stamp_ctime(data_dir)))


def _read_stamp(data_dir: Path) -> int:
    try:
        return int((data_dir / STAMP_FILE).read_bytes())
    except OSError, ValueError:
        return 0


def _read_stamp_ctime(data_dir: Path) -> int:
    try:
        return (data_dir / STAMP_FILE).stat().st_ctime_ns
    except OSError:
        return 0


def read_identity(data_dir: Path | None) -> tuple[str, Incarnation | None]:
    """The ID and the incarnation of the cluster in ``data_dir``, as far as they are known."""
    record = read_incarnation_record(data_dir) if data_dir else None
    return (record.cluster_id, record.incarnation) if record else ("", None)


def list_missing_nodes(data_dir: Path | None, claim_created: float) -> tuple[str, ...]:
    """The nodes that may have used a claim with that Unix time of creation, and that the state may lack."""
    record = read_incarnation_record(data_dir) if data_dir else None
    return record.missing_nodes if record and claim_created * 1000 < record.incarnation.began else ()


def read_refusal(data_dir: Path) -> str:
    """Why the last daemon of ``data_dir`` has stopped or did not start because of its peers; otherwise ""."""
    record = read_incarnation_record(data_dir)
    return record.refusal if record else ""
