"""The blocking form of a system, used from threads and from other event loops."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    Down,
    Escalated,
    Intensity,
    Jobs,
    Keyed,
    Mailbox,
    Ref,
    StoreFailed,
    System,
    SystemClosed,
    submit,
)
from tests.actors.cast import Add, Counter, Crash, Total
from tests.actors.remoting.nodes import SECRET
from tests.support.polling import block_until

request = ContextVar("request", default="none")


class Call(Ask[Any]):
    pass


class Caller(Actor):
    """Replies with the result of a coroutine function."""

    def __init__(self, function):
        self.function = function

    async def receive(self, message: Call):
        return await self.function(self.context)


class AskTotal(Ask[int]):
    of: Ref[Total]


class Relay(Actor):
    async def receive(self, message: AskTotal):
        return await message.of.ask(Total(), None)


@pytest.fixture
def blocking():
    with System.start() as system:
        yield system


def test_refs_work_from_many_threads_and_event_loops(blocking):
    """SEMANTICS 26.2"""
    counter = blocking.spawn(Counter, mailbox=Mailbox(2))

    async def add_and_ask():
        await counter.ref.tell(Add(1))
        return await counter.ref.ask(Total(), None)

    def work(number):
        counter.tell(Add(1))
        return asyncio.run(add_and_ask()) if number % 2 else counter.ask(Total(), None)

    with ThreadPoolExecutor(8) as threads:
        assert min(threads.map(work, range(100))) >= 1
    assert counter.ask(Total(), None) == 150


def test_keys_jobs_and_refs_in_messages_work(blocking):
    counter = blocking.spawn(Keyed(lambda key: Counter()), name="counters").of("a")
    counter.tell(Add(3))
    assert counter == blocking.ref("counters/a")
    jobs = blocking.spawn(Jobs, Relay)
    job = blocking.call(submit(jobs.ref, AskTotal(counter)))
    assert blocking.call(job.result(None)) == asyncio.run(job.result(None)) == 3


def test_an_actor_of_another_system_and_a_remote_ref_reach_the_system(blocking, tmp_path):
    """SEMANTICS 26.2"""
    counter = blocking.spawn(Counter, name="counter", mailbox=Mailbox(1))
    address = blocking.listen(f"unix://{tmp_path}/socket", SECRET)

    async def add_and_ask(context):
        for _ in range(20):
            await counter.ref.tell(Add(1))
        return await counter.ref.ask(Total(), None)

    with System.start("other") as other:
        assert other.spawn(Caller, add_and_ask).ask(Call(), None) == 20
        other.call(other.system.connect(address, SECRET))
        assert asyncio.run(other.ref("counter", "local").ref.ask(Total(), None)) == 20


def test_the_context_variables_of_callers_stay_outside():
    """SEMANTICS 26.1"""

    async def read_variable(context=None):
        return request.get()

    token = request.set("first")
    with System.start() as system:
        assert system.spawn(Caller, read_variable).ask(Call(), None) == system.call(read_variable()) == "none"
    request.reset(token)


def test_a_blocking_call_in_an_actor_is_refused_with_the_remedy(blocking):
    """SEMANTICS 26.2"""
    counter = blocking.spawn(Counter)

    async def block(context):
        return counter.ask(Total())

    with pytest.raises(Down, match=r"await counter\.ref\.ask"):
        blocking.spawn(Caller, block).ask(Call(), None)


def test_a_cancelled_caller_cancels_its_ask(blocking):
    """SEMANTICS 26.2"""
    began, ended = threading.Event(), threading.Event()

    async def wait(context):
        try:
            async with context.while_asked():
                began.set()
                await asyncio.Event().wait()
        finally:
            ended.set()

    async def ask_and_cancel():
        asking = asyncio.create_task(blocking.spawn(Caller, wait).ref.ask(Call(), None))
        await asyncio.to_thread(began.wait)
        asking.cancel()
        with pytest.raises(asyncio.CancelledError):
            await asking

    asyncio.run(ask_and_cancel())
    block_until(ended.is_set, interval_seconds=0.01)


def test_a_stop_releases_waiting_callers_and_refuses_later_calls(blocking):
    """SEMANTICS 26.3"""
    counter, began = blocking.spawn(Counter), threading.Event()

    async def wait():
        began.set()
        await asyncio.Event().wait()

    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(blocking.call, wait())
        began.wait()
        blocking.stop()
        assert isinstance(waiting.exception(), SystemClosed)
    for call in (lambda: counter.tell(Add(1)), lambda: asyncio.run(counter.ref.ask(Total()))):
        with pytest.raises(SystemClosed, match="it was stopped"):
            call()


def test_a_failed_start_and_an_escalation_reach_the_caller(tmp_path):
    with pytest.raises(StoreFailed):
        System.start(store=tmp_path / "missing" / "state.db")
    system = System.start(intensity=Intensity(restarts=0))
    system.spawn(Counter).tell(Crash("as told"))
    block_until(lambda: not system.system.running, interval_seconds=0.01)
    with pytest.raises(Escalated):
        system.stop()
