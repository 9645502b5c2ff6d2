"""Joins several processes to one control plane: the members of the store's Raft group talk over the actors' remoting.

Member N of the store is the actor node ``podium-N``. Every member runs an API server over its own replica of the store.
Members on etcd are the same, except that they form no Raft group.
The scheduler and the controllers run at one member at a time, elected by a Lease. The Kubernetes nodes of member N are
named ``node-N-1``, ``node-N-2`` and so on: the name says which member runs the kubelet. ``members.node_proxies`` covers
the nodes with other names, and those whose machine has joined again under a new number.
"""

import os
import re
import ssl
from itertools import count
from pathlib import Path
from sys import intern
from typing import NamedTuple

from actors import Actor, AskTimeout, Down, Ref, Refused, System, Unpackable
from actors.remote_errors import FrameTooLarge
from actors.remoting.network import Network
from actors.remoting.security import Security, Tls
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.incarnation.fence import IncarnationFence, load_fence
from orchestrator.kubelet.messages import KubeletRequest
from orchestrator.pki.member_identity import find_member_name
from orchestrator.store.protocol import Get, MembershipRequest, StoreRequest
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.group import (
    ELECTION_TICKS,
    HEARTBEAT_TICKS,
    TICK_SECONDS,
    FromMember,
    RaftGroup,
)

STORE_PATH = "server/store"
MAX_MEMBERS = 7
"""The maximum number of members. More voters make every write slower; seven survive the loss of three."""
ASK_SECONDS = 5.0
FORWARD_SECONDS = 12.0
"""How long the leader may take for a forwarded change of the members. It gives up after 10 s itself."""
NODE_NAME_PATTERN = re.compile(r"node-(\d+)-\d+")
NODE_NAMES_FILE = "node-names"
"""The file with the names of the nodes, one on each line, after a restore of members or from ``podium kind``."""


class PeerTransportConfig(NamedTuple):
    """A transport between members that replaces the default: TCP with the certificates in their data directories."""

    network: Network
    security: Security
    tick_seconds: float


def format_system_name(member: int) -> str:
    """The name of a member's actor system. ``member`` is 0 in a cluster that has only one."""
    return f"podium-{member}" if member else "podium"


def format_store_name(config: ClusterConfig) -> str:
    """The name of this process's store."""
    return f"member-{config.member}" if config.member else "local"


def list_node_names(config: ClusterConfig) -> list[str]:
    """The Kubernetes nodes that this process runs."""
    if config.node_name:
        return [config.node_name]
    prefix = config.node_prefix or (f"node-{config.member}" if config.member else "node")
    names = [intern(f"{prefix}-{number + 1}") for number in range(config.nodes)]
    if restored_names := read_restored_node_names(config.data_dir):
        return list(dict.fromkeys((*restored_names, *names)))[: config.nodes]
    return names


def read_restored_node_names(data_dir: Path | None) -> list[str]:
    """The names that a restored cluster keeps for its nodes, because volumes and pods refer to them."""
    if data_dir is None or not os.path.exists(data_dir / NODE_NAMES_FILE):
        return []
    return (data_dir / NODE_NAMES_FILE).read_text().split()


def get_kubelet_ref(system: System, config: ClusterConfig, name: str, home: str | None = None) -> Ref[KubeletRequest]:
    """The kubelet of the node ``name``, at whichever member it runs. A worker process names its daemon in ``home``."""
    member = find_member_by_node_name(config, name)
    if member and system.whereis(f"nodes/{name}") is not None:
        member = 0  # A machine that has joined again has kept the name, and this is its kubelet or a proxy.
    return system.ref(f"nodes/{name}", node=format_system_name(member) if member else home)


def find_member_by_node_name(config: ClusterConfig, name: str) -> int:
    """The member whose number is in the name of a node; 0 if that is not one of the configured members.

    After a restore, member 1 runs nodes that are named after the members of the original cluster.
    """
    match = NODE_NAME_PATTERN.fullmatch(name)
    return int(match[1]) if match and int(match[1]) in config.members else 0


def is_member_connected(system: System, member: int) -> bool:
    """Whether ``member`` is this member, or has a connection to this member."""
    name = format_system_name(member)
    return name == system.name or name in system.remoting.peers


class QuorumGate(Actor):
    """Delays the components that read the store: this actor's ``start`` returns only when the store answers."""

    def __init__(self, store: Ref[StoreRequest]) -> None:
        self._store = store

    async def start(self) -> None:
        """Wait until the store responds, however long the machines of a majority take to start."""
        for attempt in count():
            try:
                await self._store.ask(Get([]), ASK_SECONDS)
                return
            except (Refused, AskTimeout, Down) as error:
                if attempt.bit_count() == 1:
                    if isinstance(error, Refused) and error.code == "full":
                        self.context.log.warning("waiting for disk space", reason=error.message)
                    else:
                        self.context.log.warning("waiting for a majority of the members")
                await self.context.clock.sleep(0.2)


class RaftPeerSender:
    """Sends Raft messages to the other members. Messages may be lost: Raft resends what is missing."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._stores: dict[int, Ref[FromMember]] = {}

    def send(self, to: int, frame: bytes) -> None:
        if not self.is_connected(to):
            return  # Each heartbeat to a lost member would otherwise be logged as a dead letter.
        store = self._stores.get(to)
        if store is None:
            store = self._stores[to] = self._system.ref(STORE_PATH, node=format_system_name(to))
        try:
            # Urgent messages overtake client requests, so a busy leader still sends its heartbeats in time.
            store.tell_nowait(FromMember(frame), urgent=True)
        except FrameTooLarge, Unpackable:
            return

    def is_connected(self, member: int) -> bool:
        return is_member_connected(self._system, member)

    async def forward_request(self, member: int, request: MembershipRequest) -> None:
        try:
            await self._system.ref(STORE_PATH, node=format_system_name(member)).ask(request, FORWARD_SECONDS)
        except (AskTimeout, Down) as error:
            raise Refused("unavailable", f"the leader, member {member}, does not answer: try again") from error


def build_raft_group(
    system: System, config: ClusterConfig, peering: PeerTransportConfig | None = None
) -> RaftGroup | None:
    """The Raft group of this member; None for a cluster of one."""
    if not config.member:
        return None
    jitter = system.random_for(f"jitter of member {config.member}").randrange
    founders = () if config.joins else tuple(sorted(config.members))
    settings = RaftSettings(config.member, founders, jitter, ELECTION_TICKS, HEARTBEAT_TICKS)
    sender = RaftPeerSender(system)
    return RaftGroup(settings, sender, peering.tick_seconds if peering else TICK_SECONDS, sender)


def load_member_security(config: ClusterConfig, peering: PeerTransportConfig | None = None) -> Security:
    """The credentials with which this member connects to the other members."""
    if peering is not None:
        return peering.security
    assert config.data_dir is not None, "a member keeps its log on a disk"
    fence = None if config.store else load_fence(config.data_dir, config.member)  # An etcd goes back for all members.
    return load_member_tls(config.data_dir / "pki", config.member, fence)


class MemberTls(Tls, frozen=True):
    """Accepts only the certificates of members, although the same authority also signs those of users and nodes."""

    fence: IncarnationFence | None = None

    def context(self, *, server: bool) -> ssl.SSLContext:
        context = super().context(server=server)
        if self.fence is not None:
            context.set_alpn_protocols(self.fence.list_protocols())
        return context

    def list_peer_names(self, connection: ssl.SSLObject) -> frozenset[str]:
        from cryptography import x509

        name = find_member_name(x509.load_der_x509_certificate(connection.getpeercert(binary_form=True) or b""))
        if name is None or (self.fence is not None and not self.fence.admit_peer(connection.selected_alpn_protocol())):
            return frozenset()
        return frozenset([name])


def load_member_tls(folder: Path, member: int, fence: IncarnationFence | None = None) -> Tls:
    """The certificates that ``keys.ensure_member_certificate`` has written."""
    name = format_system_name(member)
    return MemberTls(folder / f"{name}.crt", folder / f"{name}.key", folder / "ca.crt", fence)
