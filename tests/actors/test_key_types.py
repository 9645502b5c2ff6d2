"""A constructor gets its key as the ``int`` or ``UUID`` that it asks for."""

from functools import partial
from typing import Annotated, Any, NewType
from uuid import UUID

import pytest

from actors import Actor, Ask, Down, Durable, Keyed, System
from actors.testing import MemoryStore, SharedMemoryStore

ID = UUID(int=0xABC)
type Number = NewType("UserId", int)


class Visit(Ask[tuple[str, int]]):
    pass


def define_user(annotation):
    class User(Actor):
        visits: Durable[int] = 0

        def __init__(self, key: annotation, step: int = 1) -> None:
            self.key, self.step = key, step

        async def receive(self, message: Visit):
            self.visits += self.step
            return repr(self.key), self.visits

    return User


async def visit(store, factory, key):
    async with System("web", store=store) as system:
        return await (await system.spawn(Keyed(factory), name="users")).of(key).ask(Visit())


@pytest.mark.parametrize(
    ("annotation", "key", "expected"),
    [
        *((hint, 7, 7) for hint in (int, "int", Number, Annotated[int, "ID"])),
        *((hint, 7, "7") for hint in (str, Any, int | str, float, bool, "Missing")),
        (int, "-7", -7),
        (UUID, ID, ID),
        (UUID, str(ID), ID),
    ],
)
async def test_the_key_has_the_type_of_its_annotation_or_is_a_string(annotation, key, expected):
    """SEMANTICS 21.7"""
    user = define_user(annotation)
    for factory in (user, partial(user, step=1)):
        assert await visit(MemoryStore(), factory, key) == (repr(expected), 1)


@pytest.mark.parametrize("create_store", [MemoryStore, SharedMemoryStore])
@pytest.mark.parametrize(
    ("annotation", "key", "value"),
    [(int, "007", 7), (int, "+7", 7), (int, "1_0", 10), (int, "٧", 7), (int, "ann", "ann"), (UUID, ID.hex, ID)],
)
async def test_a_key_in_an_unusual_form_is_refused_unless_it_is_stored(annotation, key, value, create_store):
    """SEMANTICS 21.7"""
    store = create_store()
    with pytest.raises(Down, match=f"is not the usual text of its type {annotation.__name__}"):
        await visit(store, define_user(annotation), key)
    await visit(store, define_user(str), key)
    assert await visit(store, define_user(annotation), key) == (repr(value), 2)
