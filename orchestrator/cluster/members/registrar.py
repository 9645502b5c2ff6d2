"""Keeps the roster current, and everything on this member that depends on the roster."""

from collections.abc import Collection
from functools import partial
from typing import Any, Never

import msgspec

from actors import Actor, ActorError, Ref
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.incarnation import RESTORE, Incarnation
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.incarnation.record import read_identity, read_incarnation_record, update_incarnation_record
from orchestrator.cluster.members.connector import PeerSettings
from orchestrator.cluster.members.documents import ASK_SECONDS
from orchestrator.cluster.members.location import format_api_url, select_dial_addresses
from orchestrator.cluster.members.node_proxies import MemberNodeProxies
from orchestrator.cluster.members.roster import Roster, replace_record_fields, update_roster
from orchestrator.cluster.members.state_file import read_member_state, update_member_state
from orchestrator.cluster.membership import list_node_names
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import MemberList, MemberPromote, MembershipRequest, RemovedMemberList, StoreRequest

SYNC_SECONDS = 1.0
"""The interval of the syncs. A sync that finds nothing to change only reads."""
ROSTER = BackgroundWork(
    "roster",
    "the roster of members is not current",
    "check that a majority of the members runs, and that the data directory is writable",
    min_seconds=30,
)


class MemberRegistrar(Actor):
    """Publishes this member's address and nodes, follows those of the other members, and cleans up after removals.

    A member that has joined with a token also asks for its promotion here. The daemon starts this actor last, so a
    member that cannot start never gets a vote.
    """

    def __init__(
        self,
        store: Ref[StoreRequest | MembershipRequest],
        client: Client,
        config: ClusterConfig,
        peers: PeerSettings,
        proxies: MemberNodeProxies,
    ) -> None:
        assert config.data_dir is not None
        self._store = store
        self._client = client
        self._config = config
        self._data_dir = config.data_dir
        self._peers = peers
        self._proxies = proxies
        self._own_fields: dict[str, Any] = {
            "address": peers.listen_addresses[0],
            "url": format_api_url(config),
            "node_names": tuple(list_node_names(config)),
        }
        self._applied_roster: Roster = {}
        self._promotes_itself = False
        self._last_failure = ""

    async def start(self) -> None:
        self.context.task(self._sync_forever(), "sync")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _sync_forever(self) -> None:
        while True:
            try:
                await self._sync_roster()
                await self._request_promotion()
                self._last_failure = ""
                ROSTER.report_success()
            except (ActorError, StatusError, TransportError, OSError) as error:
                if str(error) != self._last_failure:
                    self.context.log.warning("the roster of members is not current", reason=str(error))
                self._last_failure = str(error)
                ROSTER.report_failure(error)
            await self.context.clock.sleep(SYNC_SECONDS)

    async def _sync_roster(self) -> None:
        own_number = self._config.member
        removed_members = await self._store.ask(RemovedMemberList(), ASK_SECONDS)
        if own_number in removed_members:
            return
        roster = await update_roster(self._store, partial(replace_record_fields, member=own_number, **self._own_fields))
        if not self._applied_roster:
            removed_members = [*removed_members, *await self._list_former_members(roster)]
        if not roster.keys().isdisjoint(removed_members):
            await self._delete_removed_nodes(roster, removed_members)
            roster = await update_roster(self._store, partial(drop_records, members=removed_members))
        if roster != self._applied_roster:
            await self._apply_roster(roster)
            self._applied_roster = roster

    async def _list_former_members(self, roster: Roster) -> set[int]:
        """The records that belong to no member of the store, because a restore has brought them from another store.

        Only the first sync looks for such records, because the list of members also reflects uncommitted removals.
        """
        members = {entry.member for entry in await self._store.ask(MemberList(), ASK_SECONDS)}
        return roster.keys() - members - {self._config.member}

    async def _delete_removed_nodes(self, roster: Roster, removed_members: Collection[int]) -> None:
        """Delete the Nodes of removed members, so that their pods are replaced. A successor may have taken a name."""
        kept_names = {name for record in drop_records(roster, removed_members).values() for name in record.node_names}
        for name in {name for record in roster.values() for name in record.node_names} - kept_names:
            try:
                if not should_keep_node(await self._client.get(NODES, name), read_identity(self._data_dir)[1]):
                    await self._client.delete(NODES, name)
            except StatusError as error:
                if error.code != 404:
                    raise

    async def _apply_roster(self, roster: Roster) -> None:
        others = drop_records(roster, [self._config.member])
        await self._proxies.replace_nodes({name: member for member in others for name in others[member].node_names})
        state = read_member_state(self._data_dir)
        assert state is not None, "a member writes its state before it starts"
        addresses = {member: record.address for member, record in roster.items() if record.address}
        self._peers.addresses = select_dial_addresses(msgspec.structs.replace(state, addresses=addresses))
        await self.context.blocking(partial(update_member_state, self._data_dir, addresses=addresses))
        self._promotes_itself = state.promotes_itself
        self._record_peers({member: record.url for member, record in others.items() if record.url})

    def _record_peers(self, peers: dict[int, str]) -> None:
        """Remember the URLs at which this member asks for a later incarnation."""
        if record := read_incarnation_record(self._data_dir):
            former_peers = tuple(url for url in record.former_peers if url not in peers.values())
            update_incarnation_record(self._data_dir, peers=peers, former_peers=former_peers)

    async def _request_promotion(self) -> None:
        """Become a voter. The preceding linearizable read has shown that this member has caught up."""
        own_number = self._config.member
        if self._config.node_name or self._promotes_itself:
            members = await self._store.ask(MemberList(), ASK_SECONDS)
            if any(entry.member == own_number and not entry.voter for entry in members):
                await self._store.ask(MemberPromote(own_number), ASK_SECONDS)


def should_keep_node(node: Object, incarnation: Incarnation | None) -> bool:
    """Whether the Node of a removed member stays: the machine is a joined node now, or a restore has removed it.

    After a restore, only the Node tells that the machine may have volumes of which the state does not know.
    """
    if KUBELET_AUTHORITY_ANNOTATION in (node["metadata"].get("annotations") or {}):
        return True
    if incarnation is None or incarnation.cause != RESTORE:
        return False
    heartbeats = (condition.get("lastHeartbeatTime") for condition in node.get("status", {}).get("conditions") or ())
    return all(parse_time(heartbeat) * 1000 < incarnation.began for heartbeat in heartbeats if heartbeat)


def drop_records(roster: Roster, members: Collection[int]) -> Roster:
    return {member: record for member, record in roster.items() if member not in members}
