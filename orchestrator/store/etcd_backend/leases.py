"""Leases in etcd: those of the store's clients, and the lease of the stored replies to requests that may be retried."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from itertools import count

from actors.log import Log
from orchestrator.health import BackgroundWork
from orchestrator.store.etcd_backend.client import (
    NO_LEASE,
    NO_SPACE,
    EtcdClient,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
    sleep_with_backoff,
)
from orchestrator.store.etcd_backend.encoding import to_store_revision
from orchestrator.store.etcd_backend.messages import (
    LEASE_GRANT,
    LEASE_KEEP_ALIVE,
    LEASE_LEASES,
    LEASE_REVOKE,
    LEASE_TIME_TO_LIVE,
)
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.protocol import LeaseGrant, LeaseReply, LeaseStatusReply

REQUEST_LEASE_SECONDS = 60
"""How long the replies to requests that may be retried are stored. A new lease is taken after half of it."""
REQUEST_LEASE = BackgroundWork(
    "etcd-lease", "etcd grants no lease, which writes need", "check that etcd runs and has a leader", min_seconds=0
)
NO_SPACE_REMEDY = "compact and defragment etcd, then run `etcdctl alarm disarm`"

log = Log(name="orchestrator.store.etcd")


class EtcdLeases:
    """``await_read_barrier`` returns when the mirror has every write that etcd has acknowledged."""

    def __init__(
        self, client: EtcdClient, mirror: EtcdMirror, await_read_barrier: Callable[[], Awaitable[None]]
    ) -> None:
        self._client = client
        self._mirror = mirror
        self._await_read_barrier = await_read_barrier
        self.request_lease = 0
        """The lease of stored replies; 0 while etcd has granted none."""

    async def grant_lease(self, grant: LeaseGrant) -> LeaseReply:
        body = {"TTL": max(1, math.ceil(grant.ttl_seconds)), "ID": grant.lease}
        response = await self._client.call(LEASE_GRANT, body)
        return LeaseReply(response["ID"], float(response["TTL"]))

    async def keep_lease_alive(self, lease: int) -> LeaseReply:
        response = await self._client.call(LEASE_KEEP_ALIVE, {"ID": lease}, safe=True)
        ttl = float(response.get("TTL", 0))
        if ttl <= 0:
            raise EtcdRefused(NO_LEASE)
        return LeaseReply(lease, ttl)

    async def revoke_lease(self, lease: int) -> None:
        response = await self._client.call(LEASE_REVOKE, {"ID": lease})
        await self._mirror.wait_for_revision(to_store_revision(response["header"]["revision"]))

    async def get_lease_status(self, lease: int) -> LeaseStatusReply:
        response = await self._client.call(LEASE_TIME_TO_LIVE, {"ID": lease}, safe=True)
        remaining = float(response.get("TTL", 0))
        if remaining < 0:
            raise EtcdRefused(NO_LEASE)
        await self._await_read_barrier()
        keys = sorted(key for key, value in self._mirror.machine.live.items() if value.lease == lease)
        return LeaseStatusReply(lease, float(response.get("grantedTTL", 0)), remaining, keys)

    async def list_leases(self) -> list[int]:
        response = await self._client.call(LEASE_LEASES, {}, safe=True)
        return [lease["ID"] for lease in response.get("leases", []) if lease["ID"] != self.request_lease]

    async def renew_request_lease(self, timeout_seconds: float) -> None:
        """Takes a new lease for stored replies, with retries. A failure is not raised, because reads need no lease."""
        reason = "no response"
        try:
            async with asyncio.timeout(timeout_seconds):
                for attempt in count():
                    try:
                        response = await self._client.call(LEASE_GRANT, {"TTL": REQUEST_LEASE_SECONDS})
                        self.request_lease = response["ID"]
                        REQUEST_LEASE.report_success()
                        return
                    except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
                        reason = str(error)
                        await sleep_with_backoff(attempt)
        except TimeoutError:
            log.warning("etcd grants no lease for retried requests", reason=reason)
            REQUEST_LEASE.report_failure(reason, remedy=NO_SPACE_REMEDY if reason == NO_SPACE else "")
