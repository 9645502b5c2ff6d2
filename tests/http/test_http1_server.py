import asyncio

import pytest

from orchestrator.http.http1_server import (
    MAX_BODY_BYTES,
    MAX_BUFFERED_BYTES,
    MAX_HEADER_BYTES,
    MAX_PIPELINED,
    MAX_UNSENT_BYTES,
    BodyBudget,
    Http1Request,
    Http1ServerConnection,
)
from orchestrator.http.limits.timeouts import HEAD_SECONDS, STALL_SECONDS
from tests.store.etcd_api.wire import RecordedConnection

POST = b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nbody"


def echo(request: Http1Request) -> None:
    request.respond(request.path + b" " + request.body)


def make_wire(serve=echo) -> RecordedConnection:  # type: ignore[no-untyped-def]
    return RecordedConnection(Http1ServerConnection(serve, lambda _: None))


def test_a_request_in_any_chunks_is_the_same_request() -> None:
    whole = make_wire()
    whole.feed(POST)
    chunked = make_wire()
    for position in range(len(POST)):
        chunked.feed(POST[position : position + 1])
    assert chunked.written == whole.written
    assert whole.bodies() == [b"/v3/kv/put body"]


async def test_early_requests_are_answered_in_their_order() -> None:
    requests: list[Http1Request] = []
    wire = make_wire(requests.append)
    wire.feed(POST.replace(b"body", b"1111") + POST.replace(b"body", b"2222") + POST.replace(b"body", b"3333"))
    for number in range(3):
        assert len(requests) == number + 1, "one at a time"
        requests[number].respond(requests[number].body)
        await asyncio.sleep(0)
    assert wire.bodies() == [b"1111", b"2222", b"3333"]


async def test_a_flood_of_early_requests_stops_the_reading_until_they_are_served() -> None:
    requests: list[Http1Request] = []
    wire = make_wire(requests.append)
    wire.feed(POST * (MAX_PIPELINED + 1))
    assert not wire.reading
    requests[0].respond(b"")
    assert wire.reading


def test_a_client_that_wants_to_close_is_closed() -> None:
    wire = make_wire()
    wire.feed(POST.replace(b"Host: x", b"Connection: close"))
    assert wire.closed
    assert b"Connection: close" in wire.written


def test_a_client_that_asks_may_send_its_body() -> None:
    wire = make_wire()
    wire.feed(POST.replace(b"Host: x", b"Expect: 100-continue")[:-4])
    assert wire.written == b"HTTP/1.1 100 Continue\r\n\r\n"
    wire.feed(b"body")
    assert wire.bodies()[-1] == b"/v3/kv/put body"


@pytest.mark.parametrize(
    ("sent", "status"),
    [
        (b"\x16\x03\x01 this is TLS", 400),
        (b"GET / HTTP/9.9\r\n\r\n", 400),
        (POST.replace(b"Content-Length: 4", b"Content-Length: -4"), 400),
        (POST.replace(b"Content-Length: 4", b"Content-Length: 4\r\nContent-Length: 5"), 400),
        (POST.replace(b"Content-Length: 4", b"Content-Length: 4\r\nTransfer-Encoding: chunked"), 400),
        (b"GET /" + b"x" * MAX_HEADER_BYTES + b" HTTP/1.1\r\n\r\n", 431),
        (b"GET / HTTP/1.1\r\n" + b"Many: " + b"x" * MAX_HEADER_BYTES + b"\r\n\r\n", 431),
        (POST.replace(b": 4", b": %d" % (MAX_BODY_BYTES + 1)) + b"x" * MAX_BODY_BYTES, 413),
        (b"GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nHost: x\r\n\r\n", 400),
    ],
)
def test_what_is_no_request_is_refused_and_hung_up_on(sent: bytes, status: int) -> None:
    wire = make_wire()
    wire.feed(sent)
    assert wire.closed
    assert wire.statuses()[-1] == status


def test_a_client_that_goes_leaves_nothing_behind() -> None:
    closed: list[Http1ServerConnection] = []
    requests: list[Http1Request] = []
    connection = Http1ServerConnection(requests.append, closed.append)
    wire = RecordedConnection(connection)
    wire.feed(POST)
    connection.connection_lost(None)
    requests[0].respond(b"late")
    assert wire.written == b""
    assert closed == [connection]


@pytest.mark.parametrize(
    ("sent", "seconds"), [(b"", HEAD_SECONDS), (POST + POST[:20], HEAD_SECONDS), (POST[:-1], STALL_SECONDS)]
)
def test_a_stalled_request_ends_with_408(sent, seconds):
    connection = Http1ServerConnection(echo, lambda _: None)
    wire = RecordedConnection(connection)
    wire.feed(sent)
    connection.count_elapsed_time(seconds)
    assert not wire.closed
    connection.count_elapsed_time(1)
    assert (wire.closed, wire.statuses()[-1]) == (True, 408)


def test_a_header_without_an_end_is_refused():
    wire = make_wire()
    wire.feed(b"GET / HTTP/1.1\r\nX: ")
    wire.feed(b"x" * MAX_HEADER_BYTES)
    assert not wire.closed
    wire.feed(b"x")
    assert wire.statuses() == [431]


def test_a_body_of_the_maximum_size_is_served_and_a_larger_body_is_refused():
    for size, status in ((MAX_BODY_BYTES, 200), (MAX_BODY_BYTES + 1, 413)):
        wire = make_wire(lambda request: request.respond(b""))
        wire.feed(b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % size + bytes(size))
        assert wire.statuses() == [status]


def test_connections_share_a_limit_of_buffered_bodies():
    budget = BodyBudget()
    budget.used_bytes = MAX_BUFFERED_BYTES - 4
    connections = [Http1ServerConnection(echo, lambda _: None, budget) for _ in range(2)]
    slow, other = map(RecordedConnection, connections)
    slow.feed(POST + POST[:-1])
    other.feed(POST)
    assert (slow.statuses(), other.statuses()) == ([200], [429])
    for connection in connections:
        connection.connection_lost(None)
    assert budget.used_bytes == MAX_BUFFERED_BYTES - 4


def test_connections_share_a_limit_of_unsent_bytes():
    budget, requests = BodyBudget(), []
    connections = [Http1ServerConnection(requests.append, lambda _: None, budget) for _ in range(3)]
    wires = [RecordedConnection(connection) for connection in connections]
    for wire, connection in zip(wires, connections, strict=True):
        wire.feed(POST)
        connection.begin_stream(requests[-1])
        connection.pause_writing()

    def write_chunk(position, unsent_bytes):
        wires[position].unsent_bytes = unsent_bytes
        connections[position].write_chunk(b"event")
        return [wire.closed for wire in wires]

    assert write_chunk(0, MAX_UNSENT_BYTES - 1) == write_chunk(1, 1) == [False, False, False]
    assert write_chunk(2, 1) == [True, False, False]
    connections[1].resume_writing()
    assert write_chunk(2, 2 * MAX_UNSENT_BYTES) == [True, False, False], "a single response may be larger"


async def test_a_client_that_does_not_read_gets_no_further_responses():
    connection = Http1ServerConnection(echo, lambda _: None)
    wire = RecordedConnection(connection)
    connection.pause_writing()
    wire.feed(POST * 2)
    assert wire.statuses() == []
    connection.resume_writing()
    await asyncio.sleep(1)
    assert wire.statuses() == [200, 200]
