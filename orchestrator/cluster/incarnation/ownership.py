"""Refuses a daemon whose etcd holds another cluster, or lacks the daemon's own cluster."""

from contextlib import suppress
from pathlib import Path
from typing import Never

from actors import Actor, Ref
from orchestrator.apiserver.bootstrap.objects import AUTH_CONFIG
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.nodes.joining import list_ca_hashes
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.incarnation.gate import ASK_SECONDS, ID_KEY, INCARNATION_KEY, decode_cluster_id
from orchestrator.cluster.incarnation.record import read_identity, update_incarnation_record
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, DELETE_COMMAND
from orchestrator.store.etcd_backend.leases import NO_SPACE_REMEDY
from orchestrator.store.protocol import Change, ChangeOutcome, Get, Range, StoreRequest, Txn, Value

MEMBERS_PREFIX = "members/"
FOUNDER_KEY = f"{MEMBERS_PREFIX}founder"
"""The hash of the founding daemon's authority. It decides between daemons that find an empty etcd at the same time."""
NO_FOUNDER = b"none"
"""What an operator writes to ``FOUNDER_KEY``, so that a daemon with new keys may take the cluster."""
AUTHORITY_FIELDS = {
    object_key("", "configmaps", "kube-system", AUTH_CONFIG): "client-ca-file",
    object_key("", "configmaps", "kube-system", "kube-root-ca.crt"): "ca.crt",
}
"""Where every release publishes the cluster's current authorities."""
OTHER_CLUSTER = (
    "{store} holds another cluster than {data_dir}\n"
    "to join that cluster: run `podium token create --control-plane` on one of its machines\n"
    "if all its machines are lost: put its folder pki from a backup into an empty data directory, "
    f"or let the next new daemon take it with `etcdctl put {DEFAULT_PREFIX}{FOUNDER_KEY} {NO_FOUNDER.decode()}`\n"
    f"for a separate cluster: use another etcd, or delete that cluster with `{DELETE_COMMAND}`"
)
NO_CLUSTER = (
    "{store} does not hold the cluster of {data_dir}; name the right etcd, restore a snapshot of etcd or a backup, "
    "or delete the cluster's keys and volumes with `podium reset`"
)


class OwnershipGate(Actor):
    """This actor's ``start`` raises ``StartError`` unless the daemon of ``data_dir`` may use the etcd at ``url``."""

    def __init__(self, store: Ref[StoreRequest], data_dir: Path, url: str) -> None:
        self._store = store
        self._data_dir = data_dir
        self._url = url

    async def start(self) -> None:
        if refusal := await self._find_refusal():
            raise StartError(refusal.format(store=self._url, data_dir=self._data_dir))

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _find_refusal(self) -> str:
        reply = await self._store.ask(Get([ID_KEY, FOUNDER_KEY, *AUTHORITY_FIELDS]), ASK_SECONDS)
        namespace, founder, *config_maps = reply.values
        stored_id = decode_cluster_id(namespace)
        if own_id := read_identity(self._data_dir)[0]:
            return "" if own_id == stored_id else OTHER_CLUSTER if stored_id else NO_CLUSTER
        keyring = KeyDirectory(self._data_dir / "pki").read_keyring()
        own_hashes = [*list_ca_hashes(keyring.format_authorities()), *keyring.retired]
        stored_hashes = _list_published_hashes(config_maps) or ([founder.parts[0].decode()] if founder else [])
        is_released = founder is not None and founder.parts[0].strip() == NO_FOUNDER
        if stored_hashes and not is_released:
            return OTHER_CLUSTER if set(stored_hashes).isdisjoint(own_hashes) else ""
        if not await self._claim_etcd(founder, own_hashes[0]):
            return await self._find_refusal()
        update_incarnation_record(self._data_dir, cluster_id=stored_id)
        return ""

    async def _claim_etcd(self, founder: Value | None, own_hash: str) -> bool:
        """Become the founder, and delete the records of lost machines. Returns False if another daemon was first."""
        records = (await self._store.ask(Range(MEMBERS_PREFIX), ASK_SECONDS)).values
        claim = Change(FOUNDER_KEY, (own_hash.encode(),), expect=founder.mod_revision if founder else 0)
        deletions = [Change(value.key, None) for value in records if value.key not in (FOUNDER_KEY, INCARNATION_KEY)]
        reply = await self._store.ask(Txn([], [claim, *deletions]), ASK_SECONDS)
        if any(result.outcome is ChangeOutcome.NO_SPACE for result in reply.results):
            raise StartError(f"{self._url} is full; {NO_SPACE_REMEDY}")
        return reply.succeeded


def _list_published_hashes(config_maps: list[Value | None]) -> list[str]:
    hashes = []
    for value in filter(None, config_maps):
        with suppress(KeyError, ValueError):  # Users can edit these ConfigMaps.
            hashes += list_ca_hashes(to_encoded_object(value).decode()["data"][AUTHORITY_FIELDS[value.key]])
    return hashes
