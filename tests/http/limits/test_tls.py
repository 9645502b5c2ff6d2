import asyncio
import datetime
import random
import socket
import ssl
import tracemalloc
from contextlib import asynccontextmanager

import pytest

from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.limits.listener import Listener, bind_sockets, make_stream_factory
from orchestrator.http.limits.tls import CLOSE_SECONDS
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.http.limits.clients import ManualTime, run_until, settle
from tests.pki.serving import build_server_tls_context

DATA = random.Random(0).randbytes(2_000_000)


@pytest.fixture(params=[asyncio.new_event_loop, create_event_loop], ids=["asyncio", "daemon"])
def run(request):
    with asyncio.Runner(loop_factory=request.param) as runner:
        yield runner.run


@asynccontextmanager
async def connect(folder):
    """A blocking client, the reader and the writer of the server, and the server's connections."""
    now, accepted, table = datetime.datetime.now(datetime.UTC), [], ConnectionTable()
    authority = make_ca(now)
    tls = build_server_tls_context(make_serving_cert(authority, now, ["127.0.0.1"]), authority, folder)
    factory = make_stream_factory(lambda *streams: accepted.extend(streams))
    listener = Listener(await bind_sockets(host="127.0.0.1", port=0), factory, table, tls)
    context = ssl.create_default_context(cadata=authority.certificate.decode())
    with context.wrap_socket(socket.socket(), server_hostname="127.0.0.1", suppress_ragged_eofs=False) as client:
        await asyncio.to_thread(client.connect, ("127.0.0.1", listener.port))
        await run_until(lambda: accepted)
        accepted[1].get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 128 * 1024)
        yield client, *accepted, table
    accepted[1].transport.abort()
    await listener.close()
    await settle()


def read_to_end(client):
    return b"".join(iter(lambda: client.recv(1 << 20), b""))


def test_unsent_data_is_counted_and_arrives_although_the_client_writes_after_the_close(run, tmp_path):
    async def check():
        async with connect(tmp_path) as (client, _, writer, table):
            writer.write(DATA)
            assert writer.transport.get_write_buffer_size() > len(DATA) // 2
            writer.close()
            client.sendall(b"late")
            assert await asyncio.to_thread(read_to_end, client) == DATA
            client.unwrap()
            await run_until(lambda: not table)

    run(check())


def test_all_input_arrives_before_the_end(run, tmp_path):
    async def check():
        async with connect(tmp_path) as (client, reader, _, table):
            sending = asyncio.to_thread(lambda: (client.sendall(DATA), client.unwrap()))
            assert (await asyncio.gather(reader.read(), sending))[0] == DATA
            await run_until(lambda: not table)

    run(check())


def test_a_damaged_record_ends_the_connection(run, tmp_path):
    async def check():
        async with connect(tmp_path) as (client, reader, _, table):
            socket.socket.send(client, b"\x17\x03\x03\x00\x20" + bytes(32))
            with pytest.raises(ssl.SSLError):
                await reader.read()
            await run_until(lambda: not table)

    run(check())


def test_an_idle_connection_has_no_large_buffer(run, tmp_path):
    async def find_largest_block():
        async with connect(tmp_path):  # The first connection imports modules.
            tracemalloc.start()
            try:
                async with connect(tmp_path):
                    return max(trace.size for trace in tracemalloc.take_snapshot().traces)
            finally:
                tracemalloc.stop()

    assert run(find_largest_block()) < 64 * 1024


@pytest.mark.real_loop
async def test_a_client_that_never_confirms_the_end_is_disconnected(tmp_path):
    manual_time = ManualTime()
    async with connect(tmp_path) as (_, _, writer, table):
        writer.close()
        await manual_time.advance(CLOSE_SECONDS - 1)
        assert len(table) == 1
        await manual_time.advance(1)
        assert len(table) == 0
