"""Keeps the endpoints of the Service ``default/kubernetes`` equal to the addresses of the live API servers.

Works like kube-apiserver's lease endpoint reconciler (``pkg/controlplane/reconcilers/lease.go``): each API server holds
a key under ``masterleases/``, attached to a lease in the store. All of them build the same Endpoints and EndpointSlices
from the existing keys.
"""

import re
from collections.abc import Callable, Mapping, Sequence

from actors import Clock
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.bootstrap.endpoints import NAME, NAMESPACE, ServerAddress, build_api_endpoints
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.store.protocol import Change, Value

MASTER_LEASES = "masterleases/"
"""The prefix of the keys; ``PORT/ADDRESS`` follows."""
TTL_SECONDS = 15.0
RECONCILE_SECONDS = 10.0
"""This interval and the lease duration are kube-apiserver's values. They remove a dead server after 15 to 25 s."""
ENDPOINTS = object_key("", "endpoints", NAMESPACE, NAME)
SLICES = object_key("discovery.k8s.io", "endpointslices", NAMESPACE, NAME)
OWN_NAMES = re.compile(rf"{NAME}(-\d+-ipv[46])?")


class EndpointReconciler:
    """The reconciler of one API server. ``own`` is its address; ``uid`` generates uids for new objects."""

    def __init__(self, storage: StoreClient, clock: Clock, own: ServerAddress, uid: Callable[[], str]) -> None:
        self._storage = storage
        self._clock = clock
        self._own_address = own
        self._uid = uid
        self._lease = 0

    async def publish_sole_endpoint(self) -> None:
        """For a cluster with a single API server: replace all endpoints by its address. Raises ``StatusError``."""
        await self._write_endpoints([self._own_address])

    async def reconcile(self) -> None:
        """Renew the lease and update the endpoints; call it every ``RECONCILE_SECONDS``. Raises ``StatusError``."""
        fresh = not (self._lease and await self._storage.keep_alive(self._lease))
        if fresh:
            self._lease = await self._storage.grant_lease(TTL_SECONDS)
        servers = await self._list_live_servers()
        if fresh or self._own_address not in servers:  # an earlier server's key may still exist for this address
            await self._storage.commit([Change(_build_lease_key(self._own_address), (b"",), lease=self._lease)])
        await self._write_endpoints(sorted({self._own_address, *servers}))

    async def withdraw_own_address(self) -> None:
        """Remove this server's address when it stops, unless it is the last one. Raises ``StatusError``."""
        lease, self._lease = self._lease, 0
        if lease:
            await self._storage.revoke_lease(lease)
            if servers := await self._list_live_servers():
                await self._write_endpoints(servers)

    async def _list_live_servers(self) -> list[ServerAddress]:
        leases = (await self._storage.range(MASTER_LEASES)).values
        return [parse_lease_key(value.key) for value in leases]

    async def _write_endpoints(self, servers: Sequence[ServerAddress]) -> None:
        """Write the endpoints. A conflict means that another server wrote them too; the next reconcile checks again."""
        stored_values = [*(await self._storage.get([ENDPOINTS])).values, *(await self._storage.range(SLICES)).values]
        existing = {value.key: value for value in stored_values if value is not None and _belongs_to_api_service(value)}
        changes = plan_endpoint_changes(build_api_endpoints(servers), existing, rfc3339(self._clock.time()), self._uid)
        if changes:
            await self._storage.commit(changes)


def plan_endpoint_changes(
    wanted: Sequence[Object], existing: Mapping[str, Value], timestamp: str, uid: Callable[[], str]
) -> list[Change]:
    """The changes that turn the existing objects (``existing``) into ``wanted``; usually none."""
    cause = encode_cause(None, "endpoint-reconciler")
    changes = []
    keys = set()
    for obj in wanted:
        key = _build_object_key(obj)
        keys.add(key)
        value = existing.get(key)
        if value is None:
            metadata = obj["metadata"] | {"uid": uid(), "creationTimestamp": timestamp}
            changes.append(Change(key, encode(obj | {"metadata": metadata}).parts(), expect=0, cause=cause))
            continue
        stored = to_encoded_object(value)
        if stored.decode_rest() != {name: part for name, part in obj.items() if name != "metadata"}:
            metadata = stored.decode_metadata()
            if "generation" in metadata:
                metadata["generation"] += 1
            parts = encode(obj | {"metadata": metadata}).parts()
            changes.append(Change(key, parts, expect=value.mod_revision, cause=cause))
    for key, value in existing.items():
        if key not in keys:
            changes.append(Change(key, None, expect=value.mod_revision, cause=cause))
    return changes


def _build_object_key(obj: Object) -> str:
    group, _, _ = obj["apiVersion"].rpartition("/")
    plural = "endpoints" if obj["kind"] == "Endpoints" else "endpointslices"
    return object_key(group, plural, NAMESPACE, obj["metadata"]["name"])


def _belongs_to_api_service(value: Value) -> bool:
    """Whether the object belongs to this Service, not to another one whose name starts with ``kubernetes``."""
    return OWN_NAMES.fullmatch(value.key.rpartition("/")[2]) is not None


def _build_lease_key(server: ServerAddress) -> str:
    return f"{MASTER_LEASES}{server.port}/{server.address}"


def parse_lease_key(key: str) -> ServerAddress:
    port, _, address = key.removeprefix(MASTER_LEASES).partition("/")
    return ServerAddress(int(port), address)
