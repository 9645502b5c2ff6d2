"""Posted messages in ``list``, ``show``, ``retry``, ``discard`` and ``erase``."""

import asyncio
import json
import time
from contextlib import asynccontextmanager

import pytest
from msgspec.msgpack import encode

from actors import Actor, Ask, Durable, Keyed, System, Tell, unlimited
from actors.clock import LoopClock
from actors.durable.posts.records import DELAYED, DelayedRecord, Letter, wrap_waking
from actors.durable.posts.returned import build_return
from actors.durable.store import Change
from actors.testing import SharedMemoryStore, run
from tests.actors.admin.shop import DAY, PATIENCE
from tests.actors.admin.stores import commit, read_all

pytestmark = pytest.mark.real_loop


class Note(Tell):
    text: str


class Post(Ask[None]):
    to: str
    text: str
    delay_seconds: float = 0.0


class Desk(Actor):
    notes: Durable[list[str]]
    received: asyncio.Queue
    is_broken = False

    def __init__(self, key: str = "") -> None:
        pass

    async def receive(self, message: Note | Post) -> None:
        if isinstance(message, Post):
            self.context.post(
                self.context.system.ref(message.to), Note(message.text), delay_seconds=message.delay_seconds
            )
        elif self.is_broken:
            raise RuntimeError("broken")
        else:
            self.notes.append(message.text)
            self.received.put_nowait(message.text)


@asynccontextmanager
async def open_office(store, name="local", *, is_broken=False, clock=None):
    Desk.received, Desk.is_broken = asyncio.Queue(), is_broken
    async with System(name, store=store, clock=clock, intensity=unlimited) as system:
        await system.spawn(Keyed(Desk, intensity=unlimited), name="desks")
        await system.spawn(Desk, name="porter")
        yield system


async def fail_messages(place, *posts):
    """Let ``desks/ann`` post to broken receivers in virtual time, which ends now. Copy the result to ``place``."""
    store = SharedMemoryStore()

    async def break_office():
        clock = LoopClock()
        offset = time.time() - 3000.0 - clock.monotonic()
        clock.time = lambda: offset + clock.monotonic()
        async with open_office(store, "web-1", is_broken=True, clock=clock) as system:
            for post in posts:
                await system.ref("desks/ann").ask(post)
            await asyncio.sleep(3000.0)

    await asyncio.to_thread(run, break_office())
    await commit(place, *(Change(key, item.state, item.events) for key, item in store.states._states.items()))


async def receive_notes(place, number):
    """The notes that arrive although no message starts a key."""
    async with open_office(place.store), asyncio.timeout(PATIENCE):
        return [await Desk.received.get() for _ in range(number)]


async def test_unsent_and_failed_messages_are_listed_and_shown(tool, file):
    posts = Post("desks/bob", "a"), Post("desks/bob", "b"), Post("desks/cy", "c", DAY)
    await fail_messages(file, *posts)
    assert (await tool("list", file, "desks/ann")).endswith("  2 unsent messages, 1 failed message\n")
    shown = await tool.show(file, "desks/ann")
    assert shown["reminders"] == {}
    assert [(item["to"], item["message"]["text"]) for item in shown["unsent"]] == [
        ("desks/bob", "b"),
        ("desks/cy", "c"),
    ]
    failed = {item["to"]: item for item in shown["failed"]}
    assert (failed["desks/bob"]["message"], failed["desks/bob"]["error"]) == ({"text": "a"}, "RuntimeError: broken")


async def test_a_refusal_on_its_way_back_is_shown_with_the_refused_message(tool, file):
    letter = build_return("", "desks/dan", Letter("Note", encode({"text": "a"})), encode(["rude", "", None]))
    records = {f"{DELAYED}1": wrap_waking(DelayedRecord("", "", letter), 1.0)}
    await commit(file, Change("desks/ann", encode({"//reminders": records})))
    (unsent,) = (await tool.show(file, "desks/ann"))["unsent"]
    refused = {"receiver": "desks/dan", "type": "Note", "message": {"text": "a"}, "refusal": ["rude", "", None]}
    assert (unsent["to"], unsent["message"]) == ("desks/ann", refused)


@pytest.mark.parametrize("is_erased", [False, True])
@pytest.mark.parametrize(("command", "notes"), [("retry", ["a", "b"]), ("discard", ["b"])])
async def test_the_messages_flow_again_after_the_failed_one_is_settled(tool, place, command, notes, is_erased):
    await fail_messages(place, Post("desks/bob", "a"), Post("desks/bob", "b"))
    if is_erased:
        await tool("erase", place, "desks/ann", stdin="y\n")
        assert "2 unsent messages of desks/ann will still be delivered. Erase" in tool.messages
    shown = await tool.show(place, "desks/ann")
    assert shown["erased"] == is_erased
    (failed,), (waiting,) = shown["failed"], shown["unsent"]
    assert f"these have failed: {failed['id']}" in await tool.fail(command, place, "desks/ann", waiting["id"])
    output = await tool(command, place, "desks/ann", failed["id"])
    assert command == "retry" or json.loads(output) == failed
    assert await receive_notes(place, len(notes)) == notes
    assert (await tool.show(place, "desks/bob"))["fields"] == {"notes": notes}


async def test_a_message_is_not_retried_beside_the_holder_of_its_sender(tool, shared):
    await fail_messages(shared, Post("desks/bob", "a"))
    (failed,) = (await tool.show(shared, "desks/ann"))["failed"]
    async with open_office(shared.store, "web-1") as system:
        await system.ref("desks/ann").ask(Post("porter", "b", DAY), PATIENCE)
        assert "desks/ann is held by web-1" in await tool.fail("retry", shared, "desks/ann", failed["id"])


async def test_an_erasure_drops_the_messages_of_an_actor_to_itself(tool, file):
    await fail_messages(file, Post("desks/ann", "a"), Post("desks/ann", "b", DAY))
    await tool("erase", file, "desks/ann", "--yes")
    assert tool.messages == "erased desks/ann with 2 unsent messages\n"
    assert await read_all(file) == {}


async def test_the_delivery_for_an_erased_key_keeps_the_descendants_that_were_to_stay(tool, file):
    await fail_messages(file, Post("desks/bob", "a"))
    await commit(file, Change("desks/ann/drawer", b"\x80"))
    await tool("erase", file, "desks/ann", "--yes", "--descendants=keep")
    await tool("retry", file, "desks/ann", (await tool.show(file, "desks/ann"))["failed"][0]["id"])
    assert await receive_notes(file, 1) == ["a"]
    assert "desks/ann/drawer" in await tool.list_names(file)


async def test_a_message_for_the_actor_of_one_system_arrives_after_a_move_to_a_file(tool, create_place, file):
    await fail_messages(source := create_place(), Post("porter", "a"))
    (failed,) = (await tool.show(source, "desks/ann"))["failed"]
    assert failed["system"] == "web-1"
    await tool.move(source, file)
    await tool("retry", file, "desks/ann", failed["id"])
    assert await receive_notes(file, 1) == ["a"]
