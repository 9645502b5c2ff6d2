"""Messages for which their receiver has no case, and those that nobody could decode."""

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from actors import Actor, Ask, Refused, Supervisor, System, Tell, Trace, Unpackable, child
from actors._core import current
from actors.testing import Probe

if TYPE_CHECKING:
    from decimal import Decimal


class Balance(Ask[int]):
    pass


class Close(Ask[None]):
    pass


class Note(Tell):
    text: str = ""


class Account(Actor):
    async def receive(self, message: Balance) -> int:
        return 1


class Savings(Account):
    async def receive(self, message: Note) -> Any:  # type: ignore[override]
        return None if isinstance(message, Note) else await super().receive(message)


class Loose(Actor):
    async def receive(self, message: Any) -> Any:
        match message:
            case Balance():
                return "much"
            case Note("please"):
                return await super().receive(message)


async def test_a_tell_without_a_case_is_a_dead_letter() -> None:
    """SEMANTICS 1.9"""
    async with System() as system:
        account, savings = await system.spawn(Account), await system.spawn(Savings)
        await account.tell(Note())
        await savings.tell(Note())
        assert await savings.ask(Balance()) == 1, "the cases of a base class count"
        await system.idle()
        assert system.statistics().dead_letters == {"unhandled": 1}
        await (await system.spawn(Loose)).tell(Note("please"))
        await system.idle()
        assert system.statistics().dead_letters == {"unhandled": 2}


async def test_a_tell_with_a_trace_and_without_a_case_is_a_dead_letter_too() -> None:
    """SEMANTICS 1.9"""
    async with System() as system:
        account = await system.spawn(Loose)
        token = current.cause.set(Trace("request-1"))
        await account.tell(Note("please"))
        current.cause.reset(token)
        await system.idle()
        assert system.statistics().dead_letters == {"unhandled": 1}


async def test_an_ask_without_a_case_is_refused_with_both_names() -> None:
    """SEMANTICS 1.9"""
    async with System() as system:
        with pytest.raises(Refused, match=r"unhandled: account-1 has no case for .*Close") as refused:
            await (await system.spawn(Account)).ask(Close())
        assert refused.value.code == "unhandled"


async def test_a_supervisor_is_not_harmed_by_a_message() -> None:
    """SEMANTICS 1.9"""
    async with System() as system:
        top = await system.spawn(Supervisor(children=[child(Account)]), name="top")
        await top.tell(Note())
        with pytest.raises(Refused, match="unhandled"):
            await top.ask(Balance())
        assert system.statistics().crashes == 0


async def test_a_reply_of_another_type_is_a_refusal_that_names_actor_and_message() -> None:
    """SEMANTICS 8.10"""

    class Silent(Actor):
        async def receive(self, message: Any) -> None:
            pass

    async with System() as system:
        with pytest.raises(Refused, match="unhandled: silent-1 gave no reply to Balance"):
            await (await system.spawn(Silent)).ask(Balance())
        with pytest.raises(Refused, match=r"undecodable: loose-1 answered Balance with something else: .*`str`"):
            await (await system.spawn(Loose)).ask(Balance())


async def test_a_handler_that_was_replaced_takes_other_messages() -> None:
    """SEMANTICS 4.5"""

    class Changing(Actor):
        async def receive(self, message: Note) -> None:
            self.context.become(self.other)

        async def other(self, message: Balance) -> int:
            return 2

    async with System() as system:
        ref = await system.spawn(Changing)
        with pytest.raises(Refused):
            await ref.ask(Balance())
        await ref.tell(Note())
        assert await ref.ask(Balance()) == 2


async def test_a_receive_that_is_not_async_crashes_its_actor_each_time() -> None:
    class Plain(Actor):
        def receive(self, message: Any) -> None:  # type: ignore[override]
            pass

    async with System() as system:
        ref = await system.spawn(Plain)
        for count in (1, 2):
            await ref.tell(Note())
            await asyncio.sleep(10.0)
            assert system.statistics().crashes == count


class Draw(Tell):
    colour: str
    shape: list[float] | tuple[int, int]


class Pay(Tell):
    amount: Decimal


class Pick(Ask[list[float] | tuple[int, int]]):
    pass


@pytest.mark.parametrize(
    ("message", "field"), [(Draw("red", [1.0]), "shape"), (Pay(1), "amount"), (Pick(), "")], ids=lambda _: ""
)
async def test_a_type_that_nobody_can_decode_is_an_error_of_the_sender(message: Any, field: str) -> None:
    """SEMANTICS 1.2"""
    async with System() as system:
        probe = await Probe.spawn(system)
        with pytest.raises(Unpackable, match="no receiver can decode it") as error:
            await (probe.ref.ask(message) if isinstance(message, Ask) else probe.ref.tell(message))
        assert (error.value.message, error.value.field) == (type(message).__name__, field)
        with pytest.raises(Unpackable):
            probe.ref.tell_nowait(message)


async def test_a_frame_of_a_type_that_cannot_be_decoded_here_does_not_harm_its_receiver() -> None:
    """SEMANTICS 1.7"""
    import msgpack

    async with System() as system:
        ref = await system.spawn(Loose)
        ref._deliver_frame((msgpack.packb((f"{__name__}.Draw", None)), msgpack.packb(None), b"\x80"))
        await system.idle()
        assert system.statistics().dead_letters == {"undecodable": 1}
        assert system.statistics().crashes == 0
