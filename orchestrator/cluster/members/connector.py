"""Keeps a member connected to the other members, whoever they are at the moment and wherever they have moved."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, assert_never

from actors import Actor, AskTimeout, Backoff, Down, Exit, MailboxFull, Ref, System, Tell
from actors.remoting.security import Security
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.membership import STORE_PATH, format_system_name, is_member_connected
from orchestrator.store.protocol import MemberList, MembershipRequest, RemovedMemberList
from orchestrator.store.replication.group import MemberLost

if TYPE_CHECKING:
    from actors.remoting.dialer import Dialer

CONNECTOR_NAME = "lookout"
"""The name of the actor below the supervisor ``server``."""
DIAL_BACKOFF = Backoff(initial=0.05, maximum=0.5, factor=2.0, jitter=0.5)
"""The back-off for reconnecting. It is short, because while a member is missing another loss may cost the quorum."""
REWATCH_SECONDS = 0.2
"""The delay between two attempts to watch the store of a lost member."""
SYNC_SECONDS = 0.5
"""The interval at which the connections are compared with the membership."""


@dataclass
class PeerSettings:
    """Where a member listens and dials. The registrar updates ``addresses``, which the connector reads."""

    member: int
    security: Security
    listen_addresses: tuple[str, ...]
    addresses: dict[int, str] = field(default_factory=dict)
    """The latest known addresses of members. They take precedence over the addresses in the Raft log."""
    on_removed: Callable[[], None] = lambda: None
    """Called, possibly several times, when the group has removed this member."""

    @classmethod
    def from_config(cls, config: ClusterConfig, security: Security) -> PeerSettings:
        return cls(config.member, security, (config.members[config.member],), dict(config.members))

    async def listen(self, system: System) -> None:
        """Accept connections from other members. Raises ``OSError``."""
        for address in self.listen_addresses:
            await system.listen(address, self.security)


class RemovalNotice(Tell, wire_name="orchestrator.cluster.members.RemovalNotice"):
    """The removal of the receiving member is committed. The leader no longer sends it the entry that says so."""


class _WatchPeer(Tell, wire_name="orchestrator.composition.membership._Look"):
    member: int


class _SyncPeers(Tell, wire_name="orchestrator.cluster.members._SyncPeers"):
    """A timer message: compare the connections with the membership."""


class PeerConnector(Actor):
    """Dials the other members, and tells the store as soon as one has died, long before a timeout would.

    Both ends of a missing connection dial. A member whose address has changed therefore finds the others again, as
    long as it knows their addresses.
    """

    def __init__(self, store: Ref[MemberLost | MembershipRequest], settings: PeerSettings) -> None:
        self._store = store
        self._settings = settings
        self._addresses: dict[int, str] = {}
        """The address of every other member."""
        self._dialers: dict[int, Dialer] = {}
        self._watched_members: dict[bytes, int] = {}
        """The members whose stores are watched or will be watched again, by the address of the store's ref."""

    async def start(self) -> None:
        await self._read_membership()
        # Members that start together would otherwise open two connections, of which one is closed again.
        await self._dial_members([member for member in self._addresses if member < self._settings.member])
        self.context.send_after(SYNC_SECONDS, _SyncPeers())

    async def receive(self, message: Down | RemovalNotice | _WatchPeer | _SyncPeers) -> None:
        match message:
            case Down(ref=ref):
                member = self._watched_members[ref.address]
                self._store.tell_nowait(MemberLost(member))
                if member in self._addresses:
                    self.context.send_after(REWATCH_SECONDS, _WatchPeer(member))
                else:
                    del self._watched_members[ref.address]
            case _WatchPeer(member=member):
                self._watch_peer(member)
            case _SyncPeers():
                self.context.task(self._sync_peers(), "sync")
            case RemovalNotice():
                self._settings.on_removed()
            case _:
                assert_never(message)

    async def stop(self, exit: Exit) -> None:
        for dialer in self._dialers.values():
            await dialer.close()

    async def _sync_peers(self) -> None:
        try:
            await self._read_membership()
        except (AskTimeout, Down, MailboxFull) as error:
            self.context.log.info("the store is too busy to list its members", reason=str(error))
        for member in self._dialers.keys() - self._addresses.keys():
            await self._dialers.pop(member).close()
        await self._dial_members(list(self._addresses))
        self.context.send_after(SYNC_SECONDS, _SyncPeers())

    async def _read_membership(self) -> None:
        """Update the addresses of the other members, and notify the removed members that are connected."""
        own_number, system = self._settings.member, self.context.system
        logged_addresses = {entry.member: entry.address for entry in await self._store.ask(MemberList())}
        removed_members = await self._store.ask(RemovedMemberList())
        self._addresses = {
            member: address
            for member, address in sorted((logged_addresses | self._settings.addresses).items())
            if member != own_number and member not in removed_members
        }
        for member in self._addresses.keys() - self._watched_members.values():
            self._watch_peer(member)
        for member in removed_members:
            if member == own_number:
                self._settings.on_removed()
            elif is_member_connected(system, member):
                system.ref(f"server/{CONNECTOR_NAME}", node=format_system_name(member)).tell_nowait(RemovalNotice())

    async def _dial_members(self, members: list[int]) -> None:
        """Dial each of the members that is not connected, unless a dialer already tries its current address."""
        system = self.context.system
        for member in members:
            address, dialer = self._addresses[member], self._dialers.get(member)
            if not address or is_member_connected(system, member) or (dialer and dialer.address == address):
                continue
            if dialer is not None:
                await dialer.close()
            self._dialers[member] = await system.connect(
                address, self._settings.security, timeout=None, backoff=DIAL_BACKOFF
            )

    def _watch_peer(self, member: int) -> None:
        """Watch the member's store. If the member is not connected, ``Down`` arrives at once."""
        ref = self.context.system.ref(STORE_PATH, node=format_system_name(member))
        self._watched_members[ref.address] = member
        self.context.watch(ref)
