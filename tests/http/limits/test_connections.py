import asyncio
import datetime
import socket
import ssl
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import uvloop

from orchestrator.http.limits.connections import (
    EVICTION_SECONDS,
    MAX_CALLER_CONNECTIONS,
    MAX_CONNECTIONS,
    MAX_UNIDENTIFIED_CONNECTIONS,
    ConnectionTable,
)
from orchestrator.http.limits.listener import RETRY_SECONDS, Listener, bind_sockets
from orchestrator.http.limits.timeouts import HEAD_SECONDS
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.http.limits.clients import ManualTime, RawClients, require_descriptors, run_until, settle
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop


def add_connection(table, stack):
    """Add a connection to the table, and return a transport for it."""
    connection = stack.enter_context(table.add(socket.socket(), "10.0.0.1"))
    return SimpleNamespace(get_extra_info={"socket": connection}.get, close=connection.close)


def make_tls(folder):
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    return build_server_tls_context(make_serving_cert(authority, now, ["127.0.0.1"]), authority, folder)


async def test_a_caller_has_a_limited_number_of_connections():
    require_descriptors(MAX_CALLER_CONNECTIONS)
    table = ConnectionTable()
    with ExitStack() as stack:
        first = add_connection(table, stack)
        assert table.identify(first, "ann")
        assert all(table.identify(add_connection(table, stack), "ann") for _ in range(MAX_CALLER_CONNECTIONS - 1))
        extra = add_connection(table, stack)
        assert not table.identify(extra, "ann")
        assert table.identify(first, "ann")
        assert table.identify(add_connection(table, stack), "bob")
        first.close()
        assert table.identify(extra, "ann")
    assert len(table) == 0


async def test_a_full_server_admits_only_exempt_callers():
    total = MAX_CONNECTIONS // 100
    table = ConnectionTable(max_total=total)
    with ExitStack() as stack:
        assert all(table.identify(add_connection(table, stack), f"user-{number}") for number in range(total))
        extra = add_connection(table, stack)
        assert not table.identify(extra, "ann")
        assert table.identify(extra, "admin", exempt=True)


async def test_silent_connections_of_the_busiest_address_give_way_to_a_new_client():
    require_descriptors(2 * MAX_UNIDENTIFIED_CONNECTIONS)
    time, table = ManualTime(), ConnectionTable()
    listener = Listener(await bind_sockets(host="127.0.0.1", port=0), asyncio.Protocol, table)
    with RawClients(listener.port) as clients:
        bystander = clients.connect("127.0.0.2")
        for _ in range(MAX_UNIDENTIFIED_CONNECTIONS - 1):
            clients.connect()
            await asyncio.sleep(0)
        await run_until(lambda: len(table) == MAX_UNIDENTIFIED_CONNECTIONS)
        newcomer = clients.connect()
        await time.advance(EVICTION_SECONDS - 1)
        assert not any(client.is_closed for client in clients)
        await time.advance(1 + RETRY_SECONDS)
        assert [client for client in clients if client.is_closed] == [clients[1]]
        assert not bystander.is_closed
        assert not newcomer.is_closed
        assert len(table) == MAX_UNIDENTIFIED_CONNECTIONS
    await run_until(lambda: len(table) == 0)
    await listener.close()


async def test_an_unfinished_tls_handshake_is_closed(tmp_path):
    time, table = ManualTime(), ConnectionTable()
    listener = Listener(await bind_sockets(host="127.0.0.1", port=0), asyncio.Protocol, table, make_tls(tmp_path))
    with RawClients(listener.port) as clients:
        client = await clients.connect().send(b"\x16\x03\x01")
        await time.advance(HEAD_SECONDS - 1)
        assert not client.is_closed
        await time.advance(2)
        assert client.is_closed
        assert len(table) == 0
    await listener.close()


@pytest.mark.parametrize("make_loop", [asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
def test_every_end_of_a_connection_is_counted(make_loop, tmp_path):
    async def open_and_close_connections():
        table = ConnectionTable()
        listener = Listener(await bind_sockets(host="127.0.0.1", port=0), asyncio.Protocol, table, make_tls(tmp_path))
        client_tls = ssl.create_default_context()
        client_tls.check_hostname, client_tls.verify_mode = False, ssl.CERT_NONE
        _, writer = await asyncio.open_connection("127.0.0.1", listener.port, ssl=client_tls)
        with RawClients(listener.port) as clients:
            not_tls, leaving, _ = clients.connect(), clients.connect(), clients.connect()
            await run_until(lambda: len(table) == 4)
            await not_tls.send(b"GET / HTTP/1.1\r\n\r\n")
            leaving.close()
            writer.close()
            await run_until(lambda: len(table) == 1)
            await listener.close()
            await settle()
            assert len(table) == 0

    with asyncio.Runner(loop_factory=make_loop) as runner:
        runner.run(open_and_close_connections())
