"""The server's end of a TLS connection, which buffers one record in each direction.

The TLS transports of asyncio and uvloop allocate 256 KiB for each connection, keep another buffer as large as the
largest write, and omit the socket's queue from ``get_write_buffer_size``. No limit could count that memory. Here, all
unsent data is in the queue of the TCP transport.
"""

import asyncio
import ssl
from contextlib import suppress
from typing import Any, cast

RECORD_BYTES = 16 * 1024
"""The most data in a TLS record. A ``MemoryBIO`` never shrinks, so it gets no more than this at a time."""
RECORDS_PER_WRITE = 8
"""uvloop keeps a whole write in memory until its last byte is sent, but counts only the unsent part."""
CLOSE_SECONDS = 30.0
"""How long a client may take to read the remaining data and to confirm the end of the connection."""


class TlsTransport(asyncio.Transport, asyncio.Protocol):
    """The protocol of a TCP transport, and after the handshake the transport of ``protocol``."""

    def __init__(self, context: ssl.SSLContext, protocol: asyncio.BaseProtocol) -> None:
        super().__init__()
        self.handshake: asyncio.Future[ssl.SSLError | None] = asyncio.get_running_loop().create_future()
        """Done when the handshake or the connection has ended. The result is the error of a failed handshake."""
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._tls_info: dict[str, Any] = {"sslcontext": context, "ssl_object": self._tls}
        self._protocol = cast(asyncio.Protocol, protocol)
        self._is_established = False
        self._is_lost = False
        self._error: ssl.SSLError | None = None
        self._close_timer: asyncio.TimerHandle | None = None
        self._tcp: asyncio.Transport

    # Calls from the TCP transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._tcp = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        records: list[bytes] = []
        is_open = True
        try:
            for start in range(0, len(data), RECORD_BYTES):
                self._incoming.write(data[start : start + RECORD_BYTES])
                is_open = is_open and self._decrypt_records(records)
        except ssl.SSLError as error:
            self._error = error.with_traceback(None)
            self._send_pending()  # The alert tells the client what is wrong.
            self.abort()
            return
        self._send_pending()
        if records and not self.is_closing():
            self._protocol.data_received(b"".join(records))
        if not is_open:
            self.eof_received()

    def eof_received(self) -> None:
        if self._is_established and not self.is_closing():
            self._protocol.eof_received()
            self.close()
        self._tcp.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_lost = True
        self._end_handshake()
        if self._close_timer is not None:
            self._close_timer.cancel()
        protocol, self._protocol = self._protocol, asyncio.Protocol()  # The protocol refers to this transport.
        if self._is_established:
            protocol.connection_lost(exc or self._error)

    def pause_writing(self) -> None:
        self._protocol.pause_writing()

    def resume_writing(self) -> None:
        self._protocol.resume_writing()

    # Calls from the protocol

    def write(self, data: bytes | bytearray | memoryview) -> None:
        view = memoryview(data)
        records: list[bytes] = []
        for start in range(0, len(view), RECORD_BYTES):
            if not records and self.is_closing():
                return
            try:
                self._tls.write(view[start : start + RECORD_BYTES])
            except ssl.SSLError:
                self.abort()
                return
            records.append(self._outgoing.read())
            if len(records) == RECORDS_PER_WRITE or start + RECORD_BYTES >= len(view):
                self._tcp.write(b"".join(records))
                records.clear()

    def close(self) -> None:
        """Announce the end, and discard input until the client confirms. Closing a socket with unread input would reset
        the connection, and the client could lose the response."""
        if self.is_closing():
            return
        self._close_timer = asyncio.get_running_loop().call_later(CLOSE_SECONDS, self.abort)
        with suppress(ssl.SSLError):  # The confirmation has not arrived yet.
            self._tls.unwrap()
        self._tcp.resume_reading()
        self._send_pending()

    def abort(self) -> None:
        if not self._is_lost:
            self._tcp.abort()

    def is_closing(self) -> bool:
        return self._close_timer is not None or self._tcp.is_closing()

    def can_write_eof(self) -> bool:
        return False

    def is_reading(self) -> bool:
        return not self.is_closing() and self._tcp.is_reading()

    def pause_reading(self) -> None:
        if not self.is_closing():
            self._tcp.pause_reading()

    def resume_reading(self) -> None:
        if not self.is_closing():
            self._tcp.resume_reading()

    def get_write_buffer_size(self) -> int:
        return self._tcp.get_write_buffer_size()

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._tcp.set_write_buffer_limits(high, low)

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = cast(asyncio.Protocol, protocol)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        if name in self._tls_info:
            return self._tls_info[name]
        return default if self._is_lost else self._tcp.get_extra_info(name, default)

    def _decrypt_records(self, records: list[bytes]) -> bool:
        """Append the data of all complete records. Returns False if the client has announced the end."""
        try:
            if not self._is_established:
                self._continue_handshake()
            while self._incoming.pending:
                if not (record := self._tls.read(RECORD_BYTES)):
                    return False
                records.append(record)
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            return False
        return True

    def _continue_handshake(self) -> None:
        self._tls.do_handshake()
        self._tls_info["peercert"] = self._tls.getpeercert()
        self._is_established = True
        self._end_handshake()
        self._protocol.connection_made(self)

    def _end_handshake(self) -> None:
        if not self.handshake.done():
            self.handshake.set_result(self._error)

    def _send_pending(self) -> None:
        if self._outgoing.pending and not self._tcp.is_closing():
            self._tcp.write(self._outgoing.read())
