"""The supervisor ``server``: the store, the gates that delay the API server, and the API server."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from actors import Actor, ChildSpec, Context, Ref, Supervisor, child, rest_for_one
from orchestrator.api.usage import Usage
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.mirror_feed import StampSlot
from orchestrator.apiserver.server import ApiServer
from orchestrator.cluster import membership
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.disk_policy import build_disk_policy
from orchestrator.cluster.incarnation.gate import EtcdIncarnationGate, IncarnationGate
from orchestrator.cluster.members.connector import CONNECTOR_NAME, PeerConnector, PeerSettings
from orchestrator.cluster.specs import (
    RESTART_BACKOFF,
    SERVER_LATER,
    SERVER_MAILBOX,
    build_component_spec,
    build_supervisor,
)
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.mvcc.retention import Retention
from orchestrator.store.protocol import MembershipRequest, SkipRevisions, StoreRequest
from orchestrator.store.replication.group import MemberLost
from orchestrator.store.store import Store
from orchestrator.store.watch_stamps import WatchStamps

if TYPE_CHECKING:
    from orchestrator.apiserver.admission.plugins import Plugin
    from orchestrator.store.etcd_backend.rollback import RollbackRecord

StoreRef = Ref[StoreRequest | MembershipRequest | SkipRevisions | MemberLost]


class DaemonSetup(NamedTuple):
    """What a daemon adds to its cluster. The factories of actors are listed by the names of the actors."""

    guards: Mapping[str, Callable[[StoreRef], Actor]]
    """Actors that start first, and so also run while a member waits for a majority."""
    gates: Mapping[str, Callable[[StoreRef], Actor]]
    """Actors that start when the store serves, before the API server."""
    node_overrides: Mapping[str, Any]
    """Fields of ``NodeConfig`` for all nodes of this process."""
    create_peer_settings: Callable[..., PeerSettings] | None
    """Takes a member's ``security``; None if the daemon is no member."""
    report_progress: Callable[[str], None]
    """Gets lines for the user while the store reads an etcd."""
    report_step: Callable[[str], None] = lambda step: None
    """Gets each step of the start when the step begins."""


class ServerBranch:
    """Builds the supervisor. Without ``memory``, the state is in the data directory or in etcd."""

    def __init__(
        self,
        components: ComponentFactory,
        *,
        memory: StoreLog | None,
        retention: Retention,
        peers: PeerSettings | None,
        peering: membership.PeerTransportConfig | None,
        daemon: DaemonSetup | None,
        stamps: WatchStamps | None = None,
    ) -> None:
        self._stamps = stamps
        self._components = components
        self._config = components.config
        self._system = components.system
        self._store: StoreRef = components.system.ref(membership.STORE_PATH)
        self._memory = memory
        self._retention = retention
        self._peers = peers
        self._peering = peering
        self._daemon = daemon

    def build_supervisor(
        self, plugins: Sequence[Plugin], create_mirror: Callable[[Context], ObjectMirror]
    ) -> Supervisor:
        """The API server restarts with the store, because its caches reflect the store."""
        build_spec = partial(child, mailbox=SERVER_MAILBOX, backoff=RESTART_BACKOFF)
        return build_supervisor(
            rest_for_one,
            build_spec(self._create_store, name="store", later=SERVER_LATER),
            *(build_component_spec(factory, name) for name, factory in self._list_gates()),
            build_spec(lambda: self._create_api_server(plugins, create_mirror), name="apiserver", later=SERVER_LATER),
            *([build_spec(self._create_recorder, name="recorder")] if self._config.history else []),
        )

    def _list_gates(self) -> Iterator[tuple[str, Callable[[], Actor]]]:
        config, store = self._config, self._store
        data_dir = config.data_dir if self._components.pki is not None else None
        if data_dir is not None and config.store:
            from orchestrator.cluster.incarnation.ownership import OwnershipGate

            yield "ownership", partial(OwnershipGate, store, data_dir, config.store)
        if self._peers is not None:
            yield CONNECTOR_NAME, partial(PeerConnector, store, self._peers)
            yield "quorum", partial(membership.QuorumGate, store)
        if data_dir is not None and config.store:
            yield "incarnation", partial(EtcdIncarnationGate, store, data_dir, self._etcd_rollback)
        elif data_dir is not None:
            yield "incarnation", partial(IncarnationGate, store, data_dir, is_member=bool(config.member))
        if config.store and config.encryption_keys:
            from orchestrator.cluster.members.encryption import EncryptionGate

            yield "encryption", partial(EncryptionGate, store, config.member, config.encryption_keys)
        if self._daemon is not None:
            yield from ((name, partial(create_gate, store)) for name, create_gate in self._daemon.gates.items())

    @cached_property
    def _etcd_rollback(self) -> RollbackRecord:
        from orchestrator.store.etcd_backend.rollback import RollbackRecord  # imported late: it loads an HTTP client

        return RollbackRecord()

    def _create_store(self) -> Actor:
        config = self._config
        if config.store:
            from orchestrator.cluster.members.etcd_group import EtcdGroupStore

            return EtcdGroupStore(
                config.etcd_endpoints,
                settings=config.etcd,
                key_file=config.encryption_keys,
                rollback=self._etcd_rollback,
                report_progress=self._daemon.report_progress if self._daemon else lambda text: None,
                stamps=self._stamps,
            )
        return Store(
            self._open_log(),
            self._retention,
            membership.format_store_name(config),
            membership.build_raft_group(self._system, config, self._peering),
            disk=build_disk_policy(config.data_dir) if config.data_dir else None,
            local=self._components.local_store,
            stamps=self._stamps,
        )

    def _open_log(self) -> StoreLog:
        if self._memory is not None:
            return self._memory
        assert self._config.data_dir is not None
        # Imported late: only a data directory needs SQLite.
        from orchestrator.store.log.encryption import EncryptedLog, load_keys
        from orchestrator.store.log.sqlite_log import RESERVED_BYTES, SqliteLog

        keys = load_keys(self._config.encryption_keys) if self._config.encryption_keys else None
        return EncryptedLog(SqliteLog(self._config.data_dir / "store" / "log.sqlite", room_bytes=RESERVED_BYTES), keys)

    async def _measure_usage(self) -> Usage:
        """A rate needs two samples, so virtual time must pass while a client waits for metrics."""
        with getattr(self._system.clock, "passing", nullcontext)():
            return await self._components.usage_reader()

    def _create_api_server(self, plugins: Sequence[Plugin], create_mirror: Callable[[Context], ObjectMirror]) -> Actor:
        components, pki = self._components, self._components.pki
        return ApiServer(
            self._store,
            components.server_config,
            tokens=pki.tokens if pki else None,
            nodes=partial(membership.get_kubelet_ref, self._system, self._config),
            client_ca=pki.client_authorities if pki else "",
            measure=self._measure_usage,
            recorder=self._system.ref("server/recorder") if self._config.history else None,
            plugins=plugins,
            local_store=components.local_store,
            local_reads=components.local_reads,
            data_dir=self._config.data_dir,
            create_mirror=create_mirror,
            stamp_slot=None if self._stamps is None else StampSlot(self._stamps, 0),
        )

    def _create_recorder(self) -> Actor:
        from orchestrator.store.archive.recorder import HistoryRecorder

        config = self._config
        assert config.data_dir is not None
        assert config.history is not None
        return HistoryRecorder(
            self._store, config.data_dir / "history", config.history, config.encryption_keys, on_etcd=bool(config.store)
        )


def build_gateway_spec(store: StoreRef, data_dir: Path) -> ChildSpec:
    """etcd's JSON API on a Unix socket, for ``podium store`` and other local programs that may read the log."""
    from orchestrator.store.etcd_api.server import EtcdGateway  # Imported late to speed up the start.

    path = str(data_dir / "store" / "gateway.sock")
    return child(lambda: EtcdGateway(store, path=path), name="gateway", mailbox=SERVER_MAILBOX)
