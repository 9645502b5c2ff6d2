"""Models with the features of pydantic, and generated pairs of an annotation and a value that fits the annotation."""

import dataclasses
import enum
import random
from collections import deque
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Generic, NamedTuple, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
import pydantic
from pydantic import AfterValidator, BaseModel, Field, PrivateAttr, RootModel

T = TypeVar("T")
BERLIN = ZoneInfo("Europe/Berlin")


class Colour(enum.Enum):
    RED = "red"


class Order(BaseModel):
    price: Decimal = Decimal(0)
    discount: int = Field(default=0, exclude=True)

    @pydantic.field_serializer("price")
    def show_price(self, price):
        return f"{price:.2f}"


class GiftOrder(Order):
    recipient: str = ""


class Hidden(BaseModel):
    token: str = Field(exclude=True)
    _note: tuple[int, ...] = PrivateAttr(default=())


class Summary(BaseModel):
    words: list[str]

    @pydantic.model_serializer
    def join_words(self):
        return " ".join(self.words)


class Aliased(BaseModel, strict=True, extra="forbid", frozen=True):
    user_name: str = Field(validation_alias="userName", serialization_alias="login")
    password: pydantic.SecretStr = pydantic.SecretStr("")

    @pydantic.computed_field
    def initial(self) -> str:
        return self.user_name[:1]


class Open(BaseModel, extra="allow"):
    order: Order | None = None
    anything: Any = None


class Growing(BaseModel):
    text: Annotated[str, AfterValidator(lambda text: text + "!")]
    log: list[int] = []

    def model_post_init(self, context):
        self.log.append(len(self.log))


class Page(BaseModel, Generic[T]):
    items: list[T]


class Orders(RootModel[list[Order]]):
    pass


@pydantic.dataclasses.dataclass
class Parcel:
    label: Annotated[str, AfterValidator(lambda text: text + "!")]
    order: Order
    weight: int = Field(default=1, exclude=True)


class Pair(NamedTuple):
    colour: Colour
    day: date


class Assorted(BaseModel):
    url: pydantic.HttpUrl = pydantic.HttpUrl("http://localhost/a")
    host: IPv4Address = IPv4Address("127.0.0.1")
    path: Path = Path("/a")
    id: UUID = UUID(int=7)
    span: timedelta = timedelta(days=-1, microseconds=1)
    recent: deque[int] = deque([1], maxlen=3)
    by_pair: dict[tuple[int, int], frozenset[bytes]] = {(1, 2): frozenset([b"\xff"])}
    pair: Pair = Pair(Colour.RED, date(2027, 1, 1))
    parcel: Parcel | None = None
    when: datetime | None = None


@dataclasses.dataclass
class Box(Generic[T]):
    item: T


class Crate(msgspec.Struct, Generic[T], array_like=True):
    label: str
    item: T


def draw_datetime(source):
    zone = source.choice([None, UTC, BERLIN, ZoneInfo("UTC"), timezone(timedelta(hours=-3, minutes=-30), "NST")])
    month, day = source.choice(
        [(1, 10), (3, 28), (10, 31)]
    )  # In Berlin, 02:30 is skipped in March, repeated in October.
    return datetime(2027, month, day, 2, 30, 0, source.choice([0, 1]), zone, fold=source.choice([0, 1]))


def draw_order(source):
    values = {"price": Decimal("0.0049"), "discount": source.randrange(50)}
    values = {name: value for name, value in values.items() if source.random() < 0.6}
    return GiftOrder(recipient="ann", **values) if source.random() < 0.4 else Order(**values)


def draw_hidden(source):
    model = Hidden(token="t")
    model._note = (source.randrange(9),)
    return model


def draw_parcel(source):
    return Parcel("a", draw_order(source), source.randrange(9))


LEAVES = [
    (int, lambda source: source.randrange(-(2**63), 2**63)),
    (Decimal, lambda source: Decimal("1.50")),
    (datetime, draw_datetime),
    (time, lambda source: time(9, tzinfo=source.choice([None, UTC, BERLIN]))),
    (Order, draw_order),
    (Hidden, draw_hidden),
    (Summary, lambda source: Summary(words=["a b", "c"])),
    (Aliased, lambda source: Aliased(userName="ann", password=pydantic.SecretStr("x"))),
    (Open, lambda source: Open(order=draw_order(source), anything=(1, {2}), more=draw_datetime(source))),
    (Growing, lambda source: Growing(text="a")),
    (Page[Order], lambda source: Page[Order](items=[draw_order(source)])),
    (Orders, lambda source: Orders([draw_order(source), draw_order(source)])),
    (Parcel, draw_parcel),
    (Assorted, lambda source: Assorted(parcel=draw_parcel(source), when=draw_datetime(source))),
]


def draw_typed_value(seed):
    """An annotation and a value. Consecutive seeds cover all leaves, alone at first and then in containers."""
    source = random.Random(seed)
    annotation, draw = LEAVES[seed % len(LEAVES)]
    for _ in range(min(3, seed // len(LEAVES))):
        annotation, draw = nest(source, annotation, draw)
    return annotation, draw(source)


def nest(source, annotation, draw):
    other, draw_other = source.choice(LEAVES)
    return source.choice(
        [
            (list[annotation], lambda source: [draw(source), draw(source)]),
            (dict[str, annotation], lambda source: {"a": draw(source), "b": draw(source)}),
            (dict[datetime, annotation], lambda source: {draw_datetime(source): draw(source)}),
            (tuple[other, annotation], lambda source: (draw_other(source), draw(source))),
            (annotation | None, draw),
            (Box[annotation], lambda source: Box(draw(source))),
            (Crate[annotation], lambda source: Crate("a", draw(source))),
        ]
    )


def describe(value):
    """Everything that a value holds, including what ``==`` and ``repr`` leave out, as text."""
    if isinstance(value, BaseModel):
        parts = (vars(value), sorted(value.model_fields_set), value.model_extra, value.__pydantic_private__)
    elif isinstance(value, pydantic.SecretStr):
        parts = [value.get_secret_value()]
    elif isinstance(value, dict):
        parts = value.items()
    elif isinstance(value, list | tuple):
        parts = value
    elif dataclasses.is_dataclass(value):
        parts = [getattr(value, field.name) for field in dataclasses.fields(value)]
    elif isinstance(value, msgspec.Struct):
        parts = msgspec.structs.astuple(value)
    else:
        return repr(value)
    return f"{type(value).__name__}({', '.join(map(describe, parts))})"
