"""Each of the library's own loops goes on after an exception that nobody has expected."""

import asyncio
import inspect
from contextlib import AsyncExitStack, suppress

import pytest
from prometheus_client import CollectorRegistry
from structlog.testing import capture_logs

from actors import Actor, ActorError, Ask, Durable, Jobs, Keyed, System, Tell, submit
from actors.durable.journal import Journal
from actors.durable.store import Change, Stored
from actors.durable.wakeups import MarkScanner, format_mark_key
from actors.errors import StoreFailed
from actors.metrics import Metrics
from actors.remoting.dialer import Dialer
from actors.sharding.addresses import NodeAddresses
from actors.sharding.claims import Claims
from actors.sharding.extension import Sharding
from actors.sharding.handover import Handover
from actors.testing import MemoryNetwork, SharedMemoryStore
from actors.testing.store import MemorySession
from tests.actors.remoting.nodes import SECRET, two_nodes

FAILURES = 3
CRASH = "a loop of the actor library crashed and goes on"


class Panic(BaseException):
    pass


class SetAlarm(Ask[None]):
    pass


class Ring(Tell):
    pass


class CountRings(Ask[int]):
    pass


class Counter(Actor):
    async def receive(self, message: CountRings):
        return 0


class Alarm(Actor):
    rings: Durable[int] = 0
    rung = None

    def __init__(self, key):
        pass

    async def receive(self, message: SetAlarm | Ring | CountRings):
        if isinstance(message, SetAlarm):
            return self.context.remind("ring", 30.0, Ring())
        if isinstance(message, Ring):
            self.rings += 1
            self.rung.set()
        return self.rings


@pytest.fixture(params=[AttributeError, Panic])
def plant(request, monkeypatch):
    """Makes the next calls of a method raise."""

    def plant(owner, name, times=FAILURES):
        original, remaining = getattr(owner, name), iter(range(times))

        def fail(*args, **options):
            if next(remaining, None) is not None:
                raise request.param("planted")
            return original(*args, **options)

        async def fail_when_awaited(*args, **options):
            return await fail(*args, **options)

        monkeypatch.setattr(owner, name, fail_when_awaited if inspect.iscoroutinefunction(original) else fail)

    monkeypatch.setattr(Alarm, "rung", asyncio.Event())
    return plant


async def start_system(stack, name, store, network):
    system = await stack.enter_async_context(System(name, store=store, network=network.host(name)))
    await system.listen(f"tcp://{name}:1", SECRET)
    return system, await system.spawn(Keyed(Alarm, idle_seconds=1.0), name="alarms")


async def repeat(call):
    async with asyncio.timeout(60.0):
        while True:
            with suppress(ActorError):
                return await call()
            await asyncio.sleep(1.0)


@pytest.mark.parametrize(
    ("loop", "owner", "method"),
    [
        ("lease", MemorySession, "renew"),
        ("lease", MemorySession, "open"),
        ("lease", Claims, "_renew_lease"),
        ("lease", Journal, "drain_lost_lease"),
        ("claims", Claims, "_claim_keys"),
        ("claims", Claims, "_release_pending_keys"),
        ("placement", Sharding, "choose_host"),
        ("addresses", NodeAddresses, "_claim_names"),
        ("loads", MemorySession, "load"),
        ("commits", MemorySession, "commit"),
        ("commits", Journal, "_commit_batch"),
        ("wake-ups", MemorySession, "scan"),
        ("wake-ups", MarkScanner, "_wake_ancestors"),
    ],
)
async def test_a_loop_of_the_store_goes_on_and_is_reported(plant, loop, owner, method):
    """SEMANTICS 20.8"""
    store, registry = SharedMemoryStore(), CollectorRegistry()
    async with AsyncExitStack() as stack:
        logs = stack.enter_context(capture_logs())
        system, alarms = await start_system(stack, "a", store, MemoryNetwork())
        registry.register(Metrics(system))
        plant(owner, method)
        store.end("a")
        await asyncio.sleep(store.lease_seconds)
        await repeat(lambda: alarms.of("ann").ask(SetAlarm()))
        await asyncio.wait_for(Alarm.rung.wait(), 45.0)
        assert await system.claims.addresses.find("a") is not None
        assert registry.get_sample_value("actors_loop_failures_total", {"system": "a", "loop": loop}) >= FAILURES
    assert [(entry["loop"], entry["failures"]) for entry in logs if entry["event"] == CRASH] == [(loop, 1), (loop, 2)]


@pytest.mark.parametrize(
    ("method", "call"),
    [
        ("load", lambda system: system.journal.load("a")),
        ("_list_stored_keys", lambda system: system.journal.list_below("a/")),
        ("claim", lambda system: system.claims.claim(system.root)),
        ("claim", lambda system: system.claims.addresses.find("b")),
    ],
)
async def test_whoever_waits_for_a_call_that_crashes_gets_the_cause(plant, method, call):
    async with System("a", store=SharedMemoryStore()) as system:
        plant(MemorySession, method, 1)
        with pytest.raises(StoreFailed, match="planted"):
            await asyncio.wait_for(call(system), 1.0)
        await asyncio.wait_for(call(system), 1.0)


async def test_a_renewal_that_keeps_crashing_stops_the_keys_before_the_lease_ends(plant):
    """SEMANTICS 24.2"""
    store = SharedMemoryStore()
    async with System("a", store=store) as system:
        alarms = await system.spawn(Keyed(Alarm), name="alarms")
        await alarms.of("ann").ask(CountRings())
        plant(MemorySession, "renew", 1000)
        await asyncio.sleep(0.8 * store.lease_seconds)
        assert list(system.claims.iter_held()) == []


async def test_a_callback_that_crashes_leaves_no_other_waiting_for_the_commit():
    async with System(store=SharedMemoryStore()) as system:
        system.journal.write(Change("a", b"1")).callbacks.append(lambda failure: 1 / 0)
        assert await asyncio.wait_for(system.journal.load("a"), 1.0) == Stored(b"1")
        assert system.statistics().loop_failures["commits"] == 1


async def test_an_unreadable_mark_keeps_no_other_key_asleep(monkeypatch):
    monkeypatch.setattr(Alarm, "rung", asyncio.Event())
    async with AsyncExitStack() as stack:
        system, alarms = await start_system(stack, "a", SharedMemoryStore(), MemoryNetwork())
        system.journal.write(Change(format_mark_key(0.0, "alarms/bob"), b"damaged"))
        await alarms.of("ann").ask(SetAlarm())
        await asyncio.wait_for(Alarm.rung.wait(), 45.0)


async def test_a_dialer_goes_on(plant):
    plant(Dialer, "_dial_or_back_off")
    async with two_nodes() as (a, _):
        assert list(a.remoting.peers) == ["b"]
        assert a.statistics().loop_failures == {"connections": FAILURES}


async def test_the_heartbeats_of_a_connection_go_on(plant):
    async with two_nodes() as (a, b):
        peer = a.remoting.peers["b"]
        plant(peer.connection.session.__class__, "tick")
        await asyncio.sleep(60.0)
        assert a.remoting.peers["b"] is peer
        assert sum(system.statistics().loop_failures.get("heartbeats", 0) for system in (a, b)) == FAILURES


async def test_the_loop_of_a_thread_goes_on(monkeypatch):
    delays, attempts = [], iter([lambda: 1 / 0, lambda: [][0], lambda: None])
    async with System() as system:
        monkeypatch.setattr("time.sleep", delays.append)
        system.loops.run_blocking("test", lambda: next(attempts)())
        assert system.statistics().loop_failures == {"test": 2}
        assert len(delays) == 2


async def test_a_handover_goes_on(plant):
    store, network = SharedMemoryStore(), MemoryNetwork()
    async with AsyncExitStack() as stack:
        (first, alarms), (_, others) = [await start_system(stack, name, store, network) for name in "ab"]
        assert [await keyed.of("ann").ask(CountRings()) for keyed in (alarms, others)] == [0, 0]
        plant(Handover, "_move_when_finished")
        await asyncio.wait_for(first.stop(), 0.9)  # before the key is idle
        assert first.statistics().loop_failures["handover"] == FAILURES


async def test_a_job_whose_attempt_crashes_in_the_library_is_tried_again(plant):
    async with System(store=SharedMemoryStore()) as system:
        plant(Jobs, "_run_on_worker", 1)
        job = await submit(await system.spawn(Jobs, Counter, name="jobs"), CountRings())
        assert await asyncio.wait_for(job.result(), 60.0) == 0
        assert system.statistics().loop_failures["jobs"] == 1


async def test_a_loop_that_keeps_failing_waits_longer_and_ends_when_it_is_cancelled():
    times = []

    async def fail():
        times.append(system.clock.monotonic())
        raise ValueError

    async with System() as system:
        task = system.loops.start("test", fail, "fail")
        await asyncio.sleep(4.0)
        task.cancel()
        await asyncio.wait([task])
    assert task.cancelled()
    assert [time - times[0] for time in times] == pytest.approx([0, 0.05, 0.15, 0.35, 0.75, 1.55, 2.55, 3.55])
