"""etcd's lease requests, on the leases of the store."""

from base64 import b64encode

from actors import Ref, Refused
from orchestrator.store.etcd_api.kv import ASK_SECONDS
from orchestrator.store.etcd_api.messages import LeaseGrantRequest, LeaseRequest
from orchestrator.store.etcd_api.responses import Json, ResponseHeader, to_proto_json
from orchestrator.store.protocol import (
    LeaseGrant,
    LeaseKeepAlive,
    LeaseList,
    LeaseRevoke,
    LeaseStatus,
    StoreRequest,
    StoreStatus,
)


class LeaseHandlers:
    def __init__(self, store: Ref[StoreRequest], header: ResponseHeader) -> None:
        self._store = store
        self._header = header

    async def grant(self, request: LeaseGrantRequest) -> Json:
        granted = await self._store.ask(LeaseGrant(float(request.TTL), request.ID), ASK_SECONDS)
        return {"header": await self._current_header(), **to_proto_json(ID=granted.lease, TTL=int(granted.ttl_seconds))}

    async def revoke(self, request: LeaseRequest) -> Json:
        await self._store.ask(LeaseRevoke(request.ID), ASK_SECONDS)
        return {"header": await self._current_header()}

    async def keep_alive(self, request: LeaseRequest) -> Json:
        """Renews a lease. As in etcd, a missing lease is not an error: the response has a time to live of 0."""
        ttl = 0
        try:
            ttl = int((await self._store.ask(LeaseKeepAlive(request.ID), ASK_SECONDS)).ttl_seconds)
        except Refused as error:
            if error.code != "lease":
                raise
        return {"result": {"header": await self._current_header(), **to_proto_json(ID=request.ID, TTL=ttl)}}

    async def time_to_live(self, request: LeaseRequest) -> Json:
        try:
            status = await self._store.ask(LeaseStatus(request.ID), ASK_SECONDS)
        except Refused as error:
            if error.code != "lease":
                raise
            return {"header": await self._current_header(), **to_proto_json(ID=request.ID, TTL=-1)}
        keys = [b64encode(key.encode()).decode() for key in status.keys] if request.keys else []
        fields = to_proto_json(
            ID=status.lease, TTL=int(status.left_seconds), grantedTTL=int(status.ttl_seconds), keys=keys
        )
        return {"header": await self._current_header(), **fields}

    async def list_leases(self, request: LeaseRequest) -> Json:
        lease_ids = await self._store.ask(LeaseList(), ASK_SECONDS)
        return {
            "header": await self._current_header(),
            **to_proto_json(leases=[{"ID": str(lease)} for lease in lease_ids]),
        }

    async def _current_header(self) -> Json:
        return self._header.at_revision((await self._store.ask(StoreStatus(), ASK_SECONDS)).revision)
