"""A subclass of a dataclass or struct is refused where it would arrive as its base class."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated, Any, NewType

import pytest

from actors import Actor, Ask, Down, System, Tell, Unpackable
from actors.encoding.annotations import resolve
from actors.encoding.doubts import build_test


@dataclass(frozen=True)
class Payment:
    amount: int


@dataclass(frozen=True)
class Refund(Payment):
    reason: str = ""


class Book(Tell):
    note: Any = None
    payments: Sequence[Payment] = ()
    unique: frozenset[Payment] = frozenset()
    either: Payment | Refund | None = None


class Find(Ask[Payment]):
    is_refund: bool


class Ledger(Actor):
    async def receive(self, message):
        return Refund(1) if getattr(message, "is_refund", False) else Payment(1)


@pytest.mark.parametrize(
    "message",
    [
        Book(payments=[Refund(1)]),
        Book(payments=[*[Payment(1)] * 10_000, Refund(1)]),
        Book(note=("a tuple changes first",), payments=[Refund(1)]),
        Book(unique=frozenset([Payment(1), Refund(2)])),
    ],
    ids=["small", "large", "after another change", "set"],
)
async def test_every_message_with_a_lost_subclass_is_refused(message):
    """SEMANTICS 1.14"""
    async with System() as system:
        ledger = await system.spawn(Ledger)
        for _ in range(200):
            await ledger.tell(Book(payments=[Payment(1)], either=Refund(1)))
        for _ in range(2):
            with pytest.raises(Unpackable, match="Refund would be read back as Payment: name the subclass"):
                await ledger.tell(message)


@pytest.mark.parametrize(
    ("annotation", "is_checked"),
    [
        (list[Payment | Refund], False),
        (dict[str, Annotated[Payment | Refund | None, "either"]], False),
        (Refund, False),
        (Payment | None, True),
        (tuple[Payment | Refund, Payment], True),
        (list[Payment] | Refund, True),
        (list[NewType("Paid", Payment)], True),
        (Book, True),
    ],
)
def test_all_values_are_checked_only_if_a_class_is_named_without_its_subclasses(annotation, is_checked):
    assert (build_test(resolve(annotation).hint, is_message=False) is not None) is is_checked


async def test_a_subclass_that_is_defined_after_the_first_messages_is_refused():
    """SEMANTICS 1.14"""
    kinds = []

    @dataclass
    class Shape:
        def __init_subclass__(cls, kind):
            kinds.append(kind)

    class Draw(Tell):
        shapes: list[Shape]

    async with System() as system:
        ledger = await system.spawn(Ledger)
        await ledger.tell(Draw([Shape()]))
        assert system.codec.encoders[Draw] is system.codec.encode_raw
        circle = type("Circle", (Shape,), {}, kind="round")
        with pytest.raises(Unpackable, match=r"Circle would be read back as .*Shape"):
            await ledger.tell(Draw([circle()]))
    assert kinds == ["round"]


async def test_a_reply_with_a_lost_subclass_is_refused():
    async with System() as system:
        ledger = await system.spawn(Ledger)
        for _ in range(200):
            await ledger.ask(Find(False))
        with pytest.raises(Down, match="Refund would be read back as Payment"):
            await ledger.ask(Find(True))
