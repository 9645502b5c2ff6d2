"""Which fields are durable, and which initial values a read has to store."""

import dataclasses
from typing import Annotated

import pytest
from structlog.testing import capture_logs

from actors import Durable, StartFailed
from actors.testing import MemoryStore
from tests.actors.durable.purses import Coins, define_class, show
from tests.actors.durable.releases_model import create_id


@dataclasses.dataclass
class Field:
    """Has the name of the result of ``dataclasses.field``."""

    id: str = ""


class NumberedField(Field):
    def __post_init__(self):
        self.id = self.id or create_id()


@pytest.mark.parametrize(
    ("type_", "members", "rows"),
    [
        (Field, {"value": Field()}, 0),
        (dataclasses.dataclass(NumberedField), {}, 1),
        (list[str], {"__init__": lambda self: setattr(self, "value", [create_id()])}, 1),
    ],
)
async def test_a_read_stores_only_a_generated_initial_value(type_, members, rows):
    """SEMANTICS 22.17"""
    store, cls = MemoryStore(), define_class({"value": type_}, **members)
    assert await show(store, cls) == await show(store, cls)
    assert len(await store.scan("")) == rows


async def test_a_union_without_none_needs_a_default():
    with pytest.raises(StartFailed, match="needs a default"):
        await show(MemoryStore(), define_class({"value": int | str}))


async def test_other_annotations_are_neither_stored_nor_logged():
    class Purse(Coins):
        Money = Durable[int]
        unit = Annotated[int, "cents"]
        visits: Annotated[list[int], "not durable"]

        def __init__(self):
            local: Durable[int] = 0
            self.count: int = local

    with capture_logs() as entries:
        assert await show(MemoryStore(), Purse, 1) == {"coins": 1}
    assert entries == []
