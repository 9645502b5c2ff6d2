"""Which messages count as the repeat of another, also after their classes have changed."""

import dataclasses
import random
from collections import deque
from datetime import UTC, datetime, time, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address
from typing import Any, NamedTuple, Union

import msgspec
import pydantic
import pytest

from actors import Ask
from actors.codec import Codec
from actors.durable.fingerprint import compute_fingerprint, matches_fingerprint

encode = Codec(None).encode_raw
KINDS = ("struct", "dataclass", "model")
EAST = timezone(timedelta(hours=2))
EQUALS = [
    [0, 0.0, -0.0, Decimal("-0.00")],
    [100, 100.0, Decimal("1E+2")],
    [1.5, Decimal("1.5"), Decimal("1.50")],
    [Decimal("1." + "0" * 40 + "1"), Decimal("1." + "0" * 40 + "10")],
    [Decimal("1E+999999"), Decimal("10E+999998")],
    [2.0**70, Decimal(2**70)],
    [0.1],
    [Decimal("0.1"), Decimal("0.10")],
    [float("inf"), Decimal("Infinity")],
    [1],
    [-1.5],
    ["1.5"],
    [None],
    [b"a", bytearray(b"a")],
    [{0, 8}, frozenset([8, 0])],
    [[0, 8], (0, 8.0), deque([0, 8])],
    [[8, 0]],
    [{"a": 1, "b": 2}, {"b": 2, "a": 1.0}],
    [datetime(2026, 1, 1, 10, tzinfo=UTC), datetime(2026, 1, 1, 12, tzinfo=EAST)],
    [time(10, tzinfo=UTC), time(12, tzinfo=EAST)],
    [time(10)],
]
"""The values of a row are equal, and differ from those of all other rows."""


def define(name, kind, fields):
    """``fields`` has the annotation of each field, and its default or ``...``."""
    factories = {key: default for key, (_, default) in fields.items() if callable(default)}
    if kind == "model":
        made = {key: (fields[key][0], pydantic.Field(default_factory=factory)) for key, factory in factories.items()}
        return pydantic.create_model(name, __config__={"arbitrary_types_allowed": True}, **fields | made)
    make_field = dataclasses.field if kind == "dataclass" else msgspec.field
    defaults = {key: make_field(default_factory=factory) for key, factory in factories.items()}
    rows = [
        (key, hint, defaults.get(key, default))[: 2 if default is ... else 3] for key, (hint, default) in fields.items()
    ]
    if kind == "dataclass":
        return dataclasses.make_dataclass(name, rows, kw_only=True)
    namespace = {"__annotations__": {row[0]: row[1] for row in rows}, **{row[0]: row[2] for row in rows if row[2:]}}
    base = Ask if kind == "message" else msgspec.Struct
    return type(base)(name, (base,), {"__module__": __name__, **namespace}, kw_only=True)


def hold(value, hint=Any):
    return define("Holder", "message", {"value": (hint, ...)})(value=value)


def repeats(first, second):
    return matches_fingerprint(second, encode, *compute_fingerprint(first, encode))


def generate_shape(rng, depth):
    """For each field, None if it has a plain value, or else the shapes of the classes in its list."""
    return [
        [generate_shape(rng, depth - 1) for _ in range(rng.randint(1, 2))] if depth and rng.random() < 0.4 else None
        for _ in range(rng.randint(1, 3))
    ]


def generate_values(rng, shape):
    """For each field, a row of ``EQUALS``, or a list of positions in the union and their values."""
    return [
        rng.choice((0, 1, 2, rng.randrange(len(EQUALS))))
        if members is None
        else [(index, generate_values(rng, members[index])) for index in rng.choices(range(len(members)), k=2)]
        for members in shape
    ]


def deploy(rng, shape, name="Generated"):
    """Define classes with random names, defaults and further fields. Returns the class and what builds a value."""
    nested = [[deploy(rng, part, f"C{rng.getrandbits(40)}") for part in members or ()] for members in shape]
    fields = {
        f"f{index}": (list[Union[tuple(cls for cls, _ in members)]], ...)  # noqa: UP007
        if members
        else (Any, rng.choice((..., 0, 100, 1.5)))
        for index, members in enumerate(nested)
    }
    fields |= {f"added{rng.getrandbits(40)}": (Any, rng.choice((None, 7, list))) for _ in range(rng.randrange(3))}
    cls = define(name, "message" if name == "Generated" else rng.choice(KINDS), fields)

    def build(values):
        built = [
            [members[index][1](item) for index, item in value] if members else rng.choice(EQUALS[value])
            for members, value in zip(nested, values, strict=True)
        ]
        return cls(**{f"f{index}": value for index, value in enumerate(built)})

    return cls, build


@pytest.mark.parametrize("seed", range(40))
def test_generated_messages_match_if_they_are_equal_also_with_other_names_and_defaults(seed):
    """SEMANTICS 22.24"""
    rng = random.Random(seed)
    shape = generate_shape(rng, 2)
    (_, before), (_, after) = deploy(rng, shape), deploy(rng, shape)
    for _ in range(4):
        values, others = generate_values(rng, shape), generate_values(rng, shape)
        assert repeats(before(values), before(values))
        assert repeats(before(values), after(values))
        assert repeats(before(values), before(others)) == (values == others)


def test_values_match_exactly_if_they_are_equal():
    """SEMANTICS 22.24"""
    holder = type(hold(None))
    values = [(row, holder(value=value)) for row, equals in enumerate(EQUALS) for value in equals]
    for row, first in values:
        assert [repeats(first, second) for _, second in values] == [row == other for other, _ in values], first


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("sent", "repeated", "matches"),
    [(0, 0, True), (5, 5, True), (0, 5, True), (5, 0, False), (0, 7, False), (7, 5, False), (7, 0, False)],
)
def test_after_a_default_changes_from_0_to_5_equal_values_and_two_defaults_match(kind, sent, repeated, matches):
    """SEMANTICS 22.24"""
    old, new = define("Money", kind, {"fee": (int, 0)}), define("Amount", kind, {"fee": (int, 5)})
    assert repeats(hold(old(fee=sent), old), hold(new(fee=repeated), new)) == matches


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(("default", "decoded"), [(0, 0.0), ((), []), (lambda: ["a"], ["a"]), (random.random, 0.5)])
def test_a_new_field_does_not_matter_whatever_the_form_of_its_default(kind, default, decoded):
    old, new = define("Item", kind, {}), define("Item", kind, {"added": (Any, default)})
    assert repeats(hold(old(), old), hold(new(added=decoded), new))
    assert not repeats(hold(new(added=decoded), new), hold(new(added="other"), new))


@pytest.mark.parametrize("kind", KINDS)
def test_the_classes_of_a_union_differ_also_after_it_is_renamed_reordered_or_widened(kind):
    """SEMANTICS 22.24"""
    text, call, words, tool = (define(name, kind, {}) for name in ("Text", "Call", "Words", "Tool"))
    first = hold(text(), text | call)
    for same, other, union in ((text, call, call | text), (words, tool, words | tool), (text, words, words | text)):
        assert repeats(first, hold(same(), union))
        assert not repeats(first, hold(other(), union))
    assert repeats(hold(text(), text), first)
    assert repeats(first, hold(text(), text))


def test_the_default_of_one_class_does_not_pass_for_that_of_another_in_its_place():
    def pair(names, *values):
        left, right = (define(name, "struct", {"x": (int, default)}) for default, name in enumerate(names))
        return hold((left(x=values[0]), right(x=values[1])), tuple[left, right])

    assert repeats(pair("AB", 0, 0), pair("CD", 0, 0))
    assert not repeats(pair("AB", 0, 1), pair("AB", 1, 0))


class Opaque:
    def __init__(self, text):
        self.text = text


class Login(pydantic.BaseModel, arbitrary_types_allowed=True):
    password: pydantic.SecretStr = pydantic.SecretStr("")
    hosts: dict[str, IPv4Address] = {}
    token: Opaque | None = None
    serial: int = pydantic.Field(1 << 70, exclude=True)

    @pydantic.field_serializer("token")
    def dump_token(self, token):
        return token and token.text


class AdminLogin(Login):
    pass


@dataclasses.dataclass
class Traced:
    amount: int
    attempt: int = dataclasses.field(compare=False)


class Point(NamedTuple):
    x: int
    y: int = 0


@pytest.mark.parametrize(
    ("first", "same", "other"),
    [
        (Login(password="a"), Login(password="a", hosts={}), Login(password="b")),
        (Login(hosts={"a": 1, "b": 2}), Login(hosts={"b": 2, "a": 1}), Login(hosts={"a": 2, "b": 1})),
        (Login(token=Opaque("a")), Login(token=Opaque("a"), hosts={}), Login(token=Opaque("b"))),
        (Login(), Login(), AdminLogin()),
        (Traced(5, 1), Traced(5, 2), Traced(6, 1)),
        (Point(1), Point(1.0, 0), Point(1, 1)),
    ],
    ids=range(6),
)
def test_records_are_compared_as_their_classes_compare_them(first, same, other):
    """SEMANTICS 22.24"""
    assert repeats(hold(first, type(first)), hold(same, type(first)))
    assert not repeats(hold(first, type(first)), hold(other, type(first)))


def test_a_stored_fingerprint_matches_in_later_releases():
    message = hold([Point(1), Traced(5, 1), {"price": Decimal("1.10"), "rate": 0.5}], list[Point | Traced | dict])
    stored = "bda3c8b0403a0309 9294ce1c66a379ce5c18a322ced3a4660bcee8ceb27282cea0ad60e800ceabf8046f01"
    assert matches_fingerprint(message, encode, *map(bytes.fromhex, stored.split()))
