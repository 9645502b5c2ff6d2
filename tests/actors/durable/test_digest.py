"""Which messages count as the same for an ID."""

from dataclasses import dataclass, field
from decimal import Decimal
from ipaddress import IPv4Address
from typing import Any

import pytest
from pydantic import BaseModel

from actors import Ask
from actors.codec import Codec
from actors.durable.digest import compute_digest


class Holder(Ask[None], wire_name="digest.Holder"):
    value: Any


@dataclass
class Item:
    name: str
    tags: list[str] = field(default_factory=list)


class Text(BaseModel):
    words: dict[str, int]


class Call(BaseModel):
    words: dict[str, int]


class Host(BaseModel):
    address: IPv4Address


def digest(value):
    return compute_digest(Holder(value), Codec(None).encode_raw)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ({0, 8}, {8, 0}),
        ({"a": 1, "b": [{0, 8}]}, {"b": [{8, 0}], "a": 1}),
        (Text(words={"a": 1, "b": 2}), Text(words={"b": 2, "a": 1})),
        (Host(address="10.0.0.1"), Host(address="10.0.0.1")),
    ],
)
def test_equal_values_have_one_digest(first, second):
    """SEMANTICS 22.24"""
    assert digest(first) == digest(second)


def test_different_values_have_different_digests():
    values = [None, 0, False, 1, "1", b"1", [1], {1}, {1: None}, [1, 2], [2, 1], [[1], 2], Item("a"), Item("a", ["b"])]
    values += [Text(words={}), Call(words={}), Host(address="10.0.0.1"), Host(address="10.0.0.2")]
    assert len(set(map(digest, values))) == len(values)


def test_the_digest_of_a_message_stays_the_same_in_later_releases():
    assert digest({"items": [Item("fig")], "price": Decimal("1.50"), "codes": {2, 1}}).hex() == "f854adb529a93a49"
