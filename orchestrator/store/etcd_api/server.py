"""The gateway's actor: an HTTP server that routes requests to handlers and receives the store's watch frames.

Guarantees: requests of one connection are answered in order; an invalid request gets an error and affects no other.
Limit: ``MAX_CONNECTIONS``, each with one request in progress and a few that wait (``http.http1_server``).
"""

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable
from typing import Any, assert_never

import msgspec
import orjson

from actors import Actor, Ask, Exit, Ref
from actors.remoting.late_connections import abort_late_connections
from orchestrator.health import BackgroundWork
from orchestrator.http.http1_server import BodyBudget, Http1Request, Http1ServerConnection
from orchestrator.store.etcd_api.errors import HTTP_STATUS, NOT_FOUND, UNIMPLEMENTED, GatewayError, to_gateway_error
from orchestrator.store.etcd_api.kv import MAX_PENDING_BATCHES, PutBatcher, RangeReader, error_for_result, put_to_change
from orchestrator.store.etcd_api.leases import LeaseHandlers
from orchestrator.store.etcd_api.maintenance import ETCD_VERSION, MaintenanceHandlers
from orchestrator.store.etcd_api.messages import (
    CompactionRequest,
    DeleteRangeRequest,
    EmptyRequest,
    LeaseGrantRequest,
    LeaseRequest,
    MemberAddRequest,
    MemberRequest,
    MoveLeaderRequest,
    PutRequest,
    QuotaRequest,
    RangeRequest,
    TxnRequest,
    decode_request,
)
from orchestrator.store.etcd_api.responses import Json, ResponseHeader, hash_to_id, member_id
from orchestrator.store.etcd_api.txn import TxnHandlers, validate_put
from orchestrator.store.etcd_api.watching import WatchStreams
from orchestrator.store.protocol import (
    BatchReply,
    Changes,
    Get,
    MembershipRequest,
    StoreRequest,
    StoreStatus,
    WatchEnded,
    WatchFrame,
)

MAX_CONNECTIONS = 20_000
BACKLOG = 1_024
STALL_CHECK_SECONDS = 2.0
"""How often the open connections are checked for stalled clients."""
MAX_SOCKET_PATH = 107
"""The longest path of a socket file in bytes (``sockaddr_un``)."""
HEALTH_SECONDS = 5.0
"""The timeout of the health check's read. A store without a majority answers no read."""
PUT_PATH = b"/v3/kv/put"
Handler = Callable[[Any], Awaitable[Json]]
GATEWAY_SOCKET = BackgroundWork(
    "store-socket",
    "`podium store` and `podium backup create` cannot reach the running store",
    "stop the cluster, and move its data directory to a shorter path",
    min_failures=1,
    min_seconds=0,
)


class GetGatewayUrl(Ask[str], wire_name="orchestrator.store.gateway.door.Listening"):
    """Asks for the URL at which the gateway listens."""


class EtcdGateway(Actor):
    """Serves on ``host`` and ``port`` (0: a free one), or on the socket file ``path``, which only its owner can use.

    ``list_problems`` returns further lines for the field ``errors`` of the store's status.
    """

    def __init__(
        self,
        store: Ref[StoreRequest | MembershipRequest],
        *,
        host: str = "127.0.0.1",
        port: int = 0,
        path: str = "",
        list_problems: Callable[[], list[str]] = list,
    ) -> None:
        self._list_problems = list_problems
        self._store = store
        self._address = (host, port)
        self._path = path
        self._connections: set[Http1ServerConnection] = set()
        self._body_budget = BodyBudget()
        self._stall_timer: asyncio.TimerHandle | None = None
        self._server: asyncio.Server | None = None
        self.url = ""

    async def start(self) -> None:
        loop = asyncio.get_running_loop()
        if len(self._path.encode()) > MAX_SOCKET_PATH:
            GATEWAY_SOCKET.report_failure(f"{self._path} is longer than the {MAX_SOCKET_PATH} bytes of a socket's path")
        elif self._path:
            os.makedirs(os.path.dirname(self._path), mode=0o700, exist_ok=True)
            _remove_socket_file(self._path)
            self._server = abort_late_connections(
                await loop.create_unix_server(self._create_connection, self._path, backlog=BACKLOG)
            )
            os.chmod(self._path, 0o600)
            self.url = f"unix:{self._path}"
        else:
            self._server = abort_late_connections(
                await loop.create_server(self._create_connection, *self._address, backlog=BACKLOG)
            )
            host, port = self._server.sockets[0].getsockname()[:2]
            self.url = f"http://{host}:{port}"
        status = await self._store.ask(StoreStatus())
        self._header = ResponseHeader(hash_to_id("cluster"), member_id(status.member))
        self._header.term = max(1, status.raft_term)
        self._puts = PutBatcher(self._store)
        self._streams = WatchStreams(self._store, self.context.ref, self._header)
        self._maintenance = MaintenanceHandlers(self._store, self._header, self.url, self._list_problems)
        self._routes = self._build_routes()
        for number in range(MAX_PENDING_BATCHES):
            self.context.task(self._puts.run_batch_loop(), f"puts-{number}")

    async def receive(self, message: WatchFrame | GetGatewayUrl) -> Any:
        match message:
            case Changes() | WatchEnded():
                self._streams.receive(message)
            case GetGatewayUrl():
                return self.url
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        if self._server is not None:
            self._server.close()
        if self._stall_timer is not None:
            self._stall_timer.cancel()
        for connection in list(self._connections):
            connection.close()
        if self._path:
            _remove_socket_file(self._path)

    def _build_routes(self) -> dict[bytes, tuple[type[msgspec.Struct], Handler]]:
        reader = RangeReader(self._store, self._header)
        transactions = TxnHandlers(self._store, self._header, reader, self._puts)
        leases = LeaseHandlers(self._store, self._header)
        self._transactions = transactions
        maintenance = self._maintenance
        return {
            b"/v3/kv/range": (RangeRequest, reader.read_range),
            b"/v3/kv/deleterange": (DeleteRangeRequest, transactions.delete_range),
            b"/v3/kv/txn": (TxnRequest, transactions.run_txn),
            b"/v3/kv/compaction": (CompactionRequest, reader.compact),
            b"/v3/lease/grant": (LeaseGrantRequest, leases.grant),
            b"/v3/lease/revoke": (LeaseRequest, leases.revoke),
            b"/v3/kv/lease/revoke": (LeaseRequest, leases.revoke),
            b"/v3/lease/keepalive": (LeaseRequest, leases.keep_alive),
            b"/v3/lease/timetolive": (LeaseRequest, leases.time_to_live),
            b"/v3/kv/lease/timetolive": (LeaseRequest, leases.time_to_live),
            b"/v3/lease/leases": (LeaseRequest, leases.list_leases),
            b"/v3/kv/lease/leases": (LeaseRequest, leases.list_leases),
            b"/v3/maintenance/status": (EmptyRequest, lambda _: maintenance.get_status()),
            b"/v3/maintenance/alarm": (EmptyRequest, lambda _: maintenance.list_alarms()),
            b"/v3/maintenance/defragment": (EmptyRequest, lambda _: maintenance.defragment()),
            b"/v3/podium/quota": (QuotaRequest, maintenance.set_quota),
            b"/v3/cluster/member/list": (EmptyRequest, lambda _: maintenance.list_members()),
            b"/v3/cluster/member/add": (MemberAddRequest, maintenance.add_member),
            b"/v3/cluster/member/promote": (MemberRequest, maintenance.promote_member),
            b"/v3/cluster/member/remove": (MemberRequest, maintenance.remove_member),
            b"/v3/maintenance/transfer-leadership": (MoveLeaderRequest, maintenance.move_leader),
        }

    def _create_connection(self) -> Http1ServerConnection:
        connection = Http1ServerConnection(self._dispatch_request, self._connections.discard, self._body_budget)
        if len(self._connections) >= MAX_CONNECTIONS:
            connection.close()
        self._connections.add(connection)
        if self._stall_timer is None:
            self._stall_timer = asyncio.get_running_loop().call_later(STALL_CHECK_SECONDS, self._check_for_stalls)
        return connection

    def _check_for_stalls(self) -> None:
        loop = asyncio.get_running_loop()
        # The next check is scheduled first, so that an exception does not end the checks.
        self._stall_timer = loop.call_later(STALL_CHECK_SECONDS, self._check_for_stalls) if self._connections else None
        for connection in list(self._connections):
            connection.count_elapsed_time(STALL_CHECK_SECONDS)

    # One request

    def _dispatch_request(self, request: Http1Request) -> None:
        if request.path == PUT_PATH and request.method == b"POST":
            self._handle_put(request)
        elif request.method == b"GET":
            self._handle_get(request)
        else:
            self.context.task(self._handle_post(request), "request")

    def _handle_put(self, request: Http1Request) -> None:
        """Handles a put, the most frequent request, without a task of its own."""
        try:
            put = decode_request(request.body, PutRequest)
            if put.prev_kv or put.ignore_value or put.ignore_lease:
                validate_put(put)
                self.context.task(self._respond_with_result(request, self._transactions.put(put)), "put")
                return
            change = put_to_change(put)
        except GatewayError as error:
            _respond_with_error(request, error)
            return
        header = self._header

        def on_committed(reply: BatchReply | GatewayError, index: int) -> None:
            if isinstance(reply, GatewayError):
                _respond_with_error(request, reply)
                return
            result = reply.results[index]
            if result.outcome:
                error = error_for_result(result)
                assert error is not None, "an outcome that is not done is refused"
                _respond_with_error(request, error)
                return
            request.respond(header.encode_put_response(result.revision))

        self._puts.put(change, on_committed)

    def _handle_get(self, request: Http1Request) -> None:
        if request.path == b"/version":
            request.respond(orjson.dumps({"etcdserver": ETCD_VERSION, "etcdcluster": ETCD_VERSION}))
        elif request.path == b"/health":
            self.context.task(self._handle_health(request), "health")
        else:
            _respond_with_error(request, GatewayError(UNIMPLEMENTED, "Method Not Allowed"))

    async def _handle_health(self, request: Http1Request) -> None:
        """Healthy as in etcd: there is no alarm and a read is answered."""
        try:
            await self._store.ask(Get([]), HEALTH_SECONDS)
            healthy = not (await self._store.ask(StoreStatus())).full
        except Exception:
            healthy = False
        request.respond(orjson.dumps({"health": "true" if healthy else "false"}), 200 if healthy else 503)

    async def _handle_post(self, request: Http1Request) -> None:
        if request.path == b"/v3/watch":
            await self._run_stream(request, self._streams.open(request))
        elif request.path == b"/v3/maintenance/snapshot":
            await self._run_stream(request, self._maintenance.stream_snapshot(request))
        else:
            await self._respond_with_result(request, self._call_route_handler(request))

    async def _call_route_handler(self, request: Http1Request) -> Json:
        route = self._routes.get(request.path)
        if route is None:
            raise GatewayError(NOT_FOUND, "Not Found")
        kind, handler = route
        return await handler(decode_request(request.body, kind))

    async def _respond_with_result(self, request: Http1Request, work: Awaitable[Json]) -> None:
        try:
            response = await work
        except Exception as error:
            _respond_with_error(request, to_gateway_error(error))
        else:
            request.respond(orjson.dumps(response))

    async def _run_stream(self, request: Http1Request, work: Awaitable[None]) -> None:
        try:
            await work
        except Exception as error:
            _respond_with_error(request, to_gateway_error(error))


def _remove_socket_file(path: str) -> None:
    """Removes the socket file: this process's own, or one left by a process that was killed."""
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


def _respond_with_error(request: Http1Request, error: GatewayError) -> None:
    body = orjson.dumps({"error": error.message, "message": error.message, "code": error.code})
    request.respond(body, HTTP_STATUS[error.code])
