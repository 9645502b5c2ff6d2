"""A migration that edits a pydantic model gets and keeps what the model's output lacks."""

import copy
import enum
from datetime import datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest
from pydantic import BaseModel, Field, PrivateAttr, SecretStr

from actors import StartFailed, migration
from actors.testing import MemoryStore
from tests.actors.durable.purses import define_class, load, show

PARIS = datetime(2030, 7, 1, 12, tzinfo=ZoneInfo("Europe/Paris"))


class Level(enum.Enum):
    LOW = 1


class Base(BaseModel):
    password_hash: str = Field("", exclude=True)
    pin: SecretStr | None = Field(None, exclude=True)
    joined: datetime | None = None
    visits: list[datetime] = []
    _credit: Decimal = PrivateAttr(Decimal(0))
    _level: Level | None = PrivateAttr(None)
    _notes = PrivateAttr(())


class Old(Base):
    name: str


class New(Base):
    full_name: str

    @pydantic.computed_field
    @property
    def initial(self) -> str:
        return self.full_name[0]


class Strict(New, extra="forbid"):
    pass


class Open(New, extra="allow"):
    pass


def create(name="ann"):
    user = Old(name=name, password_hash=f"hash of {name}", pin="1234", joined=PARIS, visits=[PARIS])
    user._credit, user._level, user._notes = Decimal("1.50"), Level.LOW, ("a", 1)
    return user


def describe(user):
    zones = [str(time.tzinfo) for time in (user.joined, *user.visits)]
    return user.password_hash, user.pin, zones, user.__pydantic_private__, user.model_extra or {}


def rename(user):
    user["full_name"] = user.pop("name")
    return user


def edit(convert, number=1, defaults=True):
    return migration(number, defaults=defaults)(lambda _, saved: {"value": convert(saved["value"])})


@pytest.mark.parametrize("cls", [New, Strict, Open])
@pytest.mark.parametrize("defaults", [True, False])
@pytest.mark.parametrize("convert", [rename, lambda user: rename(copy.deepcopy(user))], ids=["in place", "copied"])
async def test_a_renamed_field_changes_no_other_value(cls, defaults, convert):
    """SEMANTICS 22.15, 22.16"""
    store = MemoryStore()
    await load(store, Old, create())
    for _ in range(2):
        user = await load(store, cls, step=edit(convert, defaults=defaults))
        assert (user.full_name, describe(user)) == ("ann", describe(create()))


async def test_nested_models_keep_their_values_through_several_migrations():
    def define_club(member):
        return pydantic.create_model("Club", members=(dict[str, member], ...))

    store, names = MemoryStore(), ["ann", "bob"]
    old = define_club(Old)
    await load(store, old, old(members={name: create(name) for name in names}))
    first = edit(lambda club: {"members": {name: rename(user) for name, user in club["members"].items()}})
    second = edit(lambda club: {"members": {name.upper(): user for name, user in club["members"].items()}}, 2)
    club = await load(store, define_club(New), first=first, second=second)
    assert [describe(club.members[name.upper()]) for name in names] == [describe(create(name)) for name in names]


async def test_a_migration_reads_and_changes_the_excluded_and_private_values():
    def convert(user):
        assert (user["password_hash"], user["pin"], user["_credit"], user["_level"]) == (
            "hash of ann",
            "1234",
            "1.50",
            1,
        )
        return user | {"password_hash": "new hash", "_credit": "2.5"}

    store = MemoryStore()
    await load(store, Old, create())
    for _ in range(2):
        user = await load(store, Old, step=edit(convert))
        assert (user.password_hash, user._credit) == ("new hash", Decimal("2.5"))
    assert "hash of ann" not in str(await store.scan(""))


async def test_a_later_change_leaves_no_copy_of_an_excluded_value():
    store, step = MemoryStore(), edit(rename)
    await load(store, Old, create())
    user = await load(store, New, step=step)
    user.password_hash = "changed"

    async def receive(self, message):
        self.value = user
        return {}

    await show(store, define_class({"value": New | None}, step=step, receive=receive))
    assert "hash of ann" not in str(await store.scan(""))


@pytest.mark.parametrize("cls", [New, Strict, Open])
@pytest.mark.parametrize("dump", [lambda user: user, BaseModel.model_dump], ids=["model", "model_dump"])
async def test_a_migration_may_return_a_model_or_its_dump(cls, dump):
    store = MemoryStore()
    await load(store, Old, create())
    step = edit(lambda old: dump(cls(full_name=old["name"], password_hash=old["password_hash"], joined=PARIS)))
    for _ in range(2):
        user = await load(store, cls, step=step)
        assert (user.initial, str(user.joined.tzinfo), user.model_extra or {}) == ("a", "Europe/Paris", {})
        assert user.password_hash == ("" if dump is BaseModel.model_dump else "hash of ann")


async def test_a_mistyped_private_attribute_is_refused():
    store = MemoryStore()
    await load(store, Old, create())
    with pytest.raises(StartFailed, match=r"returns value\._credits, which"):
        await load(store, Old, step=edit(lambda user: {"_credits": user.pop("_credit"), **user}))


async def test_a_model_that_is_edited_in_an_event_keeps_its_values():
    def define_version(cls, **members):
        joined = msgspec.defstruct("Joined", [("user", cls)])

        def apply(self, event: joined):
            self.notes.append(repr(describe(event.user)))

        async def receive(self, message):
            if message.amount:
                self.context.record(joined(create()))
            return {"notes": self.notes}

        return define_class({"notes": list[str]}, apply=apply, receive=receive, **members)

    store = MemoryStore()
    before = await show(store, define_version(Old), 1)
    step = migration(1, events=True, defaults=True)(lambda _, name, data: [(name, {"user": rename(data["user"])})])
    assert await show(store, define_version(New, step=step)) == before
