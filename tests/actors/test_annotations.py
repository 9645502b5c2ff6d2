"""Annotations that name classes which only type checkers import, and classes that a notebook defines again."""

import sys
import types

import pytest

from actors import ActorError, Keyed, Refused, StartFailed, System
from actors.testing import MemoryStore
from tests.actors.cast import Total

HEAD = """
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar
from pydantic import BaseModel
from actors import Actor, Ask, Durable, Refused, Tell
if TYPE_CHECKING:
    from sqlite3 import Connection
"""


@pytest.fixture(params=["from __future__ import annotations\n", ""], ids=["as text", "lazy"])
def run_cell(request, monkeypatch):
    """Runs code in one module, as the cells of a notebook do."""
    module = types.ModuleType("cells")
    monkeypatch.setitem(sys.modules, module.__name__, module)

    def run(code):
        exec(request.param + HEAD + code, vars(module))
        return module

    return run


async def test_annotations_that_the_library_does_not_need_may_be_unknown(run_cell):
    """SEMANTICS 1.17"""
    cells = run_cell("""
class Count(Ask[int]):
    fails: bool = False

@dataclass
class Counted:
    by: int

class Busy(Refused):
    def __init__(self, connection: Connection | None = None) -> None:
        super().__init__("busy")

class Repository(Actor):
    connection: Connection | None = None
    shared: ClassVar[list[Connection]] = []
    count: Durable[int] = 0

    def __init__(self, key: str, connection: Connection | None = None) -> None:
        pass

    def apply(self, event: Counted, connection: Connection | None = None) -> None:
        self.count += event.by

    async def receive(self, message: Count) -> int | Connection:
        if message.fails:
            raise Busy()
        self.context.record(Counted(1))
        return self.count
""")
    store = MemoryStore()
    for run in (1, 2):
        async with System(store=store) as system:
            repository = (await system.spawn(Keyed(cells.Repository), name="repositories")).of("a")
            assert await repository.ask(cells.Count()) == run
            with pytest.raises(cells.Busy):
                await repository.ask(cells.Count(fails=True))
            with pytest.raises(Refused, match="has no case"):
                await repository.ask(Total())


async def test_an_annotation_that_raises_affects_no_other(run_cell):
    """SEMANTICS 1.17"""
    cells = run_cell("""
class Count(Ask[int]):
    pass

def define_class():
    class Counter(Actor):
        log: "Connection" | None = None
        pool: None | "Connection"[int] = None
        note: "any sentence, even this one" = ""
        broken: int.missing = 0
        count: Durable[int] = 0

        def __init__(self, key: int, log: "Connection" | None = None) -> None:
            self.step = key

        async def receive(self, message: Count) -> "Connection" | int:
            self.count += self.step
            return self.count

    return Counter
""")
    store = MemoryStore()
    for total in (7, 14):
        async with System(store=store) as system:
            counter = (await system.spawn(Keyed(cells.define_class()), name="counters")).of(7)
            assert await counter.ask(cells.Count()) == total
            with pytest.raises(Refused, match="has no case"):
                await counter.ask(Total())


ALIASES = """
from typing import Annotated, Final, NewType
from actors import LargeDict

type Stored[T] = Durable[T]
type Table[K, V = str] = LargeDict[K, V]
type History = Table[int]
type Kept = Stored[Annotated[History, "entries"]]
type Unknown = Durable[Connection]
Texts = NewType("Texts", dict[int, str])

class Add(Ask[int]):
    pass

class Base[T](Actor):
    async def receive(self, message: Add) -> int:
        self.entries[len(self.entries)] = "text"
        return len(self.entries)

class Holder[T](Base[T]):
    entries: Stored[T]
"""


@pytest.mark.parametrize(
    "definition",
    [
        *(
            f"(Base): entries: {hint}"
            for hint in ("Stored[Texts]", "Durable[History]", "Kept", "Final[Kept]", "'Kept'")
        ),
        "(Holder[History]): pass",
    ],
)
async def test_a_field_is_stored_however_its_annotation_reaches_durable(run_cell, definition):
    """SEMANTICS 1.17"""
    cells, store = run_cell(f"{ALIASES}\nclass Chat{definition}"), MemoryStore()
    for count in (1, 2):
        async with System(store=store) as system:
            assert await (await system.spawn(cells.Chat, name="chat")).ask(cells.Add()) == count


@pytest.mark.parametrize(
    "line",
    [
        *(f"entries: {hint}" for hint in ("Stored[Connection]", "Unknown", "Kept | None", "list[Stored[int]]")),
        "entries: ClassVar[Kept]",
        "entries = Stored[int]",
    ],
)
async def test_a_durable_alias_that_cannot_be_stored_is_refused(run_cell, line):
    """SEMANTICS 1.17"""
    cells = run_cell(f"{ALIASES}\nclass Chat(Base): {line}")
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match=r"Chat\.entries (must be known|looks durable)"):
            await system.spawn(cells.Chat, name="chat")


async def test_an_unknown_name_in_a_durable_field_or_a_message_is_refused(run_cell):
    """SEMANTICS 1.17"""
    cells = run_cell("""
class Keeper(Actor):
    connection: Durable[Connection | None] = None

class Use(Tell):
    number: int
    connection: Connection | None
""")
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match=r"Keeper\.connection must be known at run time.*Connection"):
            await system.spawn(cells.Keeper, name="keeper")
        with pytest.raises(ActorError, match=r"Use\.connection cannot be packed.*Connection"):
            await system.ref("nobody").tell(cells.Use(1, None))


DEFINITIONS = {
    "Put": "class Put(Ask[None]): pass\n",
    "Item": "@dataclass\nclass Item: name: str\n",
    "Model": "class Model(BaseModel): name: str\n",
    "Event": "@dataclass\nclass Event: name: str\n",
}
SHELF = """
class Shelf(Actor):
    items: Durable[list[Item]]
    models: Durable[list[Model]]

    def apply(self, event: Event) -> None:
        pass

    async def receive(self, message: Put) -> None:
        self.items.append(Item("a"))
        self.models.append(Model(name="a"))
        self.context.record(Event("a"))
"""


@pytest.mark.parametrize("name", DEFINITIONS)
async def test_a_class_that_was_defined_again_is_named_with_a_remedy_that_works(run_cell, name):
    cells = run_cell("".join(DEFINITIONS.values()) + SHELF)
    async with System(store=MemoryStore()) as system:
        shelf = await system.spawn(cells.Shelf, name="old")
        run_cell(DEFINITIONS[name])
        with pytest.raises(ActorError, match=f"{name} was defined again.*define the classes that refer to it again"):
            await shelf.ask(cells.Put())
        await (await system.spawn(run_cell(SHELF).Shelf, name="new")).ask(cells.Put())


async def test_a_tell_of_a_class_that_was_defined_again_is_logged(run_cell, caplog, unconfigured):
    cells = run_cell("".join(DEFINITIONS.values()) + SHELF)
    async with System(store=MemoryStore()) as system:
        shelf = await system.spawn(cells.Shelf, name="shelf")
        await shelf.tell(run_cell("class Put(Tell): pass").Put())
        await system.idle()
    assert "Put was defined again" in caplog.text


@pytest.mark.parametrize("reply", ['"list[Text | Call]"', 'list["Text | Call"]', 'list[Union["Text", "Call"]]'])
async def test_a_reply_type_in_quotes_may_name_classes_that_are_defined_later(run_cell, reply):
    cells = run_cell(f"""
from typing import Union

class Read(Ask[{reply}]):
    pass

class ReadAll(Read):
    pass

class Lost(Ask["Missing"]):
    pass

class Text(BaseModel):
    content: str

@dataclass
class Call:
    content: str

class Chat(Actor):
    async def receive(self, message: Read) -> list[Text | Call]:
        return [Text(content="a"), Call("b")]
""")
    async with System() as system:
        chat = await system.spawn(cells.Chat)
        for message in (cells.Read(), cells.ReadAll()):
            assert await chat.ask(message) == [cells.Text(content="a"), cells.Call("b")]
        with pytest.raises(ActorError, match=r"Lost cannot be packed.*Missing"):
            await chat.ask(cells.Lost())


@pytest.mark.parametrize("name", ["Decorated", "Inheriting"])
async def test_a_decorated_or_generic_receive_gets_messages_outside_its_annotation(run_cell, name):
    """SEMANTICS 1.9"""
    cells = run_cell("""
import functools

class Ping(Ask[int]):
    pass

def trace(method):
    @functools.wraps(method)
    async def call(*args, **kwargs):
        return await method(*args, **kwargs)

    return call

class Decorated(Actor):
    @trace
    async def receive(self, message: Ping) -> int:
        return 1

class Base[M: Ping](Actor):
    async def receive(self, message: M) -> int:
        return 1

class Inheriting(Base[Ping]):
    pass
""")
    async with System() as system:
        assert await (await system.spawn(getattr(cells, name))).ask(Total()) == 1


async def test_a_reply_whose_type_variable_has_no_argument_is_exact_or_refused(run_cell):
    """SEMANTICS 1.17"""
    cells = run_cell("""
from typing import Any, AnyStr

class Echo(Ask[AnyStr]):
    value: Any

class User(BaseModel):
    name: str

class Get[T: BaseModel](Ask[T]):
    pass

class GetUser(Get[User]):
    pass

class Server(Actor):
    async def receive(self, message: Echo | Get):
        return message.value if isinstance(message, Echo) else User(name="ann")
""")
    async with System() as system:
        server = await system.spawn(cells.Server)
        assert [await server.ask(cells.Echo(value)) for value in ("a", b"a")] == ["a", b"a"]
        assert await server.ask(cells.GetUser()) == cells.User(name="ann")
        with pytest.raises(ActorError, match=r"Get reply cannot be packed.*User.*name its type in the annotation"):
            await server.ask(cells.Get())
