"""Clients on real sockets that misbehave, and a loop clock that moves only when the test advances it."""

import asyncio
import resource
import select
import socket
import ssl
import time
from contextlib import suppress
from functools import cache

import pytest

SETTLE_ITERATIONS = 40
"""Enough iterations of the event loop for a request on the loopback interface to be served."""


async def settle():
    for _ in range(SETTLE_ITERATIONS):
        await asyncio.sleep(0)


async def run_until(condition):
    """Run the event loop until ``condition()`` holds, without moving its clock."""
    give_up_at = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < give_up_at, "the condition never held"
        await asyncio.sleep(0)


class ManualTime:
    """Stops the clock of the running loop. Create it before anything sets a timer."""

    def __init__(self):
        loop = asyncio.get_running_loop()
        self._now = float(int(loop.time()))
        loop.time = lambda: self._now

    def skip(self, seconds):
        self._now += seconds

    async def advance(self, seconds):
        await settle()
        self.skip(seconds)
        await settle()


def require_descriptors(count):
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard_limit < count + 200:
        pytest.skip(f"the test needs {count} file descriptors")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft_limit, count + 200), hard_limit))


class RawClient:
    """A TCP connection that reads only when asked. Its small receive buffer makes the server's writes block early."""

    def __init__(self, port, source="127.0.0.1"):
        self._socket = socket.socket()
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * 1024)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            self._socket.bind((source, 0))
            self._socket.connect(("127.0.0.1", port))
        except OSError:
            self._socket.close()  # Otherwise its ResourceWarning fails a later test.
            raise
        self._socket.setblocking(False)
        self.received = bytearray()
        self._is_closed = False

    async def send(self, data):
        with suppress(ConnectionError):
            await asyncio.get_running_loop().sock_sendall(self._socket, data)
        await settle()
        return self

    def read(self):
        """Everything that has arrived so far."""
        try:
            while chunk := self._socket.recv(1 << 20):
                self._accept_data(chunk)
        except BlockingIOError:
            return self.received
        except ConnectionError:
            pass
        self._is_closed = True
        return self.received

    def _accept_data(self, chunk):
        self.received += chunk

    async def wait_for_response(self):
        """Wait until the response has begun and fills the buffers, without reading it."""
        poller = select.poll()
        poller.register(self._socket, select.POLLIN)
        await run_until(lambda: poller.poll(0))
        await settle()

    async def read_status(self):
        await run_until(lambda: b"\r\n" in self.read())
        return int(self.received.split(b" ", 2)[1])

    @property
    def is_closed(self):
        self.read()
        return self._is_closed

    def close(self):
        self._socket.close()


class TlsClient(RawClient):
    """Shakes hands before it first sends data, and asks for HTTP/2 if that data begins like its preface."""

    def __init__(self, port, source="127.0.0.1"):
        super().__init__(port, source)
        self._incoming, self._outgoing, self._tls = ssl.MemoryBIO(), ssl.MemoryBIO(), None

    async def send(self, data):
        if data and self._tls is None:
            self._tls = _create_context("h2" if data.startswith(b"PRI") else "http/1.1").wrap_bio(
                self._incoming, self._outgoing
            )
            await run_until(self._continue_handshake)
            await settle()
            self.read()  # The server's session tickets must not look like the beginning of a response.
        if data:
            with suppress(ssl.SSLError):  # The server has ended the connection.
                self._tls.write(data)
        return await super().send(self._outgoing.read())

    def _continue_handshake(self):
        self.read()
        with suppress(ConnectionError):
            self._socket.send(self._outgoing.read())
        return self._tls.version() or self._is_closed

    def _accept_data(self, chunk):
        self._incoming.write(chunk)

    def read(self):
        super().read()
        with suppress(ssl.SSLWantReadError):
            while self._tls and (record := self._tls.read(1 << 20)):
                self.received += record
            self._is_closed |= self._tls is not None
        return self.received


@cache
def _create_context(protocol):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


class RawClients(list):
    """Opens ``RawClient`` connections to one port, and closes them at the end of the ``with`` block."""

    def __init__(self, port, *, has_tls=False):
        self.port = port
        self._client_class = TlsClient if has_tls else RawClient

    def connect(self, source="127.0.0.1"):
        self.append(self._client_class(self.port, source))
        return self[-1]

    def __enter__(self):
        return self

    def __exit__(self, *exit):
        for client in self:
            client.close()
