"""A migration leaves the fields that it does not edit exactly as they were."""

import dataclasses
from collections import deque
from datetime import datetime
from decimal import Decimal
from typing import Annotated, Any

import pydantic
import pytest

from actors import migration
from actors.testing import MemoryStore
from tests.actors.durable.purses import load
from tests.actors.encoding.samples import BERLIN, GiftOrder, Order


@dataclasses.dataclass
class Pane:
    title: str
    last: deque[int]


class Window(pydantic.BaseModel, extra="allow"):
    title: str = ""
    last: deque[int] = deque([1], 3)
    anything: Any = (Decimal(1), {2})
    shout: Annotated[str, pydantic.AfterValidator(lambda text: text + "!")] = "a"
    order: Order = GiftOrder(price=Decimal("0.0049"), recipient="ann")
    panes: dict[str, list[Pane]] = {"a": [Pane("", deque([1], 2))]}
    children: "deque[Window]" = deque(maxlen=5)  # noqa: UP037 - The lowest pydantic evaluates this too early.


def build_window():
    window = Window(shout="b", opened=datetime(2027, 1, 1, tzinfo=BERLIN))
    window.children.append(Window())
    return window


EDITS = {
    "a field": (["title"], lambda window: setattr(window, "title", "new")),
    "a subclass": (["order", "recipient"], lambda window: setattr(window.order, "recipient", "new")),
    "a dataclass": (["panes", "a", 0, "title"], lambda window: setattr(window.panes["a"][0], "title", "new")),
    "a nested model": (["children", 0, "title"], lambda window: setattr(window.children[0], "title", "new")),
}


def define_step(number, path):
    def edit(self, saved):
        data = saved["value"]
        for key in path[:-1]:
            data = data[key]
        data[path[-1]] = "new"
        return saved

    return migration(number, defaults=True)(edit)


@pytest.mark.parametrize("names", [*([name] for name in EDITS), list(EDITS), list(EDITS)[::-1]], ids=str)
async def test_edits_of_a_model_change_nothing_else(names, warnings):
    """SEMANTICS 22.15"""
    store, expected = MemoryStore(), build_window()
    await load(store, Window, build_window())
    steps = {f"step{number}": define_step(number, EDITS[name][0]) for number, name in enumerate(names, 1)}
    for name in names:
        EDITS[name][1](expected)
    for _ in range(2):
        loaded = await load(store, Window, **steps)
        assert repr(loaded) == repr(expected)
    assert warnings == []


@dataclasses.dataclass
class Square:
    side: int
    area: int = 0

    def __post_init__(self):
        self.area = self.side**2


class Sheet(pydantic.BaseModel):
    tags: Annotated[list[str], pydantic.AfterValidator(sorted)] = ["b", "c"]
    newest: Annotated[list[int], pydantic.AfterValidator(lambda items: items[-3:])] = [1, 2, 3]
    ranks: Annotated[dict[str, int], pydantic.AfterValidator(lambda ranks: dict.fromkeys(ranks, len(ranks)))] = {"a": 1}
    square: Square = Square(2)
    last: deque[int] = deque([1], 3)
    panes: Annotated[list[Pane], pydantic.AfterValidator(lambda panes: panes[::-1])] = [Pane("a", deque([1], 2))]


async def test_an_edited_field_ends_as_validation_leaves_it():
    """SEMANTICS 22.15"""

    def edit(self, saved):
        sheet = saved["value"]
        sheet["tags"].append("a")
        sheet["newest"].append(4)
        sheet["ranks"]["b"] = 0
        sheet["square"]["side"] = 3
        sheet["last"].append(2)
        sheet["panes"].append({"title": "b", "last": []})
        return saved

    store, panes = MemoryStore(), [Pane("a", deque([1], 2)), Pane("b", deque())]
    await load(store, Sheet, Sheet())
    expected = Sheet(
        tags=["a", "b", "c"],
        newest=[2, 3, 4],
        ranks={"a": 2, "b": 2},
        square=Square(3),
        last=deque([1, 2], 3),
        panes=panes,
    )
    for _ in range(2):
        assert repr(await load(store, Sheet, step=migration(1, defaults=True)(edit))) == repr(expected)
