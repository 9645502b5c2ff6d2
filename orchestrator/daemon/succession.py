"""Keeps a server from continuing a cluster that has gone on without it.

The server asks its peers for their incarnation and authorities before it starts, and afterwards whenever they are not
connected. It never contacts other addresses, so a backup that is restored elsewhere as a test does not stop it.
"""

import asyncio
import time
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from actors import Actor, ActorError, Ref, Tell
from actors.delays import align_delay
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.client.nodes.incarnation import ROLLBACK
from orchestrator.client.nodes.joining import list_ca_hashes
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.addresses import is_loopback_host
from orchestrator.cluster.incarnation.gate import INCARNATION_KEY, decode_incarnation
from orchestrator.cluster.incarnation.record import (
    RECORD_FILE,
    IncarnationRecord,
    is_rolled_back,
    read_incarnation_record,
    update_incarnation_record,
    write_incarnation_record,
)
from orchestrator.cluster.members.location import parse_peer_address
from orchestrator.cluster.members.state_file import read_member_state
from orchestrator.cluster.membership import is_member_connected
from orchestrator.daemon.datadir import LOG_FILE
from orchestrator.pki.errors import PkiError
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import Keyring
from orchestrator.store.errors import LogError
from orchestrator.store.log.encryption import KeysUnusable, load_keys
from orchestrator.store.protocol import StoreRequest, StoreStatus

if TYPE_CHECKING:
    from orchestrator.daemon.joining.discovery import ServerReport

CHECK_SECONDS = 3.0
CLOCK_SKEW_SECONDS = 300.0
"""How far the clock of another member, which dates its changes, may be ahead."""
FORMER_PEER_SECONDS = 86400.0
"""How long the members of an earlier incarnation are asked. Later their addresses may serve other purposes."""


class Refusal(NamedTuple):
    """Why this server must not run, and the remedy. A final refusal also holds for all later starts."""

    message: str
    is_final: bool = False


@dataclass(frozen=True, slots=True)
class ServerState:
    """What a server compares with the reports of its peers. ``member`` is 0 in a cluster of one."""

    member: int
    record: IncarnationRecord
    keyring: Keyring
    rolled_back_to: int | None = None
    """The revision of the store, if the store is an older copy."""
    has_majority: bool = False
    on_etcd: bool = False
    is_starting: bool = False


def judge_report(own: ServerState, report: ServerReport) -> Refusal | None:
    """Whether the report of a peer shows that this server must stop. Pure.

    A report that no known authority has verified is never final, and cannot stop a server that has a majority.
    """
    cluster, known = report.cluster, own.record.incarnation
    if not cluster.is_same_cluster(own.record.cluster_id, own.keyring.founding_authority):
        return None
    if own.has_majority and not report.is_verified:
        return None
    if own.is_starting and (cluster.incarnation or known) == known and (gap := cluster.explain_release_gap(report.url)):
        return Refusal(gap)
    theirs, subject = cluster.incarnation or known, f"member {own.member}" if own.member else "this server"
    remedy = (
        f"`podium token create --control-plane` at {report.url} prints the command that joins this machine again "
        "and keeps its volumes"
    )
    if theirs.began > known.began and not (own.on_etcd and theirs.cause == ROLLBACK):  # All share the restored etcd.
        is_same_rollback = (theirs.cause, theirs.previous) == (ROLLBACK, known.began)
        if is_same_rollback and own.rolled_back_to is not None and own.rolled_back_to <= theirs.revision:
            return None
        reason = f"was removed from its control plane, which has a new incarnation since {theirs.format_origin()}"
        return Refusal(f"{subject} {reason}; {remedy}", is_final=report.is_verified)
    if theirs.began < known.began or own.has_majority or not own.member or own.record.is_pending:
        return None
    if own.on_etcd:
        return None  # ``EtcdGate`` checks the keys.
    if own.rolled_back_to is not None:
        return Refusal(f"the store of {subject} is an older copy, but other members were not rolled back; {remedy}")
    hashes = set(list_ca_hashes(cluster.authority))
    if list_ca_hashes(own.keyring.format_authorities())[0] not in hashes and hashes.difference(own.keyring.retired):
        return Refusal(f"{subject} has missed a rotation of the cluster's keys; {remedy}")
    return None


class SuccessionCheck:
    """Compares the server of ``config`` with its peers. The methods block."""

    def __init__(self, config: ClusterConfig) -> None:
        assert config.data_dir is not None
        self._config = config
        self._data_dir = config.data_dir
        self._committed_revision = 0

    def prepare_start(self) -> None:
        """Bring the record up to date, and raise ``StartError`` if this server must not start."""
        with suppress(OSError):  # A full disk must not prevent the start.
            self._refresh_record()
        record = read_incarnation_record(self._data_dir)
        if record is not None and record.is_superseded:
            raise StartError(record.refusal)
        if refusal := self.find_refusal(is_starting=True):
            self.store_refusal(refusal)
            raise StartError(refusal.message)
        if record is not None:
            self.store_refusal(Refusal(""))

    def find_refusal(
        self, connected_members: Collection[int] = (), *, has_majority: bool = False, is_starting: bool = False
    ) -> Refusal | None:
        """Ask the peers that are not connected."""
        record = read_incarnation_record(self._data_dir)
        if record is not None and record.is_superseded:
            return Refusal(record.refusal, is_final=True)
        if record is None or not (urls := self._list_peer_urls(record, connected_members)):
            return None
        from orchestrator.daemon.joining.discovery import probe_server

        try:
            keyring = KeyDirectory(self._data_dir / "pki").read_keyring()
            authorities = keyring.format_authorities()
            if not list_ca_hashes(authorities):
                return None
        except PkiError, OSError, ValueError:
            return None  # The start and the renewal of the keys name the damaged file.
        with ThreadPoolExecutor(len(urls)) as pool:
            reports = list(filter(None, pool.map(lambda url: probe_server(url, authorities, keyring.retired), urls)))
        record = read_incarnation_record(self._data_dir) or record  # A new incarnation may have begun meanwhile.
        rolled_back_to = self._committed_revision if is_rolled_back(self._data_dir, record) else None
        own = ServerState(
            self._config.member, record, keyring, rolled_back_to, has_majority, bool(self._config.store), is_starting
        )
        refusals = filter(None, (judge_report(own, report) for report in reports))
        return max(refusals, key=lambda refusal: refusal.is_final, default=None)

    def store_refusal(self, refusal: Refusal) -> None:
        """Keep the refusal for ``podium status``, ``podium join`` and later starts."""
        with suppress(OSError):
            update_incarnation_record(self._data_dir, refusal=refusal.message, is_superseded=refusal.is_final)

    def list_members(self) -> list[int]:
        """The other members of the group, as of the last time that this member had a majority."""
        state = read_member_state(self._data_dir) if self._config.member else None
        return [member for member in state.addresses or state.members if member != state.member] if state else []

    def _list_peer_urls(self, record: IncarnationRecord, connected_members: Collection[int]) -> list[str]:
        state = read_member_state(self._data_dir) if self._config.member else None
        urls = {}
        if state is not None and self._config.listen is not None:
            for member, address in (state.addresses or state.members).items():
                host = parse_peer_address(address)[0]
                if member != state.member and not is_loopback_host(host):  # The record may lack its URL.
                    urls[member] = f"https://{format_url_host(host)}:{self._config.listen[1]}"
        current_urls = [url for member, url in (urls | record.peers).items() if member not in connected_members]
        is_recent = time.time() - record.incarnation.began / 1000 < FORMER_PEER_SECONDS
        return list(dict.fromkeys((*current_urls, *(record.former_peers if is_recent else ()))))

    def _refresh_record(self) -> None:
        """Rebuild a record that is missing, or that an earlier release has ignored while it ran."""
        data_dir, config = self._data_dir, self._config
        record, has_log = read_incarnation_record(data_dir), (data_dir / LOG_FILE).exists()
        if not has_log and not config.joins and not config.store:
            (data_dir / RECORD_FILE).unlink(missing_ok=True)
            if config.member:
                write_incarnation_record(data_dir, IncarnationRecord())
        elif has_log and config.member and (not record or record.is_pending or is_rolled_back(data_dir, record)):
            self._compare_with_log(record)

    def _compare_with_log(self, record: IncarnationRecord | None) -> None:
        from orchestrator.store.backup import find_last_change_time, load_log_state

        key_file = self._config.encryption_keys
        try:
            keys = load_keys(key_file) if key_file else None
            machine = asyncio.run(load_log_state(str(self._data_dir / LOG_FILE), keys, only_committed=True))
        except LogError, KeysUnusable:
            return  # The store reports the error when it starts.
        self._committed_revision = machine.revision
        stored = decode_incarnation(machine.live.get(INCARNATION_KEY))
        if record is None:
            write_incarnation_record(self._data_dir, IncarnationRecord(incarnation=stored))
        elif find_last_change_time(machine) > record.time + (CLOCK_SKEW_SECONDS if record.is_pending else 0):
            write_incarnation_record(self._data_dir, IncarnationRecord(incarnation=stored, peers=record.peers))


class _CheckPeers(Tell, wire_name="orchestrator.daemon.succession._CheckPeers"):
    """A timer message."""


class SuccessionWatcher(Actor):
    """Repeats ``check`` while the daemon starts or runs, and calls ``stop_daemon`` with a refusal."""

    def __init__(
        self, check: SuccessionCheck, store: Ref[StoreRequest], stop_daemon: Callable[[Refusal], None]
    ) -> None:
        self._check = check
        self._store = store
        self._stop_daemon = stop_daemon

    async def start(self) -> None:
        self.context.send_after(CHECK_SECONDS, _CheckPeers())

    async def receive(self, message: _CheckPeers) -> None:
        self.context.task(self._check_peers(), "check")

    async def _check_peers(self) -> None:
        connected = [
            member for member in self._check.list_members() if is_member_connected(self.context.system, member)
        ]
        has_majority = True
        with suppress(ActorError):
            has_majority = bool((await self._store.ask(StoreStatus())).leader)
        refusal = await asyncio.to_thread(self._check.find_refusal, connected, has_majority=has_majority)
        if refusal is None:
            self.context.send_after(align_delay(self.context.clock.monotonic(), CHECK_SECONDS), _CheckPeers())
        else:
            self._stop_daemon(refusal)
