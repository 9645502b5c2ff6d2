"""Wrong uses of the API: mypy must report exactly the marked lines, each with the given error codes.

This file is never run.
"""

from actors import Actor, Ask, Context, Keyed, Ref, System, child, submit
from tests.actors.typed.accepted import Add, Counter, Meter, Names, Other, Sums, Total, Words


async def another_message(counter: Sums) -> None:
    await counter.tell(Other())  # refused: arg-type
    counter.tell_nowait(Other())  # refused: arg-type
    await counter.ask(Names("a"))  # refused: arg-type
    await submit(counter, Names("a"))  # refused: misc


async def the_wrong_way_to_send(counter: Sums) -> None:
    await counter.tell(Total())  # refused: arg-type
    await counter.ask(Add(1))  # refused: arg-type
    await counter.tell(1)  # refused: arg-type
    await counter.tell("add")  # refused: arg-type


async def the_wrong_reply(counter: Sums) -> str:
    names: list[str] = await counter.ask(Total())  # refused: arg-type
    assert names
    return await counter.ask(Total())  # refused: arg-type


async def a_ref_that_takes_less(adder: Ref[Add]) -> None:
    counter: Sums = adder  # refused: assignment
    assert counter


async def a_message_of_the_wrong_shape(counter: Sums) -> None:
    await counter.tell(Add("one"))  # refused: arg-type
    await counter.tell(Add())  # refused: call-arg
    await counter.tell(Add(1), urgent="yes")  # refused: arg-type


async def no_such_thing(counter: Sums, context: Context) -> None:
    await counter.send(Add(1))  # refused: attr-defined
    await counter.ask(Total(), "soon")  # refused: arg-type
    context.send_after("soon", Add(1))  # refused: arg-type
    context.send_after(1.0, Total())  # refused: arg-type
    child(Counter, restart="always")  # refused: call-overload call-arg
    System(seed="x")  # refused: arg-type


async def the_ref_of_spawn(system: System, context: Context) -> None:
    await (await system.spawn(Meter, "hall")).tell(Other())  # refused: arg-type
    await (await context.spawn(Meter, "hall")).ask(Names("a"))  # refused: arg-type
    await (await system.spawn(child(Meter, "hall"))).tell(Other())  # refused: arg-type
    await (await system.spawn(Keyed(Meter))).of("hall").tell(Other())  # refused: arg-type
    await (await system.spawn(Meter, "hall", node="worker")).tell(Other())  # refused: arg-type


async def the_arguments_of_spawn(system: System, context: Context) -> None:
    await system.spawn(Meter, 1)  # refused: arg-type
    await system.spawn(Meter, "hall", 2, 3)  # refused: arg-type call-arg
    await context.spawn(Counter, "hall")  # refused: arg-type
    await system.spawn(Meter, "hall", restart="always")  # refused: call-arg
    child(Meter, "hall", "twice")  # refused: arg-type call-arg
    Keyed(Counter)  # refused: arg-type


async def never_awaited(counter: Sums) -> None:
    counter.tell(Add(1))  # refused: unused-coroutine


class AskForNothing(Ask):  # refused: type-arg
    pass


class WrongLater(Actor):
    async def receive(self, message: Total) -> int:
        return self.context.later(self.context.ref.ask(Names("a")))  # refused: return-value


async def the_wrong_use_of_a_stream(writer: Ref[Words | Total], counter: Sums) -> int:
    await writer.ask(Words())  # refused: arg-type
    await writer.ask(Total(), id=17)  # refused: arg-type
    writer.stream(Total())  # refused: arg-type
    counter.stream(Words())  # refused: arg-type
    async with writer.stream(Words()) as words:
        async for word in words:
            return word  # refused: return-value
    return 0


def the_blocking_form() -> None:
    System.start().spawn(Meter, 1)  # refused: arg-type
    meter = System.start().spawn(Meter, "hall")
    meter.ask(Names("a"))  # refused: arg-type
    meter.tell(Total())  # refused: arg-type
