"""An aiohttp server that limits the connections, the size of request heads, and the time that a client may take.

The server does not decompress request bodies: a proxy passes them on unchanged, and the API server decompresses a body
only after it has authorized the request.
"""

import asyncio
import logging
import math
import socket
import ssl
from collections.abc import Collection, Coroutine, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Protocol, cast

from aiohttp import EMPTY_PAYLOAD, StreamReader, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.http import HttpProcessingError, RawRequestMessage
from aiohttp.http_exceptions import BadHttpMessage, LineTooLong

from orchestrator.http.limits.connections import AcceptedSocket, ConnectionTable
from orchestrator.http.limits.listener import Listener
from orchestrator.http.limits.progress import FindProgress, ReadProgress, StallTimer, count_unsent_bytes
from orchestrator.http.limits.refusal_log import RefusalLog
from orchestrator.http.limits.table import (
    HEAD_SIZE,
    HEADER_SIZE,
    LARGE_HEAD_BYTES,
    LARGE_HEADS,
    LINGER_SECONDS,
    MAX_HEAD_BYTES,
    MAX_HEADER_BYTES,
    MAX_LARGE_HEADS,
    Refusal,
)
from orchestrator.http.limits.timeouts import HEAD_SECONDS, IDLE_SECONDS, STALL_SECONDS, Deadline
from orchestrator.http.proxying import RequestHandler
from orchestrator.http.tunnel import BUFFER_BYTES


class Sender(Protocol):
    """An HTTP/1.1 connection or an HTTP/2 stream."""

    caller: str | None


class BlockingObserver(Protocol):
    """Learns when a connection has to wait for its client to read, and when that wait or the connection ends."""

    def add_blocked(self, connection: Sender, transport: asyncio.Transport, find_progress: FindProgress) -> None: ...

    def remove_blocked(self, connection: Sender) -> None: ...


class LimitedWebServer(web.Server):
    """Calls ``handle`` with each request, and cancels the call when the client disconnects.

    ``handle`` must pass each connection to ``connection_table.identify`` once it knows the caller. If
    ``cuts_stalled_readers`` is false, a client may pause the reading of a streamed response, as a pager does with a
    log.
    """

    def __init__(self, handle: RequestHandler, *, cuts_stalled_readers: bool = False) -> None:
        super().__init__(handle, request_factory=self._create_request, handler_cancellation=True)
        self.cuts_stalled_readers = cuts_stalled_readers
        self.connection_table = ConnectionTable()
        self.refusals = RefusalLog()
        self.large_heads: set[object] = set()
        """The connections and streams that hold a head above ``LARGE_HEAD_BYTES``."""
        self.blocking_observer: BlockingObserver | None = None
        self._listeners: list[Listener] = []

    def __call__(self) -> Any:
        return LimitedConnection(self)

    def admit_large_head(self, holder: object) -> bool:
        """Add ``holder`` to ``large_heads`` if there is room."""
        if len(self.large_heads) < MAX_LARGE_HEADS:
            self.large_heads.add(holder)
        return holder in self.large_heads

    def listen(self, sockets: Sequence[socket.socket], tls: ssl.SSLContext | None = None) -> Listener:
        """Serve on bound sockets, which the server then owns. Raises ``OSError`` if a port is in use."""
        self._listeners.append(Listener(sockets, self, self.connection_table, tls, self.refusals))
        return self._listeners[-1]

    async def stop_listening(self, listener: Listener | None = None) -> None:
        """Close ``listener``, or all listeners."""
        for closing in list(self._listeners) if listener is None else [listener]:
            self._listeners.remove(closing)
            await closing.close()

    async def close(self, seconds: float) -> None:
        """Stop listening, give the open requests ``seconds`` to end, and close all connections."""
        await self.stop_listening()
        await asyncio.sleep(0)  # Requests that have just arrived reach their handlers.
        transports = [connection.transport for connection in self.connections if connection.transport is not None]
        self.pre_shutdown()
        await self.shutdown(seconds)
        self.refusals.end_period()
        draining_descriptors = set()
        for transport in transports:  # TLS would wait for a silent client to confirm the end.
            if transport.get_write_buffer_size() and (accepted := self.connection_table.find_connection(transport)):
                draining_descriptors.add(accepted.fileno())
            else:
                transport.abort()
        self.connection_table.disconnect_all(draining_descriptors)

    def abort_connections(self) -> None:
        """End all connections at once, for an owner whose time to ``close`` the server has run out."""
        for connection in self.connections:
            if connection.transport is not None:
                connection.transport.abort()
        self.connection_table.disconnect_all()

    def abort_unverified_connections(self, issuers: Collection[object]) -> None:
        """End every connection without a client certificate of one of ``issuers``, so that its client logs in again."""
        for connection in self.connections:
            transport = connection.transport
            if transport is not None and (transport.get_extra_info("peercert") or {}).get("issuer") not in issuers:
                transport.abort()

    def _create_request(
        self,
        message: RawRequestMessage,
        body: StreamReader,
        connection: web.RequestHandler,
        writer: AbstractStreamWriter,
        task: asyncio.Task[None],
    ) -> web.BaseRequest:
        assert isinstance(connection, LimitedConnection)
        connection.begin_request(body)
        if not body.is_eof():
            task.remove_done_callback(_drop_cancellation)  # The task serves all requests of the connection.
            task.add_done_callback(_drop_cancellation)
        return web.BaseRequest(message, body, connection, writer, task, task.get_loop())


def log_refused_login(request: web.BaseRequest, reason: str) -> None:
    """Log why the credentials of a request to a ``LimitedWebServer`` were refused."""
    port = (request.get_extra_info("sockname") or ("", 0))[1]
    cast(LimitedConnection, request.protocol).server.refusals.add_refusal(request.remote or "", port, reason)


def _drop_cancellation(task: asyncio.Task[None]) -> None:
    """A cancelled task keeps its exception until somebody asks for it. While aiohttp discards the rest of a refused
    upload, the traceback of that exception refers to the task and the request."""
    if task.cancelled():
        with suppress(asyncio.CancelledError):
            task.result()


def _is_server_error(record: logging.LogRecord) -> bool:
    """Whether a log record is about more than a malformed request, with which any client could fill the log."""
    return not (record.exc_info and isinstance(record.exc_info[1], HttpProcessingError))


_log = logging.getLogger("aiohttp.server.podium")
_log.addFilter(_is_server_error)


class LimitedConnection(web.RequestHandler):
    """One HTTP/1.1 connection. After an upgrade to another protocol, the limits of that protocol apply instead."""

    def __init__(self, server: LimitedWebServer) -> None:
        super().__init__(
            server,
            loop=asyncio.get_running_loop(),
            logger=_log,
            access_log=None,  # type: ignore[arg-type]  # aiohttp documents None but does not declare it.
            auto_decompress=False,
            lingering_time=LINGER_SECONDS,
            read_bufsize=BUFFER_BYTES,
            max_line_size=MAX_HEAD_BYTES,
            max_field_size=MAX_HEADER_BYTES,
        )
        self.server = server
        self._read_deadline = Deadline(self._expire_read)
        self._progress = ReadProgress()
        self._stall_timer: StallTimer | None = None
        self._body: StreamReader = EMPTY_PAYLOAD
        self._head_bytes = 0
        """The bytes that were received for requests whose handlers have not started."""
        self._is_idle = False
        self._is_serving = False
        self._is_switched = False
        self._has_handler_returned = False
        self._accepted: AcceptedSocket | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        cast(asyncio.Transport, transport).set_write_buffer_limits(BUFFER_BYTES)
        self._accepted = self.server.connection_table.find_connection(transport)
        self._read_deadline.set(HEAD_SECONDS)

    def connection_lost(self, exc: BaseException | None) -> None:
        self._stop_limiting()
        self._report_unblocked()
        super().connection_lost(exc)
        self._body = EMPTY_PAYLOAD  # The body refers to its connection.

    def set_parser(self, *args: Any, **options: Any) -> None:
        """Called when the connection switches to another protocol."""
        self._stop_limiting()
        super().set_parser(*args, **options)

    def data_received(self, data: bytes) -> None:
        waiting = self._get_waiting_requests()
        continues_body = not (waiting[-1][1] if waiting else self._body).is_eof()
        awaited_head = not self._is_serving and not waiting
        if (room := MAX_HEAD_BYTES - self._head_bytes) < len(data) and awaited_head and not self._is_switched:
            if room > 0:  # The parser must not see the end of a head that is too large.
                self.data_received(data[:room])
                self.data_received(data[room:])
            elif not room:
                self._count_head_bytes(len(data))
            return
        super().data_received(data)
        if self._is_switched or not data:
            return
        if continues_body:
            if self._is_serving:
                self._read_deadline.set(STALL_SECONDS)
        elif not (awaited_head and self._get_waiting_requests()):
            self._count_head_bytes(len(data))

    def handle_error(
        self, request: web.BaseRequest, status: int = 500, exc: BaseException | None = None, message: str | None = None
    ) -> web.StreamResponse:
        if isinstance(exc, LineTooLong):
            status, message = HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, HEADER_SIZE.message.decode()
        elif isinstance(exc, BadHttpMessage) and "Too many headers" in exc.message:
            status = HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE
        return super().handle_error(request, status, exc, message)

    def _get_waiting_requests(self) -> Sequence[tuple[object, StreamReader]]:
        """The heads and bodies of requests whose handlers have not started.

        If aiohttp renames its private queue, the bodies of such requests count towards the limit of heads.
        """
        return getattr(self, "_messages", ())

    def pause_writing(self) -> None:
        super().pause_writing()
        if self.server.blocking_observer and self._accepted and self.transport:
            self.server.blocking_observer.add_blocked(self._accepted, self.transport, self._find_progress)
        if (self.server.cuts_stalled_readers or self._has_handler_returned) and not self._is_switched:
            self._stall_timer = StallTimer(self._find_progress, self._abort)

    def resume_writing(self) -> None:
        super().resume_writing()
        self._progress.mark_moved()
        self._stop_stall_timer()
        self._report_unblocked()

    def _find_progress(self) -> float:
        return self._progress.observe(-count_unsent_bytes(self.transport)) if self.transport else -math.inf

    def _stop_stall_timer(self) -> None:
        if self._stall_timer is not None:
            self._stall_timer.cancel()
            self._stall_timer = None

    def _report_unblocked(self) -> None:
        if self.server.blocking_observer and self._accepted:
            self.server.blocking_observer.remove_blocked(self._accepted)

    def begin_request(self, body: StreamReader) -> None:
        self._body, self._is_serving, self._is_idle = body, True, False
        self._has_handler_returned = False
        if self._head_bytes and not self._get_waiting_requests():
            self._head_bytes = 0
            self.server.large_heads.discard(self)
        if body.is_eof():
            self._read_deadline.suspend()
        else:
            self._read_deadline.set(STALL_SECONDS)

    def finish_response(self, *args: Any, **options: Any) -> Coroutine[Any, Any, tuple[web.StreamResponse, bool]]:
        self._has_handler_returned = True
        return super().finish_response(*args, **options)

    def log_access(self, *args: Any, **options: Any) -> None:
        """Called when a response has been written."""
        self._is_serving, self._is_idle = False, not self._head_bytes
        if not self._is_switched:
            self._read_deadline.set(IDLE_SECONDS if self._is_idle else HEAD_SECONDS)

    def _count_head_bytes(self, size: int) -> None:
        if self._is_idle:
            self._is_idle = False
            self._read_deadline.set(HEAD_SECONDS)
        self._head_bytes += size
        if self._head_bytes > MAX_HEAD_BYTES:
            self._refuse(HEAD_SIZE.http1, HEAD_SIZE.message)
        elif self._head_bytes > LARGE_HEAD_BYTES and not self.server.admit_large_head(self):
            self._refuse(LARGE_HEADS.http1, LARGE_HEADS.message)

    def _expire_read(self) -> None:
        if self.transport is None:
            return
        is_refused = self._head_bytes > MAX_HEAD_BYTES
        # ``close`` would wait for the client to read.
        if is_refused or (self._is_idle and self.transport.get_write_buffer_size()):
            self._abort()
        elif self._is_idle:
            self.force_close()
        elif not self._is_serving:
            self._refuse(408, f"the request head did not arrive within {HEAD_SECONDS:.0f} s\n".encode())
        elif self._body.is_eof():
            return
        elif not self.transport.is_reading():  # The handler is slow, not the client.
            self._read_deadline.set(STALL_SECONDS)
        else:
            self._abort()

    def _refuse(self, status: Refusal | None, text: bytes) -> None:
        if isinstance(status, int) and self.transport and not self._is_serving:  # A response may be half written.
            retry = "Retry-After: 1\r\n" if status == HTTPStatus.TOO_MANY_REQUESTS else ""
            head = f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\n{retry}Connection: close\r\n"
            self.transport.write(b"%bContent-Length: %d\r\n\r\n%b" % (head.encode(), len(text), text))
            if status == HEAD_SIZE.http1:  # A reset would destroy the response of a client that is still sending.
                self._read_deadline.set(LINGER_SECONDS)
                return
        self._abort()

    def _abort(self) -> None:
        if self.transport is not None:
            self.transport.abort()

    def _stop_limiting(self) -> None:
        self._is_switched = True
        self._read_deadline.close()
        self._stop_stall_timer()
        self.server.large_heads.discard(self)
