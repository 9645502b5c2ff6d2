"""Requests of etcd's tools that do not concern keys: status, members, alarms, snapshots."""

import asyncio
import os
from base64 import b64encode
from collections.abc import Callable

import orjson

from actors import Ref
from orchestrator.http.http1_server import Http1Request
from orchestrator.private_files import create_scratch_directory
from orchestrator.store.etcd_api.kv import ASK_SECONDS
from orchestrator.store.etcd_api.messages import MemberAddRequest, MemberRequest, MoveLeaderRequest, QuotaRequest
from orchestrator.store.etcd_api.responses import Json, ResponseHeader, member_id, to_proto_json
from orchestrator.store.protocol import (
    MemberAdd,
    MemberList,
    MemberPromote,
    MemberRemove,
    MemberReply,
    MembershipRequest,
    MoveLeader,
    RemovedMemberList,
    SaveSnapshot,
    SetQuota,
    SnapshotReply,
    StatusReply,
    StoreRequest,
    StoreStatus,
)

SINGLE_MEMBER_NAME = "local"
"""The name of the only member of a store without a group."""
CHANGE_SECONDS = 15.0
ETCD_VERSION = "3.4.0"
"""The version of etcd whose gateway this one imitates."""
CHUNK_BYTES = 256 << 10
SNAPSHOT_SECONDS = 600.0


class MaintenanceHandlers:
    def __init__(
        self,
        store: Ref[StoreRequest | MembershipRequest],
        header: ResponseHeader,
        url: str,
        list_problems: Callable[[], list[str]],
    ) -> None:
        self._list_problems = list_problems
        self._store = store
        self._header = header
        self._url = url

    async def get_status(self) -> Json:
        status = await self._fetch_store_status()
        header = self._header.at_revision(status.revision)
        alarms = [f"memberID:{header['member_id']} alarm:NOSPACE"] if status.full else []
        return {
            "header": header,
            "version": ETCD_VERSION,
            **to_proto_json(
                dbSize=status.used_bytes,
                leader=member_id(status.leader),
                raftIndex=status.raft_index,
                raftTerm=status.raft_term,
                raftAppliedIndex=status.raft_index,
                dbSizeInUse=status.used_bytes,
                errors=[*alarms, *self._list_problems()],
            ),
        }

    async def list_members(self) -> Json:
        status = await self._fetch_store_status()
        header = self._header.at_revision(status.revision)
        listed = [] if status.member == SINGLE_MEMBER_NAME else await self._store.ask(MemberList(), ASK_SECONDS)
        if not listed:
            member = {"ID": header["member_id"], "name": status.member, "peerURLs": [], "clientURLs": [self._url]}
            return {"header": header, "members": [member]}
        return {"header": header, "members": [_encode_member(member) for member in listed]}

    async def add_member(self, request: MemberAddRequest) -> Json:
        """Always adds a learner: a member without data must not count towards a majority."""
        listed = await self._store.ask(MemberList(), ASK_SECONDS)
        removed = await self._store.ask(RemovedMemberList(), ASK_SECONDS)
        number = max([0, *removed, *(member.member for member in listed)]) + 1
        await self._store.ask(MemberAdd(number, " ".join(request.peer_urls)), CHANGE_SECONDS)
        return {
            "member": {"ID": str(number), "peerURLs": request.peer_urls, "isLearner": True},
            **await self.list_members(),
        }

    async def promote_member(self, request: MemberRequest) -> Json:
        await self._store.ask(MemberPromote(request.id), CHANGE_SECONDS)
        return await self.list_members()

    async def remove_member(self, request: MemberRequest) -> Json:
        await self._store.ask(MemberRemove(request.id), CHANGE_SECONDS)
        return await self.list_members()

    async def move_leader(self, request: MoveLeaderRequest) -> Json:
        await self._store.ask(MoveLeader(request.target_id), CHANGE_SECONDS)
        return {"header": self._header.at_revision((await self._fetch_store_status()).revision)}

    async def list_alarms(self) -> Json:
        status = await self._fetch_store_status()
        header = self._header.at_revision(status.revision)
        alarms = [{"memberID": header["member_id"], "alarm": "NOSPACE"}] if status.full else []
        return {"header": header, **to_proto_json(alarms=alarms)}

    async def set_quota(self, request: QuotaRequest) -> Json:
        await self._store.ask(SetQuota(request.quota_bytes), ASK_SECONDS)
        return {"header": self._header.at_revision((await self._fetch_store_status()).revision)}

    async def defragment(self) -> Json:
        """Does nothing, because the store already rewrites its log whenever it takes a snapshot."""
        return {"header": self._header.at_revision((await self._fetch_store_status()).revision)}

    async def stream_snapshot(self, request: Http1Request) -> None:
        """Streams the file that ``SaveSnapshot`` writes."""
        with create_scratch_directory("podium-snapshot-") as folder:
            path = os.path.join(folder, "snapshot")
            saved: SnapshotReply = await self._store.ask(SaveSnapshot(path), SNAPSHOT_SECONDS)
            header, remaining = self._header.at_revision(saved.revision), saved.bytes
            request.connection.begin_stream(request)
            with await asyncio.to_thread(open, path, "rb") as file:
                while chunk := await asyncio.to_thread(file.read, CHUNK_BYTES):
                    remaining -= len(chunk)
                    result = {
                        "header": header,
                        **to_proto_json(remaining_bytes=remaining, blob=b64encode(chunk).decode()),
                    }
                    request.connection.write_chunk(orjson.dumps({"result": result}) + b"\n")
                    await request.connection.drain()
            request.connection.end_stream(request)

    async def _fetch_store_status(self) -> StatusReply:
        status: StatusReply = await self._store.ask(StoreStatus(), ASK_SECONDS)
        self._header.term = status.raft_term
        return status


def _encode_member(member: MemberReply) -> Json:
    urls = [member.address] if member.address else []
    fields = {"ID": str(member.member), "name": f"member-{member.member}", "peerURLs": urls, "clientURLs": []}
    return {**fields, **to_proto_json(isLearner=not member.voter, leader=member.leader, protocol=member.protocol)}
