"""Admits a new member: adds it to the group as a learner, and gives it the keys and settings of the cluster."""

from collections.abc import Callable, Collection
from functools import partial
from itertools import count
from typing import Any, cast

from actors import Actor, ActorError, Ref, Refused
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import (
    CERTIFICATE_START_ANNOTATION,
    KUBELET_AUTHORITY_ANNOTATION,
    SIGNING_AUTHORITY_ANNOTATION,
    Admission,
    format_applicant_key,
)
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.incarnation.record import read_identity
from orchestrator.cluster.keys import read_shared_files
from orchestrator.cluster.members.admission_route import CONFLICT, PROOF_REQUIRED, AdmitMember
from orchestrator.cluster.members.documents import ASK_SECONDS
from orchestrator.cluster.members.location import choose_peer_address, format_api_url
from orchestrator.cluster.members.roster import (
    Roster,
    read_roster,
    replace_record_fields,
    resolve_addresses,
    update_roster,
)
from orchestrator.cluster.members.state_file import (
    SHARED_SETTINGS,
    build_first_state,
    read_member_state,
    select_settings,
    write_member_state,
)
from orchestrator.cluster.membership import MAX_MEMBERS, NODE_NAME_PATTERN, is_member_connected, list_node_names
from orchestrator.kubelet.runtime import simulated_world
from orchestrator.store.etcd_backend.encryption import GetKeysInUse
from orchestrator.store.log.encryption import load_keys
from orchestrator.store.protocol import (
    Get,
    MemberAdd,
    MemberList,
    MemberRemove,
    MembershipRequest,
    RemovedMemberList,
    StoreRequest,
)

DISCONNECT_SECONDS = 10
"""How long to wait until a member that is to be replaced counts as lost. A silent connection ends after 8 s."""


class MemberAdmission(Actor):
    """Handles one request at a time. ``restart_daemon`` restarts this daemon's components while its pods keep running.

    A new member replaces a lost member that has the same address or the same node name. A join that was interrupted at
    any step can therefore be repeated.
    """

    def __init__(
        self,
        store: Ref[StoreRequest | MembershipRequest],
        client: Client,
        config: ClusterConfig,
        restart_daemon: Callable[[], None],
    ) -> None:
        assert config.data_dir is not None
        self._store = store
        self._client = client
        self._config = config
        self._data_dir = config.data_dir
        self._restart_daemon = restart_daemon

    async def receive(self, message: AdmitMember) -> Admission:
        try:
            await self._check_etcd_proof(message)
            if self._config.member:
                return await self._admit_member(message)
            await self._check_node_name(message, {})
            self._found_group(message.server_host)
        except (StatusError, ActorError, OSError) as error:
            raise error if isinstance(error, Refused) else Refused("unavailable", str(error)) from None
        raise Refused("unavailable", "the server restarts as the first member of a group")

    async def _check_etcd_proof(self, request: AdmitMember) -> None:
        """Raise ``Refused`` unless the machine has written to etcd. A reader may have found a token in a Secret."""
        if not self._config.store:
            return
        if not request.etcd_proof:
            raise Refused(PROOF_REQUIRED, self._config.store)
        if (await self._store.ask(Get([format_applicant_key(request.etcd_proof)]), ASK_SECONDS)).values[0] is None:
            reason = f"this machine has written to another etcd than the server's {self._config.store}"
            raise Refused(CONFLICT, f"{reason}: set `store` in the file of --config")

    def _found_group(self, host: str) -> None:
        """Turn a cluster of one member into member 1 of a group. Its log and the names of its nodes stay."""
        if (self._config.faults or self._config.delays) and not self._config.store:
            setting = "faults" if self._config.faults else "delays"
            raise Refused(CONFLICT, f"a cluster with the setting {setting} cannot have several members")
        if read_member_state(self._data_dir) is None:
            address = choose_peer_address(host, on_etcd=bool(self._config.store))
            write_member_state(self._data_dir, build_first_state(self._config, 1, {1: address}))
            self._restart_daemon()

    async def _admit_member(self, request: AdmitMember) -> Admission:
        roster = await read_roster(self._store)
        if has_foreign_record(roster, self._config):
            raise Refused("unavailable", "the server has not updated the roster of members yet")
        await self._check_node_name(request, roster)
        entries = await self._store.ask(MemberList(), ASK_SECONDS)
        members = {entry.member: entry.address or self._config.members.get(entry.member, "") for entry in entries}
        addresses = resolve_addresses(members, roster)
        replaced_members = find_replaced_members(request, addresses, roster)
        removed_members = await self._store.ask(RemovedMemberList(), ASK_SECONDS)
        for member in replaced_members:
            await self._remove_lost_member(member)
            del addresses[member]
        if len(addresses) >= MAX_MEMBERS:
            raise Refused(CONFLICT, f"the control plane has {MAX_MEMBERS} members, which is the limit")
        number = choose_member_number(
            addresses, [*roster, *removed_members, *replaced_members, *list_numbers_in_names(roster)]
        )
        if request.rejoins and request.node_name:
            await self._release_joined_node(request.node_name)
        await self._store.ask(MemberAdd(number, request.address), ASK_SECONDS)
        fields: dict[str, Any] = {
            "address": request.address,
            "node_names": (request.node_name,) if request.node_name else (),
        }
        await update_roster(self._store, partial(replace_record_fields, member=number, **fields))
        cluster_id, incarnation = read_identity(self._data_dir)
        return Admission(
            cluster_id=cluster_id,
            incarnation=incarnation,
            member=number,
            members={member: address for member, address in addresses.items() if address} | {number: request.address},
            key_files=await self.context.blocking(read_shared_files, self._config),
            settings=select_settings(self._config, SHARED_SETTINGS),
            replaced_members=replaced_members,
            lost_members=[member for member in addresses if not is_member_connected(self.context.system, member)],
            secret_keys=await self._read_secret_keys(),
        )

    async def _read_secret_keys(self) -> list[str]:
        """The keys of the Secrets in etcd. With the key of the authority, a member can read every Secret anyway."""
        key_file = self._config.encryption_keys
        if not (self._config.store and key_file and key_file.exists()):
            return []
        names = await cast("Ref[GetKeysInUse]", self._store).ask(GetKeysInUse(), ASK_SECONDS)
        return (await self.context.blocking(load_keys, key_file)).format_lines(names)

    async def _check_node_name(self, request: AdmitMember, roster: Roster) -> None:
        """Raise ``Refused`` if the name is reserved, or is that of another machine's node that belongs to no member."""
        name = request.node_name
        if request.rejoins and name in list_node_names(self._config):
            raise Refused(CONFLICT, f"that server runs the node {name} itself: choose another name with --node-name")
        if NODE_NAME_PATTERN.fullmatch(name) and not request.rejoins:
            raise Refused(CONFLICT, f"names like {name} are reserved: choose another with --node-name")
        if not name or request.rejoins or any(name in record.node_names for record in roster.values()):
            return
        try:
            await self._client.get(NODES, name)
        except StatusError as error:
            if error.code == 404:
                return
            raise
        raise Refused(CONFLICT, f"the cluster has a node {name}: delete it, or choose another name with --node-name")

    async def _release_joined_node(self, name: str) -> None:
        """Turn a joined node into the node of a member. The Node stays, but its certificate loses its rights."""
        annotations = (KUBELET_AUTHORITY_ANNOTATION, SIGNING_AUTHORITY_ANNOTATION, CERTIFICATE_START_ANNOTATION)
        try:
            await self._client.patch(NODES, name, document={"metadata": {"annotations": dict.fromkeys(annotations)}})
        except StatusError as error:
            if error.code != 404:
                raise

    async def _remove_lost_member(self, member: int) -> None:
        """Remove a member that the new member replaces. Raises ``Refused`` if that member still runs."""
        for _ in range(DISCONNECT_SECONDS):
            if not is_member_connected(self.context.system, member):
                await self._store.ask(MemberRemove(member), ASK_SECONDS)
                return
            await self.context.clock.sleep(1.0)
        raise Refused(
            CONFLICT, f"member {member} runs with the same address or node name: choose another name with --node-name"
        )


def has_foreign_record(roster: Roster, config: ClusterConfig) -> bool:
    """Whether the record under this member's number is that of another machine, as after a restore."""
    record, expected = roster.get(config.member), (format_api_url(config), tuple(list_node_names(config)))
    return record is not None and (record.url, record.node_names) != expected


def find_replaced_members(request: AdmitMember, addresses: dict[int, str], roster: Roster) -> list[int]:
    """The members that have the address or the node name of the new member."""
    return [
        member
        for member, address in addresses.items()
        if address == request.address or (member in roster and request.node_name in roster[member].node_names)
    ]


def list_numbers_in_names(roster: Roster) -> list[int]:
    """The former members whose names for nodes are still in use. A new member with such a number would repeat them."""
    matches = (NODE_NAME_PATTERN.fullmatch(name) for record in roster.values() for name in record.node_names)
    return [int(match[1]) for match in matches if match]


def choose_member_number(members: Collection[int], former_members: Collection[int]) -> int:
    """A number that no member has ever had, and that selects a free share of the addresses of simulated pods."""
    shares = simulated_world.MAX_MEMBERS
    used_shares = {member % shares for member in members}
    return next(
        number for number in count(max((*members, *former_members, 0)) + 1) if number % shares not in used_shares
    )
