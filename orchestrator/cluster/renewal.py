"""Renews the daemon's certificates while it runs, and passes rotated keys on to the other members."""

import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, assert_never

import msgspec

from actors import Actor, ActorError, Ask, Ref, Tell
from actors.delays import align_delay
from actors.remote_errors import ConnectionViolation
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.aggregation.front_proxy import build_auth_config_data
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import RENEWAL_PROBLEM
from orchestrator.cluster.keys import Pki, open_key_directory, renew_keys
from orchestrator.cluster.membership import format_system_name
from orchestrator.health import BackgroundWork
from orchestrator.pki.errors import PkiError
from orchestrator.pki.keyring import Keyring, merge_keyrings
from orchestrator.pki.system_time import read_system_time

ACTOR_NAME = "certificates"
CHECK_SECONDS = 3.0
"""The interval between checks. A check is cheap, and it must notice a rotation or a jump of the clock soon."""
OFFER_TIMEOUT_SECONDS = 5.0
REOFFER_SECONDS = 300.0
"""How long a member is assumed to keep the keys that it has confirmed. It may have been restored from a backup."""
RETIRED_PEER_SECONDS = 30.0
"""How long a member that does not confirm the new keys may keep a connection with a retired certificate."""
AUTH_CONFIG_MAP = "extension-apiserver-authentication"

MemberLister = Callable[[], Awaitable[Sequence[int]]]
RENEWAL = BackgroundWork(
    "certificate-renewal",
    RENEWAL_PROBLEM,
    "run `podium certificate check`, and check the space and permissions of the folder `pki` in the data directory",
    min_seconds=CHECK_SECONDS,
)
DISTRIBUTION = BackgroundWork(
    "key-distribution",
    "rotated keys are not passed on",
    "start the members that are missing, or remove them",
    min_seconds=30,
)


class CheckKeys(Tell, wire_name="orchestrator.cluster.renewal.CheckKeys"):
    """Check the key directory."""


class OfferKeyring(Ask[None], wire_name="orchestrator.cluster.renewal.OfferKeyring"):
    """Merge another member's keyring (JSON). The reply is sent when the result is stored and in use."""

    keyring: bytes


class ReportKeys(Ask[Any], wire_name="orchestrator.cluster.renewal.ReportKeys"):
    """Asks for the part of the status report that describes certificates."""


class KeyRenewer(Actor):
    """Keeps ``pki`` current. ``on_change`` stores a new kubeconfig.

    ``list_members`` returns the members of the control plane. A worker process passes no ``client``.
    """

    def __init__(
        self,
        config: ClusterConfig,
        pki: Pki,
        *,
        client: Client | None = None,
        list_members: MemberLister | None = None,
        on_change: Callable[[], object] = lambda: None,
    ) -> None:
        self._config = config
        self._pki = pki
        self._client = client
        self._list_members = list_members
        self._on_change = on_change
        self._problem = ""
        self._checked_at = time.monotonic()
        self._published_kubeconfig = pki.kubeconfig
        self._published_auth_config = {} if self._keyring.was_rotated else self._build_auth_config()
        self._confirmations: dict[int, tuple[Keyring, float]] = {}
        """For each other member, the last keyring that it confirmed and the monotonic time of the confirmation."""
        self._retired_peer_deadlines: dict[str, float] = {}
        self._members: Sequence[int] | None = None if config.member else ()

    @property
    def _keyring(self) -> Keyring:
        assert self._pki.snapshot is not None
        return self._pki.snapshot.keyring

    async def start(self) -> None:
        self.context.send_after(CHECK_SECONDS, CheckKeys())
        if self._client is not None:
            self.context.task(self._distribute_forever(self._client), "distribute")

    async def receive(self, message: CheckKeys | OfferKeyring | ReportKeys) -> Any:
        match message:
            case CheckKeys():
                if time.monotonic() - self._checked_at >= CHECK_SECONDS / 2:  # Virtual time passes much faster.
                    await self._check_keys()
                self.context.send_after(align_delay(self.context.clock.monotonic(), CHECK_SECONDS), CheckKeys())
            case OfferKeyring(keyring=encoded):
                await self.context.blocking(self._merge_keyring, msgspec.json.decode(encoded, type=Keyring))
                await self._check_keys()
            case ReportKeys():
                await self._check_keys()
                return self._build_report()
            case _:
                assert_never(message)
        return None

    async def _check_keys(self) -> None:
        """Renew what is due. After a failure the keys in memory stay in use, and the next check tries again."""
        self._checked_at = time.monotonic()
        try:
            # TLS compares certificates with the machine's clock, also if the cluster's clock is virtual.
            snapshot = await self.context.blocking(renew_keys, self._config, read_system_time(), self._pki.snapshot)
            if snapshot is not None:
                if snapshot.inventory.expiries != self._pki.expiries or snapshot.keyring != self._keyring:
                    self.context.log.info("certificates are renewed")
                self._pki.adopt_snapshot(snapshot)
            if self._pki.kubeconfig != self._published_kubeconfig:
                await self.context.blocking(self._on_change)
                self._published_kubeconfig = self._pki.kubeconfig
            self._problem = ""
            RENEWAL.report_success()
        except (PkiError, OSError) as error:
            if str(error) != self._problem:
                self.context.log.warning("certificates cannot be renewed", reason=str(error))
            self._problem = str(error)
            RENEWAL.report_failure(error)

    def _merge_keyring(self, offered: Keyring) -> None:
        directory = open_key_directory(self._config)
        with directory.lock():
            directory.update_keyring(partial(merge_keyrings, other=offered), read_system_time())

    async def _distribute_forever(self, client: Client) -> None:
        """Pass changed keys on. This is a task, so that two members that offer keys to each other do not deadlock."""
        while True:
            try:
                problems = []
                if self._list_members is not None and self._keyring.was_rotated:
                    self._members = [member for member in await self._list_members() if member != self._config.member]
                    problems = [problem for member in self._members if (problem := await self._offer_keyring(member))]
                    self._disconnect_retired_peers(self._members)
                await self._publish_auth_config(client)
            except (ActorError, StatusError, TransportError) as error:
                self.context.log.info("rotated keys are not distributed yet", reason=str(error))
                problems = [str(error)]
            if problems:
                DISTRIBUTION.report_failure("; ".join(problems))
            else:
                DISTRIBUTION.report_success()
            await self.context.clock.sleep(align_delay(self.context.clock.monotonic(), CHECK_SECONDS))

    async def _offer_keyring(self, member: int) -> str:
        """Returns why the member has not confirmed the keyring, or "" if it has."""
        keyring, now = self._keyring, self.context.clock.monotonic()
        confirmed, confirmed_at = self._confirmations.get(member, (None, 0.0))
        if confirmed == keyring and now - confirmed_at < REOFFER_SECONDS:
            return ""
        peer: Ref[OfferKeyring] = self.context.system.ref(ACTOR_NAME, node=format_system_name(member))
        try:
            await peer.ask(OfferKeyring(msgspec.json.encode(keyring)), OFFER_TIMEOUT_SECONDS)
        except ActorError as error:
            self._confirmations.pop(member, None)
            return f"member {member}: {error}"
        self._confirmations[member] = keyring, now
        return ""

    def _disconnect_retired_peers(self, members: Sequence[int]) -> None:
        """Close the connections between members that were opened with a certificate of a retired authority.

        The retirement reaches a member through such a connection, which therefore stays until the member confirms.
        """
        now, peers = self.context.clock.monotonic(), self.context.system.remoting.peers
        unconfirmed = {
            format_system_name(member)
            for member in members
            if self._confirmations.get(member, (None,))[0] != self._keyring
        }
        self._retired_peer_deadlines = {
            name: self._retired_peer_deadlines.get(name, now + RETIRED_PEER_SECONDS)
            for name, peer in peers.items()
            if peer.connection.peer_issuer in self._pki.retired_issuers
        }
        for name, deadline in self._retired_peer_deadlines.items():
            if name not in unconfirmed or now >= deadline:
                peers[name].connection.close(ConnectionViolation("replaced", "its certificate authority is retired"))

    def _build_auth_config(self) -> dict[str, str]:
        return build_auth_config_data(self._pki.client_authorities, self._pki.front_proxy)

    async def _publish_auth_config(self, client: Client) -> None:
        """Tell aggregated API servers which authorities they must trust."""
        data = self._build_auth_config()
        if data != self._published_auth_config:
            await client.patch(CONFIGMAPS, AUTH_CONFIG_MAP, "kube-system", document={"data": data})
            self._published_auth_config = data

    def _build_report(self) -> Object:
        keyring = self._keyring
        name, expiry = min(self._pki.expiries.items(), key=lambda item: item[1])
        members = self._config.members if self._members is None else self._members
        pending = [
            member
            for member in members
            if keyring.was_rotated
            and member != self._config.member
            and self._confirmations.get(member, (None,))[0] != keyring
        ]
        return {
            "nextExpiry": {"name": name, "time": rfc3339(expiry), "seconds": round(expiry - read_system_time())},
            "rotating": [name for name, entries in keyring.entries.items() if len(entries) > 1],
            "pendingMembers": pending,
            "problem": self._problem,
        }
