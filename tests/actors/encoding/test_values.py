"""What happens to values that cannot be carried whole, or whose classes differ between writer and reader."""

import asyncio
import dataclasses
import sys
import threading
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

import msgspec
import pydantic
import pytest

from actors import Actor, Ask, Durable, Jobs, Refused, System, Tell, submit
from actors.codec import Codec
from actors.encoding.supplement import unwrap, wrap
from actors.testing import MemoryStore
from tests.actors.encoding.samples import BERLIN, GiftOrder, Order, Page

NINE = datetime(2027, 1, 10, 9, tzinfo=BERLIN)


@dataclasses.dataclass
class Shape:
    name: str


@dataclasses.dataclass
class Circle(Shape):
    radius: int


class Locked(pydantic.BaseModel):
    count: int = pydantic.Field(default=0, exclude=True)
    _lock: Any = pydantic.PrivateAttr(default_factory=threading.Lock)


class Mirror(Actor):
    async def receive(self, message: Any) -> Any:
        if isinstance(message, Raise):
            raise ERRORS[message.name]
        return message.value


class Raise(Ask[None]):
    name: str


def define_echo(name, annotation, **options):
    return type(Ask)(name, (Ask,), {"__annotations__": {"value": annotation}, "__module__": __name__}, **options)


def transfer(value, written_as, read_as=None):
    codec = Codec(None)
    return codec.get_typed_codec(read_as or written_as).decode_wrapped(
        codec.get_typed_codec(written_as).encode_wrapped(value)
    )


@pytest.mark.parametrize(
    ("name", "annotation", "value", "field", "options"),
    [
        ("AnyTuple", Any, (1, 2), "value", {}),
        ("AnyModel", dict[str, Any], {"a": Order()}, "value[]", {}),
        ("AnyZone", list[Any], [NINE], "value[]", {}),
        ("Private", Locked, Locked(), "value._lock", {}),
        ("NoRoom", datetime, NINE, "value", {"forbid_unknown_fields": True}),
    ],
)
async def test_the_sender_is_warned_once_about_the_field_that_changes(
    name, annotation, value, field, options, warnings
):
    """SEMANTICS 1.14"""
    message = define_echo(name, annotation, **options)(value)
    async with System() as system:
        mirror = await system.spawn(Mirror)
        for _ in range(3):
            await mirror.ask(message)
    assert [entry["field"] for entry in warnings if "reply" not in entry["field"]] == [f"{name}.{field}"]


async def test_ordinary_messages_are_encoded_by_msgspec_alone_after_the_first_ones():
    cls = define_echo("Ordinary", int)
    async with System() as system:
        mirror = await system.spawn(Mirror)
        for number in range(130):
            await mirror.ask(cls(number))
        assert system.codec.encoders[cls] is system.codec.reply_encoders[cls] is system.codec.encode_raw


async def test_a_lost_time_zone_in_untyped_state_is_reported(warnings):
    """SEMANTICS 22.11"""

    class Notes(Actor):
        notes: Durable[dict[str, Any]]

        async def receive(self, message: Raise) -> None:
            self.notes["due"] = NINE

    async with System(store=MemoryStore()) as system:
        await (await system.spawn(Notes, name="notes")).ask(Raise(""))
    assert [entry["field"].rpartition(">.")[2] for entry in warnings] == ["Notes.notes[]"]


def test_a_model_keeps_its_other_values_if_a_private_attribute_cannot_be_sent():
    model = transfer(Locked(count=3), Locked)
    assert model.count == 3
    assert model._lock.acquire(blocking=False)


def test_a_generic_model_without_parameters_fits_an_annotation_with_parameters():
    page = Page(items=[GiftOrder(discount=3)])
    assert transfer(page, Page[Order]) == page


def test_a_supplement_cannot_name_a_class_that_the_annotation_does_not_permit():
    """SEMANTICS 1.15"""
    codec = Codec(None)
    typed = codec.get_typed_codec(Order)
    plain, supplement = unwrap(typed.encode_wrapped(Order(price=Decimal(1), discount=5)))
    ((position, checksum, _),) = msgspec.msgpack.decode(supplement)
    for exact in (
        ["record", f"{__name__}:Shape", {}, {"name": "x"}],
        ["enum", "this:s", 1],
        ["json", "os:system", b"1"],
    ):
        forged = wrap(plain, msgspec.msgpack.encode([(position, checksum, exact)]))
        assert typed.decode_wrapped(forged) == Order(price=Decimal(1))
    assert "this" not in sys.modules


async def test_plain_data_in_place_of_a_model_is_still_validated():
    cls = define_echo("Unchecked", Order)
    async with System(store=MemoryStore()) as system:
        with pytest.raises(Refused, match="undecodable"):
            await (await system.spawn(Mirror)).ask(cls({"price": "much"}))
        with pytest.raises(Refused, match="undecodable"):
            await (await submit(await system.spawn(Jobs, Mirror, name="jobs"), cls({"price": "much"}))).result()


def test_a_changed_model_keeps_the_values_of_its_unchanged_fields():
    """SEMANTICS 22.6"""
    hidden = (int, pydantic.Field(exclude=True))
    older = pydantic.create_model("Item", count=(int, ...), hidden=hidden, gone=(str, ""))
    newer = pydantic.create_model("Item", count=(Decimal, ...), hidden=hidden, added=(list[int], [1]))
    (item,) = transfer([older(count=2, hidden=7)], list[older], list[newer])
    assert repr(item) == "Item(count=Decimal('2'), hidden=7, added=[1])"


def test_a_validator_that_converts_an_older_model_still_runs():
    """SEMANTICS 22.6"""

    class Price(pydantic.BaseModel):
        amount: int

    older = Price

    class Price(pydantic.BaseModel):
        amount: int
        unit: str = "cents"

        @pydantic.model_validator(mode="before")
        @classmethod
        def convert_to_cents(cls, data):
            return data if "unit" in data else {"amount": 100 * data["amount"]}

    assert transfer(older(amount=2), older, Price).amount == 200


def test_a_supplement_does_not_undo_a_change_of_the_plain_form():
    typed = Codec(None).get_typed_codec(list[datetime])
    _, supplement = typed.encode_parts([NINE])
    changed = datetime(2030, 1, 1, tzinfo=UTC)
    assert typed.decode_parts(msgspec.msgpack.encode([changed]), supplement) == [changed]


async def test_a_stored_model_is_not_validated_again():
    """SEMANTICS 22.15"""
    today, store = [NINE], MemoryStore()

    class Booking(pydantic.BaseModel):
        start: datetime

        @pydantic.field_validator("start")
        @classmethod
        def check_start(cls, start):
            assert start > today[0], "must be in the future"
            return start

    class Book(Ask[Booking]):
        booking: Booking

    class Calendar(Actor):
        bookings: Durable[list[Booking]]

        async def receive(self, message: Book) -> Booking:
            self.bookings.append(message.booking)
            return self.bookings[0]

    first = Booking(start=NINE + timedelta(days=1))
    for booking in (first, Booking(start=NINE + timedelta(days=9))):
        async with System(store=store) as system:
            assert await (await system.spawn(Calendar, name="calendar")).ask(Book(booking)) == first
        today[0] += timedelta(days=2)


async def test_a_timer_sends_its_message_as_it_was_when_the_timer_was_set():
    """SEMANTICS 1.1"""
    received = []

    class Numbers(Tell):
        numbers: list[int]

    class Sender(Actor):
        async def start(self):
            numbers = [1]
            self.context.send_after(1.0, Numbers(numbers))
            numbers.clear()

        async def receive(self, message: Numbers):
            received.append(message.numbers)

    async with System() as system:
        await system.spawn(Sender)
        await asyncio.sleep(2.0)
    assert received == [[1]]


class OutOfStock(Refused, LookupError):
    def __init__(self, order: Order, *, missing: int) -> None:
        super().__init__("out of stock", f"{missing} are missing", (1, 2))
        self.order, self.missing = order, missing


@dataclasses.dataclass
class Closed(Refused):
    until: datetime


class Odd(Refused):
    def __init__(self):
        super().__init__("odd")
        self.lock = threading.Lock()


ERRORS = {"stock": OutOfStock(GiftOrder(discount=1), missing=2), "closed": Closed(NINE), "odd": Odd()}


@pytest.mark.parametrize("name", ["stock", "closed"])
async def test_a_refusal_arrives_with_its_class_and_attributes(name):
    """SEMANTICS 5.2"""
    async with System() as system:
        with pytest.raises(type(ERRORS[name])) as raised:
            await (await system.spawn(Mirror)).ask(Raise(name))
    assert raised.value is not ERRORS[name]
    assert vars(raised.value).items() >= vars(ERRORS[name]).items()
    assert raised.value.args == ERRORS[name].args


async def test_an_attribute_of_a_refusal_that_cannot_be_sent_is_reported(warnings):
    """SEMANTICS 5.2"""
    async with System() as system:
        with pytest.raises(Odd):
            await (await system.spawn(Mirror)).ask(Raise("odd"))
    assert [entry["field"] for entry in warnings] == ["Odd.lock"]


async def test_a_refusal_of_an_unknown_class_arrives_as_its_nearest_known_base():
    """SEMANTICS 5.2"""
    unknown = type("Unknown", (OutOfStock,), {})
    ERRORS["unknown"] = unknown(Order(), missing=3)
    async with System(store=MemoryStore()) as system:
        job = await submit(await system.spawn(Jobs, Mirror, name="jobs"), Raise("unknown"))
        await asyncio.sleep(1.0)
        unknown.__qualname__ = "Renamed"
        with pytest.raises(OutOfStock, match="3 are missing") as raised:
            await job.result()
    assert (type(raised.value), raised.value.missing) == (OutOfStock, 3)
