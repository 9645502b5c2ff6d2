"""Generates the source of a module whose type ``Hint`` nests the forms of annotations, and of a value of that type."""

import random
import re

HEAD = """
import enum, typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import *
from uuid import UUID
from zoneinfo import ZoneInfo
import msgspec
from pydantic import BaseModel, JsonValue
from actors import Actor, Ask, Durable, migration

class Size(enum.StrEnum):
    SMALL = "small"

@dataclass(frozen=True)
class Point:
    x: int

type Json = None | bool | int | float | str | list[Json] | dict[str, Json]
OldJson = Union[None, bool, int, float, str, List["OldJson"], Dict[str, "OldJson"]]
type Stored[T] = Durable[T]
V = TypeVar("V")
"""
TAIL = """
class Get[T](Ask[T]):
    value: T

class Echo(Get[{hint}]):
    pass

class Reply[T](Ask[T]):
    pass

class Fetch(Reply[{hint}]):
    pass

class Keep(Ask[None]):
    how: str

class Mirror(Actor):
    async def receive(self, message: Echo | Fetch):
        if isinstance(message, Echo):
            seen.append(message.value)
        return create_value()

@dataclass
class Noted:
    value: {hint}

class Holder[T](Actor):
    field: Stored[list[T]]
    title: Durable[str] = ""
    log: "Logger" | None = None

class Keeper(Holder[{hint}]):
    noted = ()

    def apply(self, event: Noted):
        self.noted += (event.value,)

    async def receive(self, message: Keep):
        if message.how == "field":
            self.field.append(create_value())
        elif message.how == "event":
            self.context.record(Noted(create_value()))

seen = []

def create_value():
    return {value}
"""
TYPED = [
    ("int", "7"),
    ("float", "1.5"),
    ("str", "'a'"),
    ("bytes", "b'a'"),
    ("bool", "True"),
    ("Decimal", "Decimal('1.50')"),
    ("UUID", "UUID(int=7)"),
    ("date", "date(2027, 1, 2)"),
    ("timedelta", "timedelta(seconds=3)"),
    ("datetime", "datetime(2027, 1, 2, tzinfo=ZoneInfo('Europe/Berlin'))"),
    ("datetime", "datetime(2027, 1, 2)"),
    ("Size", "Size.SMALL"),
    ("Point", "Point(1)"),
    ("set[int]", "{1, 2}"),
    ("frozenset[Point]", "frozenset([Point(1), Point(2)])"),
    ("Literal['a', 1]", "'a'"),
]
OPEN = ["Any", "object", "Json", "OldJson", "JsonValue"]
JSON = ["None", "1", "'a'", "[1.5, True]", "{'a': [{'b': None}]}"]
NOT_JSON = [*(value for _, value in TYPED[5:-1]), "{'a': [Counter('a')]}", "[OrderedDict(a=1)]", "defaultdict(int)"]
NOT_FOR_MODELS = r"Struct|\*Ts|OldJson|frozenset|ReadOnly"
"""pydantic rejects these, or warns."""
FORMS = [  # definitions, annotation, value; H and X stand for the inner annotation and value, N for a new name
    ("", "list[H]", "[X, X]"),
    ("", "Sequence[H]", "[X]"),
    ("", "dict[str, H]", "{'a': X}"),
    ("", "Mapping[UUID, H]", "{UUID(int=1): X}"),
    ("", "tuple[int, H]", "(1, X)"),
    ("", "tuple[H, ...]", "(X, X)"),
    ("", "Optional[list[H]]", "[X]"),
    ("", "Annotated[H, 'note']", "X"),
    ("type N = H", "N", "X"),
    ("type N[T] = list[T]", "N[H]", "[X]"),
    ("type N[K, T = H] = dict[K, T]", "N[int]", "{1: X}"),
    ("type N[*Ts] = tuple[*Ts]", "N[int, H]", "(1, X)"),
    ("N = dict[str, V]", "N[H]", "{'a': X}"),
    ("N = NewType('N', H)", "N", "X"),
    ("type N = list['N_']\ntype N_ = H", "N", "[X]"),
    ("@dataclass\nclass N:\n    item: 'N_'\ntype N_ = H", "N", "N(X)"),
    ("@dataclass\nclass N[T]:\n    item: T", "N[H]", "N(X)"),
    (
        "@dataclass\nclass N_[T]:\n    item: list[T]\n@dataclass\nclass N(N_[H]):\n    size: Final[int]",
        "N",
        "N([X], 1)",
    ),
    ("class N_(msgspec.Struct, Generic[V]):\n    item: V\nclass N(N_[list[V]]): pass", "N[H]", "N([X])"),
    ("class N(NamedTuple):\n    item: H", "N", "N(X)"),
    ("class N(BaseModel):\n    item: H", "N", "N.model_construct(item=X)"),
    ("class N(TypedDict):\n    item: ReadOnly[H]\n    more: NotRequired[int]", "N", "{'item': X}"),
    ("class N_[T](TypedDict):\n    item: ReadOnly[T]\nclass N(N_[H]): pass", "N", "{'item': X}"),
    (
        "class N(TypedDict):\n    role: Literal['a']\n    item: str\n"
        "class N_(TypedDict):\n    role: Literal['b']\n    item: H",
        "Union[N, N_]",
        "{'role': 'b', 'item': X}",
    ),
    ("@dataclass\nclass N:\n    item: H\n@dataclass\nclass N_:\n    item: H", "Union[N, N_, None]", "N_(X)"),
    ("@dataclass\nclass N_:\n    item: H\ntype N = N_ | list[N]", "N", "[[N_(X)], N_(X)]"),
    ("type N[T] = dict[str, T] | list[N[T]]", "N[H]", "[[{'a': X}]]"),
    ("@dataclass\nclass N:\n    item: H\n    next: N | None = None", "N", "N(X, N(X))"),
]


def draw_module(seed):
    """The source, and whether the value has only types that its annotation names, so that it must be accepted."""
    source, definitions, is_declared = random.Random(seed), [], True
    hint, value = source.choice(TYPED)
    if source.random() < 0.4:
        is_declared = source.random() < 0.5
        hint, value = source.choice(OPEN), source.choice(JSON if is_declared else NOT_JSON)
    for depth in range(source.randrange(5)):
        names = {"H": hint, "X": value, "N": f"Form{depth}", "N_": f"Part{depth}"}
        fits_model = not re.search(NOT_FOR_MODELS, "".join([hint, *definitions]))
        form = source.choice([form for form in FORMS if fits_model or "BaseModel" not in form[0]])
        definition, hint, value = (
            re.sub(r"\b(H|X|N_?)\b", lambda match, names=names: names[match[0]], text) for text in form
        )
        definitions.append(definition)
    future = "from __future__ import annotations" if source.random() < 0.3 else ""
    return "\n".join([future, HEAD, *definitions, TAIL.format(hint=hint, value=value)]), is_declared
