"""Correct uses of the API, which type checkers must accept."""

from typing import Any, assert_type

from actors import (
    Actor,
    ActorError,
    Ask,
    BlockingRef,
    Context,
    Durable,
    Job,
    Jobs,
    Keyed,
    PoolSize,
    Ref,
    Streamed,
    Supervisor,
    System,
    Tell,
    Topic,
    ask_many,
    child,
    submit,
    temporary,
)


class Add(Tell):
    amount: int
    note: str = ""


class Total(Ask[int]):
    pass


class Names(Ask[list[str]]):
    prefix: str


class Other(Tell):
    pass


Sums = Ref[Add | Total]
"""The messages of a counter."""


class Counter(Actor):
    total = 0

    async def receive(self, message: Add | Total | Names) -> Any:
        match message:
            case Add(amount):
                self.total += amount
                return None
            case Total():
                return self.total
            case Names(prefix):
                return [prefix]


async def main() -> None:
    async with System() as system:
        counter: Sums = await system.spawn(Counter)
        await counter.tell(Add(1))
        assert_type(counter.tell_nowait(Add(2, note="again"), urgent=True), bool)
        assert_type(await counter.ask(Total(), timeout=1.0), int)
        adder: Ref[Add] = counter  # Refs are contravariant: one that accepts more messages fits.
        await adder.tell(Add(3))
        anything: Ref[Any] = counter
        await anything.tell(Other())
        assert_type(await anything.ask(Names("a")), list[str])
        assert_type(await ask_many([counter, anything], Total()), list[int | ActorError])


class Meter(Actor):
    def __init__(self, room: str, factor: int = 1) -> None:
        self.room, self.factor = room, factor

    async def receive(self, message: Add | Total) -> int:
        assert_type(await self.context.spawn(Meter, "cellar", restart=temporary), Sums)
        return self.factor


async def spawned(system: System) -> None:
    assert_type(await system.spawn(Meter, "hall"), Sums)
    assert_type(await system.spawn(Meter, "hall", 2, name="meter", parent=system.ref("house")), Sums)
    assert_type(await system.spawn(lambda: Meter("hall", factor=2)), Sums)
    assert_type(await system.spawn(child(Meter, "hall"), name="meter"), Sums)
    assert_type(await system.spawn(Meter, node="worker"), Sums)  # The node's setup may supply arguments.
    assert_type((await system.spawn(Keyed(Meter))).of("hall"), Sums)
    assert_type(await system.spawn(Keyed(Topic)), Ref[Any])
    assert_type((await system.spawn(Keyed(child(Meter, 2)))).of("hall"), Sums)
    assert_type(await system.spawn(Supervisor(children=[child(Meter, "hall"), child(Counter)])), Ref[Any])
    assert_type(await system.spawn(Jobs, child(Meter, "hall"), PoolSize()), Ref[Any])


class Account(Actor):
    total: Durable[int] = 0
    names: Durable[list[str]]

    async def receive(self, message: Total) -> int:
        assert_type(self.names, list[str])
        return self.total


async def work(jobs: Ref[Any]) -> None:
    job = await submit(jobs, Total(), id="one")
    assert_type(job, Job[int])
    assert_type(await job.result(), int)


class Relay(Actor):
    context: Context

    async def receive(self, message: Total) -> Any:
        to: Ref[Total] = self.context.system.ref("counter")
        self.context.send_after(1.0, Add(1))
        return self.context.forward(to)


class Patient(Actor):
    async def receive(self, message: Total) -> int:
        return self.context.later(self.context.system.ref("counter").ask(message, timeout=None))


async def spawned_with_keywords(system: System) -> None:
    assert_type(await system.spawn(Meter, "hall", factor=2), Sums)
    assert_type(await system.spawn(child(Meter, room="hall"), name="meter"), Sums)
    assert_type(await system.spawn(Meter, kwargs={"room": "hall"}, name="meter"), Sums)
    assert_type(await system.spawn(Keyed(Meter), node=["one", "two"]), Sums)


async def work_with_a_typed_ref(jobs: Sums) -> None:
    assert_type(await submit(jobs, Total()), Job[int])


class Words(Streamed[str]):
    pass


async def read_a_stream(writer: Ref[Words | Total], blocking: BlockingRef[Words | Total]) -> None:
    async with writer.stream(Words()) as words:
        async for word in words:
            assert_type(word, str)
    with blocking.stream(Words(), timeout=None) as lines:
        assert_type(next(lines), str)
    assert_type(await writer.ask(Total(), id="a"), int)
    assert_type(blocking.ask(Total(), id="a"), int)


async def use_the_blocking_form() -> None:
    system = System.start()
    meter = system.spawn(Meter, "hall", name="meter")
    assert_type(meter.ref, Sums)
    assert_type(meter.ask(Total()), int)
    assert_type(await meter.ref.ask(Total()), int)
    assert_type(system.spawn(Keyed(Meter)).of("hall").ask(Total()), int)
    assert_type(system.call(submit(meter.ref, Total())), Job[int])
