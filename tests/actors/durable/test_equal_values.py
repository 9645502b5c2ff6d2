"""A value that is equal to its copy, but has another type, is refused although no save would encode it anew."""

from collections import Counter, abc
from dataclasses import dataclass
from http import HTTPMethod

import pytest

from actors import Actor, Ask, Down, Durable, LargeDict, System
from actors.encoding.difference import find_type_change
from actors.testing import MemoryStore


class Do(Ask[str]):
    action: str = "read"


@dataclass
class Called:
    is_enum: bool


class Log(Actor):
    counts: Durable[dict[str, int]]
    groups: Durable[list[dict[str, int]]]
    methods: Durable[list[str]]
    ids: Durable[abc.Set[int]] = frozenset([1])

    def __init__(self):
        self.groups = [{}]

    async def receive(self, message: Do) -> str:
        match message.action:
            case "assign":
                self.counts = Counter()
            case "assign nested":
                self.groups = [Counter()]
                self.methods.append("GET")
            case "record" | "record enum":
                self.context.record(Called(message.action == "record enum"))
        return repr((self.counts, self.groups, self.methods, sorted(self.ids)))


class EventLog(Log):
    def apply(self, event: Called) -> None:
        self.methods.append(HTTPMethod.GET if event.is_enum else "GET")


class LargeLog(Log):
    entries: Durable[LargeDict[str, int]]


@pytest.mark.parametrize(
    ("cls", "actions", "text"),
    [
        *((cls, ["read", "assign"], "counts .* Counter") for cls in (Log, EventLog, LargeLog)),
        (Log, ["read", "assign nested"], "groups .* Counter"),
        (EventLog, ["record", "record enum"], "methods .* HTTPMethod would be read back as str"),
    ],
)
async def test_another_type_is_refused_before_the_reply(cls, actions, text):
    """SEMANTICS 22.11"""
    store = MemoryStore()
    async with System(store=store) as system:
        log = await system.spawn(cls, name="log")
        acknowledged = await log.ask(Do(actions[0]))
        with pytest.raises(Down, match=text):
            await log.ask(Do(actions[1]))
    async with System(store=store) as system:
        assert await (await system.spawn(cls, name="log")).ask(Do()) == acknowledged


async def test_a_state_whose_stored_events_produce_another_type_can_be_read():
    """SEMANTICS 22.11"""

    class Changed(Log):
        def apply(self, event: Called) -> None:
            self.methods.append(HTTPMethod.GET)

    store = MemoryStore()
    async with System(store=store) as system:
        await (await system.spawn(EventLog, name="log")).ask(Do("record"))
    async with System(store=store) as system:
        assert "HTTPMethod.GET" in await (await system.spawn(Changed, name="log")).ask(Do())


def test_the_entries_of_a_dict_that_is_read_back_in_another_order_are_compared_by_key():
    assert find_type_change([{"counts": {}, "lines": []}], [{"lines": [], "counts": {}}]) is None
    change = find_type_change([{"counts": Counter(), "lines": []}], [{"lines": [], "counts": {}}])
    assert "Counter would be read back as dict" in change.cause
