"""What happens to values that cannot be carried whole, or whose classes differ between writer and reader."""

import asyncio
import dataclasses
import enum
import sys
import threading
from collections import Counter
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import partial
from http import HTTPStatus
from typing import Annotated, Any
from uuid import UUID

import msgspec
import pydantic
import pytest

from actors import Actor, Ask, Down, Durable, Jobs, Refused, System, Tell, Unpackable, submit
from actors.codec import Codec
from actors.encoding.supplement import unwrap, wrap
from actors.testing import MemoryStore
from tests.actors.encoding.samples import BERLIN, Box, GiftOrder, Order, Page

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


@dataclasses.dataclass
class Doubled:
    cents: int

    def __post_init__(self):
        self.cents *= 2


class Size(enum.StrEnum):
    SMALL = "small"


CHANGED = [Decimal(15), UUID(int=1), date(2027, 1, 1), NINE, NINE.replace(tzinfo=None), {1}, frozenset(), Size.SMALL]
CHANGED += [Shape("a"), Order(), Counter("a"), bytearray(b"a"), timedelta(1), {Size.SMALL: 1}, [({"a": {2}},)]]


@pytest.mark.parametrize(
    ("annotation", "value", "options"),
    [
        *((dict[str, Any], {"a": [1, value]}, {}) for value in CHANGED),
        *((hint, [Decimal(1)], {}) for hint in (Any, object, list, pydantic.JsonValue, list[object] | None)),
        (Box, Box(Decimal(1)), {}),
        (list[pydantic.JsonValue], [Size.SMALL], {}),
        (pydantic.JsonValue, Counter("a"), {}),
        (Locked, Locked(), {}),
        (Doubled, Doubled(1), {}),
        (datetime, NINE, {"forbid_unknown_fields": True}),
    ],
)
async def test_a_value_that_would_arrive_changed_is_refused_with_its_field(annotation, value, options):
    """SEMANTICS 1.14"""
    cls = define_echo("Changing", annotation, **options)
    async with System() as system:
        mirror = await system.spawn(Mirror)
        for send in (mirror.ask, partial(submit, await system.spawn(Jobs, Mirror))):
            with pytest.raises(Unpackable, match=r"Changing\.value.* would be read back as .*: \w+"):
                await send(cls(value))


async def test_every_untyped_message_and_reply_is_checked():
    """SEMANTICS 1.14"""
    untyped, typed = define_echo("Untyped", Any), define_echo("Typed", Decimal)
    async with System() as system:
        mirror = await system.spawn(Mirror)
        plain = {"a": [None, True, 1, 1.5, b"b", mirror, NINE.astimezone(UTC)], (1, 2): {}}
        for _ in range(130):
            assert await mirror.ask(untyped((1, plain))) == [1, plain]
        with pytest.raises(Unpackable):
            await mirror.ask(untyped(["a" * 100_000, Decimal(1)]))
        with pytest.raises(Down, match=r"Typed reply cannot be packed.*Decimal"):
            await mirror.ask(typed(Decimal(1)))


async def test_typed_messages_are_encoded_by_msgspec_alone():
    class Ordinary(Ask[list[Circle]]):
        value: dict[str, Circle | None]

    async with System() as system:
        system.codec.encode(Ordinary({}))
        system.codec.encode_reply(Ordinary, [])
        assert system.codec.encoders[Ordinary] is system.codec.reply_encoders[Ordinary] is system.codec.encode_raw


async def test_untyped_state_refuses_a_time_whose_zone_would_be_lost():
    """SEMANTICS 22.11"""

    class Notes(Actor):
        notes: Durable[dict[str, Any]]

        async def receive(self, message: Raise) -> None:
            self.notes["due"] = NINE

    async with System(store=MemoryStore()) as system:
        with pytest.raises(Down, match=r"Notes.notes cannot be packed: the time zone Europe/Berlin"):
            await (await system.spawn(Notes, name="notes")).ask(Raise(""))


def test_a_time_in_a_zone_that_the_reader_lacks_is_refused():
    """SEMANTICS 1.13"""
    typed = Codec(None).get_typed_codec(list[datetime])
    plain, supplement = unwrap(typed.encode_wrapped([NINE]))
    with pytest.raises(msgspec.ValidationError, match=r"Europe/Dublon.*tzdata"):
        typed.decode_stored(plain, supplement.replace(b"Berlin", b"Dublon"))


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
        with pytest.raises(Unpackable, match="validation error"):
            await submit(await system.spawn(Jobs, Mirror, name="jobs"), cls({"price": "much"}))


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
    _, supplement = unwrap(typed.encode_wrapped([NINE]))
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


async def test_an_attribute_of_a_refusal_that_cannot_be_sent_is_left_out(warnings):
    """SEMANTICS 5.2"""
    async with System() as system:
        with pytest.raises(Odd) as raised:
            await (await system.spawn(Mirror)).ask(Raise("odd"))
    assert not hasattr(raised.value, "lock")
    assert [entry["field"] for entry in warnings] == ["Odd.lock"]


async def test_a_refusal_whose_detail_would_change_is_replaced():
    """SEMANTICS 5.2"""
    ERRORS["shape"] = Refused("too large", "it does not fit", Shape("a"))
    async with System() as system:
        with pytest.raises(Refused, match=r"unpackable.*Refused.detail .*Shape.*annotate the attribute"):
            await (await system.spawn(Mirror)).ask(Raise("shape"))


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


async def test_the_errors_of_a_validator_can_be_the_detail_of_a_refusal():
    """SEMANTICS 5.2"""
    with pytest.raises(pydantic.ValidationError) as invalid:
        pydantic.TypeAdapter(Annotated[str, pydantic.AfterValidator(int)]).validate_python("a")
    ERRORS["invalid"] = Refused("invalid", "bad", invalid.value.errors())
    async with System() as system:
        with pytest.raises(Refused, match="invalid: bad") as raised:
            await (await system.spawn(Mirror)).ask(Raise("invalid"))
    assert repr(raised.value.detail) == repr(invalid.value.errors())


@dataclasses.dataclass
class Line:
    size: str
    extra: Any = None

    def __post_init__(self):
        assert self.size


class Mixed(Ask[None]):
    value: None = None
    lines: dict[str, list[Line | None]] | None = None
    data: Any = None
    size: str = ""
    status: int = 0
    sides: tuple[int, ...] = ()
    ids: frozenset[int] = frozenset()


@pytest.mark.parametrize("doubtful", [{"lines": {"a": [Line(Size.SMALL), None]}}, {"data": [NINE.astimezone(UTC)]}])
async def test_a_part_in_doubt_does_not_make_typed_parts_stricter(doubtful):
    """SEMANTICS 1.14"""
    typed = {"size": Size.SMALL, "status": HTTPStatus.OK, "sides": [1, 2], "ids": {1}}
    async with System() as system:
        mirror = await system.spawn(Mirror)
        await mirror.ask(Mixed(**doubtful, **typed))
        with pytest.raises(Unpackable, match=r"Mixed\.lines\[\]\[\]\.extra .*Decimal"):
            await mirror.ask(Mixed(lines={"a": [Line(Size.SMALL, Decimal(1))]}, **typed))
