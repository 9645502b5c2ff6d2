"""A node that leaves keeps its socket open until the peer has read the goodbye."""

import asyncio
from pathlib import Path

import pytest

from actors import Actor, Down, System
from actors.remoting.connection import LINGER_SECONDS
from actors.remoting.wire import PING_FRAME
from actors.testing import MemoryNetwork
from tests.actors.remoting.certificates import Authority
from tests.actors.remoting.nodes import ADDRESS, SECRET, Echo, Note, Server, two_nodes
from tests.actors.remoting.processes import block_until_deleted
from tests.support.polling import wait_until


@pytest.mark.real_loop
@pytest.mark.parametrize("leaver", ["dialer", "listener"])
@pytest.mark.parametrize("transport", ["unix", "tcp", "tls"])
async def test_a_peer_that_writes_before_it_reads_gets_the_last_message_and_the_goodbye(
    transport, leaver, tmp_path, monkeypatch
):
    """SEMANTICS 15.24"""
    for module in ("dialer", "remoting"):  # The result must not depend on the speed of the machine.
        monkeypatch.setattr(f"actors.remoting.{module}.LINGER_SECONDS", 60.0)
    address = f"unix://{tmp_path}/socket" if transport == "unix" else "tcp://127.0.0.1:0"
    authority = Authority(tmp_path)
    security = {name: authority.node(name) if transport == "tls" else SECRET for name in "ab"}
    received = asyncio.Queue()

    class Recorder(Actor):
        async def receive(self, message: Note) -> None:
            received.put_nowait(message)

    async with System("a") as a, System("b") as b:
        await b.spawn(Recorder, name="recorder")
        dialling, listening = (a, b) if leaver == "dialer" else (b, a)
        bound_address = await listening.listen(address, security[listening.name])
        dialer = await dialling.connect(bound_address, security[dialling.name])
        await a.remoting.wait_for_peer("b", 10.0)
        connection = (await b.remoting.wait_for_peer("a", 10.0)).connection
        connection._transport.pause_reading()  # as if the peer's event loop were busy
        await a.ref("recorder", "b").tell(Note(1))
        leaving = asyncio.create_task(dialer.close() if leaver == "dialer" else a.stop())
        await wait_until(lambda: not a.remoting.peers)
        for _ in range(10):
            connection.write(PING_FRAME)
            await asyncio.sleep(0)
        assert not connection.ended.done(), connection.ended.result()
        connection._transport.resume_reading()
        assert (await connection.ended).code == "stopped"
        assert await received.get() == Note(1)
        await leaving
        assert not a.remoting.refusals + b.remoting.refusals


async def test_nodes_that_leave_at_the_same_time_do_not_wait_for_each_other():
    """SEMANTICS 15.24"""
    network, loop = MemoryNetwork(), asyncio.get_running_loop()
    async with two_nodes(network) as (a, b):
        await b.remoting.wait_for_peer("a", 1.0)
        started_at = loop.time()
        await asyncio.gather(a.remoting.stop(), b.remoting.stop())
        assert loop.time() - started_at < LINGER_SECONDS / 2
        assert network.connections() == 0


async def test_an_unreachable_peer_delays_a_stop_by_one_second():
    """SEMANTICS 15.24"""
    network, loop = MemoryNetwork(), asyncio.get_running_loop()
    async with two_nodes(network) as (a, _):
        network.partition("a", "b")
        started_at = loop.time()
        await a.stop()
        assert loop.time() - started_at == pytest.approx(1.0, abs=0.1)
        assert a.remoting.statistics().connections == 0


async def test_closed_connections_of_a_partitioned_network_leave_no_timers():
    network = MemoryNetwork()
    async with two_nodes(network):
        network.partition("a", "b")
        await asyncio.sleep(7.0)  # The heartbeats are now resent at long intervals.
    assert asyncio.get_running_loop().timer_names() == []


async def test_a_node_that_has_said_goodbye_takes_no_more_messages():
    """SEMANTICS 15.24"""
    async with two_nodes(connection=False) as (a, b):
        server = Server()
        await a.spawn(lambda: server, name="server")
        dialer = await a.connect(ADDRESS, SECRET)
        await b.remoting.wait_for_peer("a", 1.0)
        await b.ref("server", "a").tell(Note(1))
        await dialer.close()
        await asyncio.sleep(LINGER_SECONDS)
        assert server.notes == []
        assert not b.remoting.refusals


class Blocker(Actor):
    async def receive(self, message: Echo) -> str:
        block_until_deleted(Path(message.text))
        return message.text


async def spawn_blocker(system):
    await system.spawn(Blocker, name="blocker")


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_busy_worker_that_replies_after_the_goodbye_logs_no_lost_connection(tmp_path, warnings):
    """SEMANTICS 15.24"""
    gate = tmp_path / "gate"
    async with System("main") as system:
        node = await system.spawn_node("worker", setup=spawn_blocker)
        asking = asyncio.create_task(system.ref("blocker", "worker").ask(Echo(str(gate)), None))
        await wait_until(gate.exists)
        stopping = asyncio.create_task(system.stop_actor(node))
        with pytest.raises(Down, match="is not needed any more"):
            await asking
        gate.unlink()
        await stopping
    assert warnings == []
