"""Decides whether a daemon may serve from its etcd, and makes it a member if other daemons use that etcd too."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Never

from actors import Actor, ActorError, Ref, Refused
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.bootstrap.endpoint_reconciler import MASTER_LEASES, parse_lease_key
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.addresses import resolve_local_address
from orchestrator.cluster.incarnation.fence import REJOIN_HINT
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.members import key_record
from orchestrator.cluster.members.admission import choose_member_number
from orchestrator.cluster.members.documents import ASK_SECONDS
from orchestrator.cluster.members.etcd_group import GROUP, Group
from orchestrator.cluster.members.key_record import KEY_RECORD, KeyRecord
from orchestrator.cluster.members.location import choose_peer_address
from orchestrator.cluster.members.roster import read_roster, replace_record_fields, resolve_addresses, update_roster
from orchestrator.cluster.members.state_file import build_first_state, read_member_state, write_member_state
from orchestrator.cluster.membership import MAX_MEMBERS, list_node_names
from orchestrator.cluster.network.builder import get_advertise_address, listens_on_all_addresses
from orchestrator.cluster.renewal import AUTH_CONFIG_MAP, RETIRED_PEER_SECONDS
from orchestrator.controllers.accounts.root_ca import CONFIGMAP_NAME
from orchestrator.daemon.joining.discovery import probe_server
from orchestrator.daemon.succession import Refusal
from orchestrator.health import BackgroundWork
from orchestrator.pki.keyring import Keyring
from orchestrator.store.protocol import Get, MemberAdd, MembershipRequest, Range, StoreRequest

CHECK_SECONDS = 1.0
PUBLISHED_AUTHORITIES = {CONFIGMAP_NAME: "ca.crt", AUTH_CONFIG_MAP: "client-ca-file"}
"""The ConfigMaps of ``kube-system`` that have the cluster's authorities, each with its entry."""
REGISTRATION = BackgroundWork(
    "etcd-registration",
    "this daemon and the hashes of its keys are not registered in etcd",
    "check that etcd accepts writes, and that the data directory is writable",
    min_seconds=30,
)


class EtcdGate(Actor):
    """Checks the daemon before its API server starts, and then every second.

    A daemon that has the cluster's keys and may write to its etcd needs no token to become a member.
    """

    def __init__(
        self,
        store: Ref[StoreRequest | MembershipRequest],
        config: ClusterConfig,
        pki: Pki,
        *,
        restart_daemon: Callable[[], None],
        stop_daemon: Callable[[Refusal], None],
    ) -> None:
        assert config.data_dir is not None
        self._store = store
        self._config = config
        self._data_dir = config.data_dir
        self._pki = pki
        self._restart_daemon = restart_daemon
        self._stop_daemon = stop_daemon
        self._own_record: tuple[Keyring, KeyRecord] | None = None
        self._has_started = False
        self._outdated_deadline = 0.0
        """Until this monotonic time, another member may still deliver the keys that replace a retired key."""

    async def start(self) -> None:
        while not await self._try_check():
            await self.context.clock.sleep(CHECK_SECONDS)
        self._has_started = True
        self.context.task(self._check_forever(), "check")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _check_forever(self) -> None:
        while True:
            await self.context.clock.sleep(CHECK_SECONDS)
            await self._try_check()

    async def _try_check(self) -> bool:
        """Returns whether the daemon may serve. If only a write fails, it may, because a full etcd can be read."""
        may_serve = False
        try:
            assert self._pki.snapshot is not None
            keyring, group = self._pki.snapshot.keyring, await GROUP.read(self._store)
            own_keys = self._build_own_record(keyring)
            is_alone = not (self._config.member or group.members or await self._has_live_neighbour())
            reason = self._check_number(group) or await self._check_keys(keyring, own_keys, is_alone=is_alone)
            if reason:
                self._stop_daemon(Refusal(f"{reason}; {REJOIN_HINT}"))
                return False
            may_serve = self._config.member not in group.removed  # ``PeerConnector`` stops a removed member.
            await KEY_RECORD.update(self._store, partial(key_record.merge_key_records, own=own_keys, is_alone=is_alone))
            if may_serve and not is_alone:
                may_serve = await self._enter_group(group)
        except (ActorError, OSError) as error:
            REGISTRATION.report_failure(error)
            return may_serve and not (isinstance(error, Refused) and error.code == "unsafe")
        REGISTRATION.report_success()
        return may_serve

    def _build_own_record(self, keyring: Keyring) -> KeyRecord:
        """The record is cached, because parsing an RSA key blocks for tens of milliseconds."""
        if self._own_record is None or self._own_record[0] is not keyring:
            self._own_record = keyring, key_record.build_key_record(keyring)
        return self._own_record[1]

    def _check_number(self, group: Group) -> str:
        """After a restore of etcd, another machine may have got this member's number."""
        member = self._config.member
        is_taken = group.members.get(member) and group.members[member] != self._config.members[member]
        return f"another machine has become member {member}" if is_taken else ""

    async def _check_keys(self, keyring: Keyring, own: KeyRecord, *, is_alone: bool) -> str:
        """Why this daemon's keys are outdated; "" if they are not, or if new keys may still arrive."""
        stored, now = await KEY_RECORD.read(self._store), self.context.clock.monotonic()
        if key_record.trusts_retired_key(own, stored) or (not stored.trusted and await self._finds_rotation(keyring)):
            return "" if now < self._outdated_deadline else "this daemon has missed a rotation of the cluster's keys"
        if self._config.member:
            self._outdated_deadline = now + RETIRED_PEER_SECONDS
        elif not is_alone and key_record.has_diverged(own, stored):
            return "this daemon has other keys than the other daemons of its etcd"
        return ""

    async def _finds_rotation(self, keyring: Keyring) -> bool:
        keys = [object_key("", "configmaps", "kube-system", name) for name in PUBLISHED_AUTHORITIES]
        values = (await self._store.ask(Get(keys), ASK_SECONDS)).values
        bundles = [
            (to_encoded_object(value).decode_rest().get("data") or {}).get(entry, "")
            for value, entry in zip(values, PUBLISHED_AUTHORITIES.values(), strict=True)
            if value is not None
        ]
        return any(key_record.shows_missed_rotation(bundle, keyring) for bundle in bundles)

    async def _has_live_neighbour(self) -> bool:
        """Whether another API server of this etcd answers. A lease alone may be that of this daemon before a crash."""
        config = self._config
        assert config.listen is not None
        for lease in (await self._store.ask(Range(MASTER_LEASES), ASK_SECONDS)).values:
            port, address = parse_lease_key(lease.key)
            is_own_address = (
                resolve_local_address(address)
                if listens_on_all_addresses(config)
                else address == get_advertise_address(config)
            )
            if port == config.listen[1] and is_own_address:
                continue
            url = f"https://{format_url_host(address)}:{port}"
            if await asyncio.to_thread(probe_server, url, self._pki.client_authorities):
                return True
        return False

    async def _enter_group(self, group: Group) -> bool:
        """Add this daemon to the group unless the group has it. Returns False if the daemon restarts as a member."""
        config = self._config
        if config.member:
            if config.member not in group.members:
                await self._store.ask(MemberAdd(config.member, config.members[config.member]), ASK_SECONDS)
            if not self._has_started:  # Otherwise another member could adopt the simulated nodes when they register.
                names = tuple(list_node_names(config))
                await update_roster(self._store, partial(replace_record_fields, member=config.member, node_names=names))
            return True
        if read_member_state(self._data_dir) is None:
            if len(group.members) >= MAX_MEMBERS:
                raise Refused("full", f"the control plane has {MAX_MEMBERS} members, which is the limit")
            number = choose_member_number(group.members, group.removed)
            addresses = resolve_addresses(group.members, await read_roster(self._store))
            address = choose_peer_address(get_advertise_address(config), on_etcd=True, taken=addresses.values())
            await self._store.ask(MemberAdd(number, address), ASK_SECONDS)
            members = {member: known for member, known in addresses.items() if known} | {number: address}
            state = build_first_state(config, number, members, keeps_node_names=self._has_run_nodes())
            write_member_state(self._data_dir, state)
            self._restart_daemon()
        return False

    def _has_run_nodes(self) -> bool:
        trace = "kubeconfig" if self._config.runtime == "simulated" else "nodes"
        return bool(self._config.nodes) and (self._data_dir / trace).exists()
