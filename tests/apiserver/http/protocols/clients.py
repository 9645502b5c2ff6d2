"""Well-behaved clients of HTTP/1.1 and HTTP/2 with one interface, on a link whose speed and latency are virtual."""

import math
import socket
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field

import h11
from h2 import events
from h2.errors import ErrorCodes
from h2.settings import SettingCodes

from orchestrator.http.http2.frames import FrameMachine

READ_BYTES = 64 * 1024
MAX_ATTEMPTS = 50
GO_STREAM_WINDOW = 4 << 20


@dataclass(eq=False)
class Call:
    """A request, and what has arrived of its response."""

    method: str
    path: str
    headers: dict[str, str]
    body: bytes
    upload_limit: float = math.inf
    """The client pauses after this many bytes of the body."""
    is_reading: bool = True
    attempts: int = 0
    uploaded: int = 0
    status: int | None = None
    response_headers: dict[bytes, bytes] = field(default_factory=dict)
    received: bytearray = field(default_factory=bytearray)
    outcome: str | None = None
    """``complete``, ``broken`` or ``cancelled``."""

    def take_upload(self, size):
        chunk = self.body[self.uploaded : min(self.uploaded + size, self.upload_limit)]
        self.uploaded += len(chunk)
        return chunk

    def finish(self, outcome):
        self.outcome = self.outcome or outcome


class Wire:
    """A TCP connection. What it reads is delivered after the latency of the link."""

    def __init__(self, port):
        self._socket = socket.socket()
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * READ_BYTES)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.connect(("127.0.0.1", port))
        self._socket.setblocking(False)
        self._in_flight = deque()
        self.unsent = bytearray()
        self.is_closed = False

    def transfer(self, size, now, latency):
        """Send, and read up to ``size`` bytes. Returns the bytes that were sent and read."""
        sent, data = 0, None
        with suppress(BlockingIOError, ConnectionError):
            sent = self._socket.send(self.unsent) if self.unsent else 0
            del self.unsent[:sent]
        try:
            data = self._socket.recv(size) if size else None
        except BlockingIOError:
            pass
        except ConnectionError:
            data = b""
        if data is not None:
            self._in_flight.append((now + latency, data))
        return sent, len(data or b"")

    def take_arrived(self, now):
        """Yields an empty chunk at the end of the connection."""
        while self._in_flight and self._in_flight[0][0] <= now and not self.is_closed:
            yield self._in_flight.popleft()[1]

    def close(self):
        self.is_closed = True
        self._socket.close()


class Http1Connection:
    def __init__(self, port, call):
        self.wire, self.call, self._parser = Wire(port), call, h11.Connection(h11.CLIENT, 1 << 20)
        head = h11.Request(method=call.method, target=call.path, headers=[("host", "a"), *call.headers.items()])
        self.wire.unsent += self._parser.send(head)

    @property
    def is_reading(self):
        return self.call.is_reading

    def send(self):
        if not self.wire.unsent:
            self.wire.unsent += self.call.take_upload(READ_BYTES)

    def receive(self, data):
        self._parser.receive_data(data)
        try:
            while not self.call.outcome and (event := self._parser.next_event()) is not h11.NEED_DATA:
                match event:
                    case h11.Response():
                        self.call.status, self.call.response_headers = event.status_code, dict(event.headers)
                    case h11.Data():
                        self.call.received += event.data
                    case h11.EndOfMessage():
                        self.call.finish("complete")
        except h11.RemoteProtocolError:
            self.call.finish("broken")
        if self.call.outcome:
            self.wire.close()

    def cancel(self, call):
        if call is self.call:
            self.wire.close()


class Http2Connection:
    """Has the windows of Go's client. ``repeat`` gets the calls that the server has not processed."""

    is_reading = True

    def __init__(self, port, repeat, window):
        self.wire, self.frames, self._repeat = Wire(port), FrameMachine(client=True), repeat
        self.calls, self._unacknowledged, self.must_leave = {}, {}, False
        self.frames.initiate_connection()
        self.frames.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: window})
        self.frames.increment_flow_control_window(1 << 30)

    def open(self, call):
        number = self.frames.get_next_available_stream_id()
        headers = {":method": call.method, ":scheme": "http", ":authority": "a", ":path": call.path} | call.headers
        fields = [(name.encode(), value.encode()) for name, value in headers.items()]
        self.frames.send_headers(number, fields, end_stream=not call.body)
        self.calls[number], call.uploaded = call, 0

    def send(self):
        for number, call in self.calls.items():
            if call.is_reading and (size := self._unacknowledged.pop(number, 0)):
                self.frames.increment_flow_control_window(size, number)
            for _ in range(0 if self.wire.unsent or call.uploaded == len(call.body) else 4):
                if chunk := call.take_upload(min(self.frames.local_flow_control_window(number), 16_384)):
                    self.frames.send_data(number, chunk, end_stream=call.uploaded == len(call.body))
        self.wire.unsent += self.frames.data_to_send()

    def receive(self, data):
        for event in self.frames.receive_data(data):
            if isinstance(event, events.ConnectionTerminated):
                self.must_leave = True
                for number in [number for number in self.calls if number > event.last_stream_id]:
                    self._repeat(self.calls.pop(number))
            elif getattr(event, "stream_id", None) in self.calls:
                self._handle_event(event, event.stream_id, self.calls[event.stream_id])
        if not data:
            self.wire.close()
            for call in self.calls.values():
                call.finish("broken")

    def _handle_event(self, event, number, call):
        match event:
            case events.ResponseReceived():
                call.response_headers = dict(event.headers)
                call.status = int(call.response_headers[b":status"])
            case events.DataReceived():
                call.received += event.data
                self._unacknowledged[number] = self._unacknowledged.get(number, 0) + len(event.data)
            case events.StreamEnded():
                call.finish("complete")
                self.cancel(call)
            case events.StreamReset() if event.error_code == ErrorCodes.REFUSED_STREAM:
                self._repeat(self.calls.pop(number))
            case events.StreamReset():
                self.calls.pop(number).finish("broken")

    def cancel(self, call):
        for number in [number for number, other in self.calls.items() if other is call]:
            del self.calls[number]
            if number in self.frames.streams and self.frames.streams[number].open:
                self.frames.reset_stream(number, ErrorCodes.CANCEL)


class Client:
    """Uses a connection for each call over HTTP/1.1, and one connection for all calls over HTTP/2."""

    def __init__(self, protocol, port, token):
        self.protocol, self._port, self.token = protocol, port, token
        self.bytes_per_second, self.latency, self.window = math.inf, 0.0, GO_STREAM_WINDOW
        self.connections = deque()
        self._closed = []
        """Keeps the client's objects out of the garbage in which tests look for the server's."""
        self._allowance, self._stepped_at = 0, 0.0

    def open(self, path, method="GET", body=b"", headers=None, **options):
        sent_headers = {"authorization": f"Bearer {self.token}"} if self.token else {}
        if body:
            sent_headers |= {"content-type": "application/json", "content-length": str(len(body))}
        call = Call(method, path, sent_headers | (headers or {}), body, **options)
        self._start(call)
        return call

    def _start(self, call):
        call.attempts += 1
        assert call.attempts <= MAX_ATTEMPTS, "the server keeps refusing the stream"
        if self.protocol == "http1":
            self.connections.append(Http1Connection(self._port, call))
            return
        usable = [each for each in self.connections if not each.must_leave and not each.wire.is_closed]
        if not usable:
            usable.append(Http2Connection(self._port, self._start, self.window))
            self.connections.append(usable[0])
        usable[0].open(call)

    def cancel(self, call):
        call.finish("cancelled")
        for connection in self.connections:
            connection.cancel(call)

    def step(self, now):
        """Move the data that the link has time for. Returns whether there was any."""
        if self.bytes_per_second < math.inf:
            earned = (now - self._stepped_at) * self.bytes_per_second
            self._allowance = min(self._allowance + earned, self.bytes_per_second / 4)
        else:
            self._allowance = 1 << 40
        self._stepped_at, has_moved = now, False
        self._closed += [each for each in self.connections if each.wire.is_closed]
        self.connections = deque(each for each in self.connections if not each.wire.is_closed)
        for connection in list(self.connections):
            connection.send()
            size = min(READ_BYTES, int(self._allowance)) if connection.is_reading else 0
            sent, read = connection.wire.transfer(size, now, self.latency)
            self._allowance -= read
            has_moved |= bool(sent or read)
            for data in connection.wire.take_arrived(now):
                connection.receive(data)
            if read:  # The connections take turns at the link.
                self.connections.remove(connection)
                self.connections.append(connection)
        return has_moved

    def disconnect(self):
        for connection in self.connections:
            connection.wire.close()
