"""A model keeps its unlisted values, and those of other versions of its class. SEMANTICS 22.14, 22.15"""

import dataclasses
from collections import deque
from datetime import datetime
from decimal import Decimal
from typing import Any, get_origin
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest

from actors import Down, LargeDict, StartFailed, migration
from actors.testing import MemoryStore
from tests.actors.durable.holder import act, define_actor, write_value

PARIS = datetime(2027, 7, 1, tzinfo=ZoneInfo("Europe/Paris"))
SECRET = pydantic.SecretStr("hunter2")
ANY = {"arbitrary_types_allowed": True}


def exclude(annotation, default=None):
    return annotation, pydantic.Field(default, exclude=True)


def define(class_name="User", private=None, config=None, validators=None, **fields):
    """A version of a model. ``private`` is the annotation of the private attribute ``_own``."""
    fields = {"name": (str, ""), **fields}
    namespace = {name: default for name, (_, default) in fields.items()} | (validators or {})
    annotations = {name: annotation for name, (annotation, _) in fields.items()}
    if private is not None:
        namespace["_own"], annotations["_own"] = None, private
    namespace |= {"__annotations__": annotations, "__module__": __name__, "model_config": config or {}}
    return type(pydantic.BaseModel)(class_name, (pydantic.BaseModel,), namespace)


def define_record(*names):
    return dataclasses.make_dataclass("Address", [(name, str, "") for name in names], module=__name__)


class Place:
    """Where a durable field has a model."""

    def __init__(self, annotate, wrap, find):
        self.annotate, self.wrap, self.find = annotate, wrap, find

    async def write(self, user):
        store, annotation = MemoryStore(), self.annotate(type(user))
        await write_value(store, annotation, self.wrap(annotation, user), self.build_initial(annotation))
        return store

    def build_initial(self, annotation):
        return {} if get_origin(annotation) is LargeDict else None

    async def visit(self, store, cls, action=lambda user: None, **members):
        found, annotation = [], self.annotate(cls)

        def handle(actor):
            found.append(self.find(actor.value))
            action(found[0])

        await act(store, define_actor(annotation, self.build_initial(annotation), handle, **members))
        return found[0]

    async def rename(self, store, cls):
        for name in ("bob", "cy"):
            await self.visit(store, cls, lambda user, name=name: setattr(user, "name", name))


def build_team(annotation, **fields):
    return annotation.__args__[0](**fields)


PLACES = {
    "alone": Place(lambda cls: cls | None, lambda _, user: user, lambda value: value),
    "list": Place(lambda cls: list[cls] | None, lambda _, user: [user], lambda value: value[0]),
    "large": Place(lambda cls: LargeDict[str, cls], lambda _, user: {"ann": user}, lambda value: value["ann"]),
    "model": Place(
        lambda cls: define("Team", lead=(cls | None, None)) | None,
        lambda annotation, user: build_team(annotation, lead=user),
        lambda value: value.lead,
    ),
    "model-dict-list": Place(
        lambda cls: define("Team", groups=(dict[str, list[cls]], {})) | None,
        lambda annotation, user: build_team(annotation, groups={"all": [user]}),
        lambda value: value.groups["all"][0],
    ),
}


@pytest.fixture(params=PLACES)
def place(request):
    return PLACES[request.param]


def build(cls, own=None, **fields):
    user = cls(name="ann", **fields)
    if own is not None:
        user._own = own
    return user


@pytest.mark.parametrize("extra", ["ignore", "allow", "forbid"])
async def test_an_older_class_keeps_all_that_a_newer_model_has(place, extra):
    config = {"extra": extra}
    token = exclude(pydantic.SecretStr | None)
    newer = define(private=int | None, config=config, note=(str, ""), token=token)
    store = await place.write(build(newer, 5, note="new", token=SECRET))
    await place.rename(store, define(config=config))
    user = await place.visit(store, newer)
    assert (user.name, user.note, user.token, user._own) == ("cy", "new", SECRET, 5)


async def test_an_older_class_keeps_the_zone_of_a_newer_field_and_whether_it_is_set(place):
    newer = define(at=(datetime | None, None), note=(str, ""))
    store = await place.write(build(newer, at=PARIS))
    await place.rename(store, define())
    user = await place.visit(store, newer)
    assert (user.at.tzinfo, user.model_fields_set) == (PARIS.tzinfo, {"name", "at"})


async def test_an_older_class_shows_no_unlisted_value_of_a_newer_model(place):
    store = await place.write(build(define(private=int | None, token=exclude(str, "")), 5, token="t"))
    older = define(config={"extra": "allow"})
    await place.rename(store, older)
    assert (await place.visit(store, older)).model_dump() == {"name": "cy"}


async def test_the_unlisted_values_of_a_newer_model_move_with_their_item():
    newer, store = define(private=int | None, token=exclude(str, "")), MemoryStore()
    await write_value(store, list[newer], [build(newer, number, token=str(number)) for number in (1, 2, 3)], [])
    await act(store, define_actor(list[define()], [], lambda actor: setattr(actor, "value", actor.value[:0:-1])))
    users = []
    await act(store, define_actor(list[newer], [], lambda actor: users.extend(actor.value)))
    assert [(user.token, user._own) for user in users] == [("3", 3), ("2", 2)]


@pytest.mark.parametrize("change", ["type", "record", "name"])
async def test_unlisted_values_survive_a_change_of_another_field(place, change):
    token, address = exclude(str, ""), define_record("street")
    before = define(private=int | None, token=token, age=(int, 0), home=(address | None, None))
    store = await place.write(build(before, 5, token="t", age=3, home=address("Main")))
    age = (float if change == "type" else int, 0)
    home = (define_record("street", "city") | None if change == "record" else address | None, None)
    fields = {"age": age} if change == "name" else {"age": age, "home": home}
    after = define("Member" if change == "name" else "User", private=int | None, token=token, **fields)
    await place.rename(store, after)
    user = await place.visit(store, after)
    assert (user.name, user.age, user.token, user._own) == ("cy", 3, "t", 5)


async def test_an_excluded_field_survives_a_change_of_its_type(place):
    store = await place.write(build(define(token=exclude(str, "")), token="hunter2"))
    assert (await place.visit(store, define(token=exclude(pydantic.SecretStr | None)))).token == SECRET


async def test_a_record_in_an_unlisted_value_can_get_a_field(place):
    before, after = define_record("street"), define_record("street", "city")
    cls = define(private=before | None, home=exclude(before | None))
    store = await place.write(build(cls, before("Own"), home=before("Main")))
    user = await place.visit(store, define(private=after | None, home=exclude(after | None)))
    assert (user.home, user._own) == (after("Main"), after("Own"))


async def test_an_unlisted_value_that_does_not_fit_its_new_type_refuses_the_start_without_showing_itself(place):
    before = define(token=exclude(str, ""))
    store = await place.write(build(before, token="hunter2"))
    with pytest.raises(StartFailed, match=r"User\.token does not fit its type") as raised:
        await place.visit(store, define(token=exclude(int, 0)))
    assert "hunter2" not in str(raised.value)
    assert (await place.visit(store, before)).token == "hunter2"


async def test_a_validator_that_has_come_to_object_does_not_cost_the_unlisted_values(place):
    def refuse(cls, name):
        raise ValueError("too late")

    store = await place.write(build(define(token=exclude(str, "")), token="t"))
    validators = {"refuse": pydantic.field_validator("name")(refuse)}
    assert (await place.visit(store, define(validators=validators, token=exclude(str | None)))).token == "t"


@pytest.mark.parametrize("name", ["home", "_own"])
async def test_a_save_is_refused_if_a_record_in_an_unlisted_value_has_an_unknown_field(name):
    def define_holder(record):
        return define(private=record | None) if name == "_own" else define(home=exclude(record | None))

    place, newer, older = PLACES["alone"], define_record("street", "city"), define_record("street")
    user = build(define_holder(newer))
    setattr(user, name, newer("Main", "Rome"))
    store = await place.write(user)
    with pytest.raises(Down, match=rf"{name}.city.*delete it in a migration"):
        await place.rename(store, define_holder(older))
    assert getattr(await place.visit(store, define_holder(newer)), name) == newer("Main", "Rome")

    @migration(1, defaults=True)
    def delete_city(self, saved):
        del saved["value"][name]["city"]
        return saved

    user = await place.visit(store, define_holder(older), lambda user: setattr(user, "name", "bob"), step=delete_city)
    assert getattr(user, name) == older("Main")


async def test_a_migration_converts_an_excluded_field_that_does_not_fit():
    @migration(1, defaults=True)
    def measure(self, saved):
        saved["value"]["token"] = len(saved["value"]["token"])
        return saved

    store = await PLACES["alone"].write(build(define(token=exclude(str, "")), token="abc"))
    assert (await PLACES["alone"].visit(store, define(token=exclude(int, 0)), step=measure)).token == 3


async def test_a_newly_built_model_does_not_get_the_unlisted_values_of_the_one_that_it_replaces():
    newer, older = define(private=int | None, token=exclude(str, "")), define()
    for annotation, wrap in (
        (lambda cls: cls | None, lambda user: user),
        (lambda cls: list[cls] | None, lambda u: [u]),
    ):
        store, found = MemoryStore(), []
        await write_value(store, annotation(newer), wrap(build(newer, 5, token="of ann")))
        await write_value(store, annotation(older), wrap(older(name="bob")))
        await act(store, define_actor(annotation(newer), None, lambda actor, found=found: found.append(actor.value)))
        assert found == [wrap(newer(name="bob"))]


async def test_a_copy_of_a_model_gets_its_unlisted_values():
    newer, older = define(private=int | None, age=(int, 0), token=exclude(str, "")), define(age=(int, 0))
    store = await PLACES["alone"].write(build(newer, 5, token="t"))

    def copy(actor):
        actor.value = actor.value.model_copy(update={"age": 2})

    await act(store, define_actor(older | None, None, copy))
    assert await PLACES["alone"].visit(store, newer) == build(newer, 5, age=2, token="t")


async def test_the_validator_of_a_changed_parent_gets_plain_data():
    def rename(cls, data):
        lead = data.get("lead")
        return {"lead": {"name": lead["name"], "years": lead["age"]}} if "age" in lead else data

    before, after = define(private=int | None, age=(int, 0)), define(private=int | None, years=(int, 0))
    team = define("Team", lead=(before, ...))
    store = await PLACES["alone"].write(team(lead=build(before, 5, age=3)))
    validators = {"rename": pydantic.model_validator(mode="before")(rename)}
    team = await PLACES["alone"].visit(store, define("Team", validators=validators, lead=(after, ...), size=(int, 0)))
    assert (team.lead.years, team.lead._own) == (3, 5)


async def test_a_field_can_get_another_model_class_while_the_earlier_one_is_still_used():
    user, admin = define(private=int | None), define("Admin", private=int | None)
    team = define("Team", lead=(user, ...), member=(user, ...))
    store = await PLACES["alone"].write(team(lead=build(user, 1), member=build(user, 2)))
    team = await PLACES["alone"].visit(store, define("Team", lead=(admin, ...), member=(user, ...)))
    assert (team.lead, team.member) == (build(admin, 1), build(user, 2))


def define_member(age, **options):
    return define(age=(age, 0), token=exclude(str, ""), config={"frozen": True}, **options)


def define_team(members, **validators):
    """pydantic cannot dump a set of models without a serializer."""
    write = pydantic.field_serializer("members")(lambda self, members: [each.model_dump() for each in members])
    return define("Team", validators={"write": write, **validators}, members=(members, ...))


async def write_members(collection, names):
    before = define_member(int)
    team = define_team(collection[before])
    members = [before(name=name, token=f"{name}{position}") for position, name in enumerate(names)]
    return await PLACES["alone"].write(team(members=members))


async def test_the_members_of_a_set_keep_their_own_excluded_fields():
    store, after = await write_members(frozenset, "abcdef"), define_member(float)
    team = await PLACES["alone"].visit(store, define_team(frozenset[after]))
    assert all(after(name=name, token=f"{name}{position}") in team.members for position, name in enumerate("abcdef"))


async def test_the_items_that_a_validator_reorders_keep_their_own_excluded_fields():
    store, after = await write_members(list, "abc"), define_member(float)
    validators = {"reverse": pydantic.field_validator("members")(lambda cls, members: members[::-1])}
    team = await PLACES["alone"].visit(store, define_team(list[after], **validators))
    assert [member.token for member in team.members] == ["c2", "b1", "a0"]


async def test_an_item_that_a_validator_changes_keeps_its_excluded_field():
    store = await write_members(list, "ab")
    after = define_member(float, validators={"shout": pydantic.field_validator("name")(lambda cls, name: name.upper())})
    team = await PLACES["alone"].visit(store, define("Team", members=(list[after], ...)))
    assert [member.token for member in team.members] == ["a0", "b1"]


async def test_members_of_a_set_that_differ_only_in_an_excluded_field_refuse_a_changed_class():
    store = await write_members(frozenset, "aa")
    with pytest.raises(StartFailed, match="instances of User, and it is unclear"):
        await PLACES["alone"].visit(store, define_team(frozenset[define_member(float)]))


@pytest.mark.parametrize(
    ("annotation", "value"),
    [(datetime, PARIS), (deque[int], deque([1], 3)), (dict[str, Any], {"price": Decimal("1.5"), "pair": (1, 2)})],
)
async def test_an_excluded_field_stays_exact_and_is_not_validated_again_if_its_type_widens(annotation, value):
    def refuse(cls, value):
        assert value is None
        return value

    store = await PLACES["alone"].write(build(define(token=exclude(annotation)), token=value))
    after = define(validators={"refuse": pydantic.field_validator("token")(refuse)}, token=exclude(annotation | None))
    assert repr((await PLACES["alone"].visit(store, after)).token) == repr(value)


async def test_a_changed_record_in_an_untyped_private_attribute_keeps_its_class():
    def define_stats(*names):
        return msgspec.defstruct("Stats", [(name, int, 0) for name in names], rename="camel", module=__name__)

    before, after = define_stats("login_count"), define_stats("login_count", "last_port")
    store = await PLACES["alone"].write(
        build(define(private=dict, stats=(before | None, None), config=ANY), {1: before(7)})
    )
    user = await PLACES["alone"].visit(store, define(private=dict, stats=(after | None, None), config=ANY))
    assert user._own == {1: after(7)}


async def test_an_excluded_field_does_not_appear_in_a_dict_that_takes_the_place_of_its_model():
    user = define(token=exclude(str, ""))
    store = await PLACES["alone"].write(define("Team", lead=(user, ...))(lead=build(user, token="t")))
    team = await PLACES["alone"].visit(store, define("Team", lead=(dict[str, str], ...)))
    assert team.lead == {"name": "ann"}


async def test_the_copy_of_one_of_two_equal_items_gets_the_unknown_data_of_that_item():
    def define_list(**options):
        return define("Team", lead=(define(**options), ...), size=(int, 0), **options)

    newer, store = define_list(private=int | None), MemoryStore()
    user = newer.model_fields["lead"].annotation
    await write_value(store, list[newer], [build(newer, number, lead=build(user, -number)) for number in (1, 2)], [])

    def copy_first(actor):
        actor.value[0] = actor.value[0].model_copy(update={"size": 9})

    await act(store, define_actor(list[define_list()], [], copy_first))
    teams = []
    await act(store, define_actor(list[newer], [], lambda actor: teams.extend(actor.value)))
    assert [(team.size, team._own, team.lead._own) for team in teams] == [(9, 1, -1), (0, 2, -2)]


def define_sorted_team(address, **member_fields):
    member = define(home=(address, ...), **member_fields)
    sort = pydantic.field_validator("members")(lambda cls, members: sorted(members, key=lambda each: each.home.street))
    return define("Team", validators={"sort": sort}, members=(list[member], [])), member


async def test_sorted_items_that_differ_only_inside_a_record_keep_their_own_excluded_fields():
    before = define_record("street")
    team_class, member = define_sorted_team(before, token=exclude(str, ""))
    team = team_class()
    team.members += [member(home=before(street), token=street) for street in "zma"]
    store = await PLACES["alone"].write(team)
    after, _ = define_sorted_team(define_record("street", "city"), token=exclude(str, ""))
    team = await PLACES["alone"].visit(store, after)
    assert [(each.home.street, each.token) for each in team.members] == [("a", "a"), ("m", "m"), ("z", "z")]


async def test_an_older_class_whose_validator_sorts_a_list_keeps_the_newer_data_with_its_items():
    address = define_record("street", "city")
    newer, member = define_sorted_team(address, token=exclude(str, ""), note=(str, ""))
    team = newer()
    team.members += [member(home=address(street, street), token=street, note=street) for street in "zma"]
    store = await PLACES["alone"].write(team)
    await PLACES["alone"].rename(store, define_sorted_team(define_record("street"))[0])
    team = await PLACES["alone"].visit(store, newer)
    assert [each.home.street + each.home.city + each.token + each.note for each in team.members] == [
        "aaaa",
        "mmmm",
        "zzzz",
    ]


async def test_the_items_that_a_validator_drops_leave_the_others_their_excluded_fields():
    store = await write_members(list, "abc")
    drop = pydantic.field_validator("members")(lambda cls, members: members[1:])
    team = await PLACES["alone"].visit(store, define_team(list[define_member(float)], drop=drop))
    assert [member.token for member in team.members] == ["b1", "c2"]


async def test_a_start_is_refused_if_the_validator_of_a_list_changes_items_that_have_excluded_fields():
    def shout(cls, members):
        return [member.model_copy(update={"name": member.name.upper()}) for member in members]

    store = await write_members(list, "ab")
    team = define_team(list[define_member(float)], shout=pydantic.field_validator("members")(shout))
    with pytest.raises(StartFailed, match="convert them in a migration"):
        await PLACES["alone"].visit(store, team)

    @migration(1, defaults=True)
    def convert(self, saved):
        for member in saved["value"]["members"]:
            member["name"] = member["name"].upper()
        return saved

    members = (await PLACES["alone"].visit(store, team, step=convert)).members
    assert [(member.name, member.token) for member in members] == [("A", "a0"), ("B", "b1")]


async def test_an_index_that_validation_builds_again_has_the_same_objects_as_the_fields():
    def define_order(address):
        def index(self, _):
            self._own = {each.street: each for each in self.homes}

        return define(private=dict[str, address], homes=(list[address], []), validators={"model_post_init": index})

    before = define_record("street")
    store = await PLACES["alone"].write(define_order(before)(homes=[before("Main")]))
    order = await PLACES["alone"].visit(store, define_order(define_record("street", "city")))
    assert order._own["Main"] is order.homes[0]


async def test_a_default_that_a_read_has_added_inside_a_private_attribute_refuses_no_save():
    place, older, newer = PLACES["alone"], define_record("street"), define_record("street", "city")
    store = await place.write(build(define(private=older | None), older("Main")))
    await place.visit(store, define(private=newer | None))
    await place.rename(store, define(private=older | None))
    assert (await place.visit(store, define(private=newer | None)))._own == newer("Main")


async def test_models_that_a_validator_moves_between_fields_keep_their_own_excluded_fields():
    def swap(cls, data):
        return data if "size" in data else {"first": data["second"], "second": data["first"], "size": 2}

    user = define(token=exclude(str, ""))
    fields = {"first": (user, ...), "second": (user, ...)}
    team = define("Team", **fields)(first=user(name="a", token="a"), second=user(name="b", token="b"))
    store, validators = await PLACES["alone"].write(team), {"swap": pydantic.model_validator(mode="before")(swap)}
    team = await PLACES["alone"].visit(store, define("Team", validators=validators, size=(int, 0), **fields))
    assert [(each.name, each.token) for each in (team.first, team.second)] == [("b", "b"), ("a", "a")]


async def test_models_that_a_validator_moves_between_keys_keep_their_own_excluded_fields():
    def swap(cls, members):
        return dict(zip(members, reversed(members.values()), strict=True))

    before, after = define_member(int), define_member(float)
    members = {name: before(name=name, token=name) for name in "ab"}
    store = await PLACES["alone"].write(define("Team", members=(dict[str, before], ...))(members=members))
    validators = {"swap": pydantic.field_validator("members")(swap)}
    team = await PLACES["alone"].visit(store, define("Team", validators=validators, members=(dict[str, after], ...)))
    assert [(each.name, each.token) for each in team.members.values()] == [("b", "b"), ("a", "a")]


async def test_a_model_that_the_validator_of_its_parent_edits_keeps_its_excluded_field():
    before, after = define_member(int), define_member(float)
    store = await PLACES["alone"].write(define("Team", lead=(before, ...))(lead=before(name="a", token="t")))
    shout = pydantic.field_validator("lead")(lambda cls, lead: lead.model_copy(update={"name": lead.name.upper()}))
    team = await PLACES["alone"].visit(store, define("Team", validators={"shout": shout}, lead=(after, ...)))
    assert (team.lead.name, team.lead.token) == ("A", "t")


async def test_a_key_with_a_control_character_does_not_cost_the_newer_fields_of_other_entries():
    newer, older, store, found = define_record("street", "city"), define_record("street"), MemoryStore(), {}
    await write_value(store, dict[str, newer], {"a": newer("Main", "Rome")}, {})
    await act(store, define_actor(dict[str, older], {}, lambda actor: actor.value.update({"\0exact x": older("New")})))
    await act(store, define_actor(dict[str, newer], {}, lambda actor: found.update(actor.value)))
    assert found == {"a": newer("Main", "Rome"), "\0exact x": newer("New")}
