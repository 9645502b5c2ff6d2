"""An export is edited with jq, and imported again."""

import shutil
import subprocess
from datetime import datetime
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest
from msgspec.msgpack import Ext, encode

from actors import Actor, Ask, Durable, System
from actors.durable.store import Change
from tests.actors.admin.shop import PATIENCE, Customer, Plan, Put, Read, open_shop
from tests.actors.admin.stores import commit, read_all
from tests.e2e.binaries import needs_program

pytestmark = [pytest.mark.real_loop, needs_program("jq", shutil.which)]


def jq(program, text):
    return subprocess.run(["jq", "--sort-keys", program], input=text, text=True, capture_output=True, check=True).stdout


async def edit(tool, place, name, program, status=0):
    await tool("import", place, "--overwrite", stdin=jq(program, await tool("export", place, name)), status=status)
    return tool.messages


async def test_jq_alone_changes_nothing(tool, create_place, file):
    async with open_shop(file.store) as shop:
        await Customer(3).spend_day(shop, 100)
    odd = {"a": [1.0, -0.0, 1.2345678901234567e19, 2**64 - 1, float("nan"), Ext(9, b"x"), {(1, 2): {"$map": 1}}]}
    await commit(file, Change("odd", encode(odd)), Change("map-as-key", b"\x81\xa1a\x81\x80\x01"), Change("bad", b"?"))
    copy = create_place()
    await tool("import", copy, stdin=jq(".", await tool("export", file)))
    assert await read_all(copy) == await read_all(file)


async def test_an_edit_of_one_entry_keeps_the_rest_of_the_actor(tool, place):
    async with open_shop(place.store) as shop:
        large = shop.system.ref("large").of("bob")
        replies = [await large.ask(message, PATIENCE, id=message.text) for message in (*map(Put, "cba"), Plan("tea"))]
        before = await large.ask(Read(), PATIENCE)
    await edit(tool, place, "large/bob", '.fields.entries.c.price = "9"')
    async with open_shop(place.store) as shop:
        large = shop.system.ref("large").of("bob")
        assert await large.ask(Put("c"), PATIENCE, id="c") == replies[0]
        assert await large.ask(Read(), PATIENCE) == before.replace("1.50", "9", 1)
    async with open_shop(place.store, day=1) as shop:
        await shop.expect(["tea"])


async def test_the_values_beside_an_edit_keep_their_types(tool, file):
    values = {"z": 1.0, "big": 2**63 + 1, "ids": {2: b"x", 1: None}, "rate": 0.5, "flag": 1}
    await commit(file, Change("a", encode({"values": values, "old": 1})))
    await edit(
        tool, file, "a", '.fields |= (.values.rate = 2 | .values.flag = true | .new = {"$bytes": "eA=="} | del(.old))'
    )
    expected = {"values": values | {"rate": 2.0, "flag": True}, "new": b"x"}
    assert (await read_all(file))["a"].state == encode(expected)


class Member(pydantic.BaseModel):
    name: str
    since: datetime
    token: str = pydantic.Field(default="", exclude=True)
    _visits: int = 0


class Join(Ask[Any]):
    names: list[str]


class Club(Actor):
    members: Durable[list[Member]]

    async def receive(self, message: Join) -> Any:
        for name in message.names:
            self.members.append(
                Member(name=name, since=datetime(2025, 1, 1, tzinfo=ZoneInfo("Asia/Tokyo")), token=name)
            )
            self.members[-1]._visits = len(self.members)
        return [[member.name, str(member.since.tzinfo), member.token, member._visits] for member in self.members]


async def test_models_keep_what_the_json_does_not_show(tool, file):
    async def join(*names):
        async with System(store=file.store) as system:
            return await (await system.spawn(Club, name="club")).ask(Join(list(names)), PATIENCE)

    await join("ann", "bob", "cy")
    both = 'del(.fields.members[0]) | .fields.members[0].name = "rob"'
    assert "separate import" in await edit(tool, file, "club", both, status=1)
    for program in both.split(" | "):
        await edit(tool, file, "club", program)
    assert await join() == [["rob", "Asia/Tokyo", "bob", 2], ["cy", "Asia/Tokyo", "cy", 3]]


async def test_events_are_edited_and_a_reminder_is_deleted(tool, file):
    async with open_shop(file.store) as shop:
        for message in (*map(Put, "abc"), Plan("tea"), Plan("lunch")):
            await shop.system.ref("office/diary").ask(message, PATIENCE)
    await edit(tool, file, "office/diary", 'del(.events[0], .reminders.tea) | .events[1].data.line = "C"')
    async with open_shop(file.store) as shop:
        assert await shop.system.ref("office/diary").ask(Read(), PATIENCE) == "(['b', 'C'], ['lunch'])"


async def test_an_unreadable_state_is_replaced(tool, file):
    await commit(file, Change("till", b"?", [b"?"]))
    await edit(tool, file, "till", '.fields = {texts: ["a"]}')
    async with open_shop(file.store) as shop:
        assert await shop.system.ref("till").ask(Read(), PATIENCE) == "(['a', {}], [])"


async def test_an_edit_of_another_part_does_not_discard_an_unreadable_state(tool, file):
    await commit(file, Change("till", b"?", [b"?"]))
    before = await read_all(file)
    assert "set all of its fields" in await edit(tool, file, "till", ".migration = 1", status=1)
    assert await read_all(file) == before


class Went(msgspec.Struct):
    to: str
    by: str = "foot"


class Walker(Actor):
    at: Durable[str] = "home"

    def apply(self, event: Went) -> None:
        self.at = f"{event.to} by {event.by}"

    async def receive(self, message: Read) -> str:
        return self.at


async def test_events_that_a_start_has_completed_are_not_edited(tool, file):
    await commit(file, Change("walker", None, [encode(("Went", {"to": place})) for place in ("town", "sea")]))
    async with System(store=file.store) as system:
        assert await (await system.spawn(Walker, name="walker")).ask(Read(), PATIENCE) == "sea by foot"
    assert "before its next change" in await edit(tool, file, "walker", "del(.events[0])", status=1)


async def test_an_edit_does_not_undo_what_the_actor_stored_after_the_export(tool, file):
    await commit(file, Change("purse", encode({"coins": 1})))
    edited = jq(".fields.coins += 10", await tool("export", file))
    await commit(file, Change("purse", encode({"coins": 2})))
    assert "export and edit again" in await tool.fail("import", file, "--overwrite", stdin=edited)
    assert (await tool.show(file, "purse"))["fields"] == {"coins": 2}


@pytest.mark.parametrize(
    ("program", "cause"),
    [
        (".field.coins = 2", "no part 'field'"),
        (".replies = 3", "replies cannot be edited"),
        (".fields = 3", "fields: Expected `object`"),
        (".migration = -1", "migration: Expected `int` >= 0"),
        ('.fields["//reminders"] = 1', "name of a field"),
        ('.fields.coins = {"$time": "2025-01-01"}', "needs an offset"),
        (".reminders.tea = {}", "can only be deleted"),
    ],
)
async def test_an_edit_that_cannot_be_applied_is_refused(tool, file, program, cause):
    await commit(file, Change("purse", encode({"coins": 1})))
    assert cause in await edit(tool, file, "purse", program, status=1)
