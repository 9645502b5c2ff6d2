"""Generates chains of three to five versions of a class, and compares their answers with a plain model.

The model applies each migration to the values that the actor has reported.
"""

import copy
import dataclasses
import random
import uuid
from itertools import groupby
from typing import NamedTuple

import msgspec
import pydantic

from actors import Actor, Ask, Durable, System, migration
from actors.testing import MemoryStore

SCOPES = ("top", "plan", "lines")
GENERATED = object()


class Visit(Ask[dict]):
    writes: bool


class Edit(NamedTuple):
    """Converts the field ``old`` of a scope to the field ``new``."""

    scope: str
    old: str
    new: str
    convert: object
    style: object
    old_default: object = None


def by_in(data, edit):
    if edit.old in data:
        data[edit.new] = edit.convert(data.pop(edit.old))
    return data


def by_get(data, edit):
    if data.get(edit.old) is not None:
        data[edit.new] = edit.convert(data[edit.old])
        del data[edit.old]
    return data


def by_pop(data, edit):
    if (value := data.pop(edit.old, None)) is not None:
        data[edit.new] = edit.convert(value)
    return data


def by_setdefault(data, edit):
    if edit.old in data:
        data.setdefault(edit.new, edit.convert(data.pop(edit.old)))
    return data


def by_try(data, edit):
    try:
        value = data.pop(edit.old)
    except KeyError:
        return data
    return data | {edit.new: edit.convert(value)}


def by_copy(data, edit):
    return by_in(dict(data), edit)


def by_deepcopy(data, edit):
    return by_pop(copy.deepcopy(data), edit)


def by_comprehension(data, edit):
    return dict((edit.new, edit.convert(item)) if key == edit.old else (key, item) for key, item in data.items())


def by_fallback(data, edit):
    if edit.new not in data:
        data[edit.new] = edit.convert(data.pop(edit.old, edit.old_default))
    return data


def by_type(data, edit):
    if isinstance(data.get(edit.old), int):
        data[edit.old] = edit.convert(data[edit.old])
    return data


def by_filling(data, edit):
    if edit.new not in data:
        data[edit.new] = edit.convert(data[edit.old])
    return data


RENAMINGS = (by_in, by_get, by_pop, by_setdefault, by_try, by_copy, by_deepcopy, by_comprehension)


def apply_edits(state, edits):
    for edit in edits:
        if edit.scope == "top":
            state = edit.style(state, edit)
        elif edit.scope == "plan":
            state["plan"] = edit.style(state["plan"], edit)
        else:
            state["lines"] = [edit.style(line, edit) for line in state["lines"]]
    return state


def create_id():
    return uuid.uuid4().hex


def define_record(kind, name, defaults):
    factory = {"dataclass": dataclasses.field, "struct": msgspec.field, "model": pydantic.Field}[kind]
    fields = [
        (key, str, factory(default_factory=create_id)) if default is GENERATED else (key, type(default), default)
        for key, default in defaults.items()
    ]
    if kind == "model":
        return pydantic.create_model(name, **{key: (type_, default) for key, type_, default in fields})
    return (dataclasses.make_dataclass if kind == "dataclass" else msgspec.defstruct)(name, fields)


def define_version(kind, schema, migrations):
    plan, line = (define_record(kind, scope.title(), schema[scope]) for scope in ("plan", "lines"))
    top = schema["top"]

    def initialize(self):
        vars(self).update({name: create_id() for name in top if top[name] is GENERATED})

    async def receive(self, message: Visit):
        if message.writes:
            self.visits += 1
            self.lines.append(line())
            for scope, part in (("top", self), ("plan", self.plan), ("lines", self.lines[0])):
                for name in schema[scope]:
                    if name.startswith("amount"):
                        setattr(part, name, getattr(part, name) + (1 if type(getattr(part, name)) is int else "1"))
        shown = {name: getattr(self, name) for name in ("visits", *top)}
        shown["plan"] = {name: getattr(self.plan, name) for name in schema["plan"]}
        return shown | {"lines": [{name: getattr(item, name) for name in schema["lines"]} for item in self.lines]}

    types = {name: str if default is GENERATED else type(default) for name, default in top.items()}
    types |= {"visits": int, "plan": plan, "lines": list[line]}
    members = {name: default for name, default in top.items() if default is not GENERATED}
    members |= {"__annotations__": {name: Durable[type_] for name, type_ in types.items()}}
    return type("Customer", (Actor,), {**members, **migrations, "__init__": initialize, "receive": receive})


class Chain:
    """The versions of one class. A migration has ``defaults=True``, unless it fills a field that was deployed empty."""

    def __init__(self, seed):
        self.chance = chance = random.Random(f"chains/{seed}")
        self.kind = chance.choice(("dataclass", "struct", "model"))
        self.schema = {scope: {"amount": 1} for scope in SCOPES}
        self.settled, self.empty, self.count = set(), [], 0
        self.edits = [[]]
        self.classes = [self._define_version()]
        for _ in range(chance.randint(2, 4)):
            self.schema = {scope: dict(fields) for scope, fields in self.schema.items()}
            self.edits.append([self._fill(name) for name in self.empty])
            self.empty = []
            for _ in range(chance.randint(1, 3)):
                self._change_schema(chance.choice(SCOPES))
            self.classes.append(self._define_version())

    def _fill(self, name):
        return Edit("top", "visits", name, lambda visits: 100 * visits, by_filling)

    def _change_schema(self, scope):
        chance, fields = self.chance, self.schema[scope]
        self.count += 1
        old = chance.choice(list(fields))
        new, default, roll = f"{old.partition('_')[0]}_{self.count}", fields[old], chance.random()
        if roll < 0.04:
            self.empty.append(name := f"total_{self.count}")
            self.schema["top"][name] = 0
            self.settled.add(("top", name))
        elif roll < 0.45 or (scope, old) in self.settled:
            fields[f"added_{self.count}"] = chance.choice((GENERATED, chance.randint(1, 99)))
        elif roll < 0.55 and type(default) is int:
            fields[old] = default + 1
        elif roll < 0.65 and type(default) is int:
            fields[old] = "none"
            self.edits[-1].append(Edit(scope, old, old, str, by_type))
        else:
            convert = (lambda amount: 100 * amount) if type(default) is int else str
            style = chance.choice(RENAMINGS if default is GENERATED else (*RENAMINGS, by_fallback))
            del fields[old]
            fields[new] = default if default is GENERATED else convert(default) * chance.randint(1, 2)
            self.edits[-1].append(Edit(scope, old, new, convert, style, default))
            if style is by_fallback:  # That style would set the field again after a further renaming.
                self.settled.add((scope, new))

    def _define_version(self):
        groups = (groupby(edits, lambda edit: edit.style is not by_filling) for edits in self.edits)
        steps = [(defaults, list(edits)) for version in groups for defaults, edits in version]
        migrations = {
            f"step_{number}": migration(number, defaults=defaults)(lambda _, old, e=edits: apply_edits(old, e))
            for number, (defaults, edits) in enumerate(steps, 1)
        }
        return define_version(self.kind, self.schema, migrations)


async def visit(store, cls, writes=False):
    async with System(store=store) as system:
        return await (await system.spawn(cls, name="ann")).ask(Visit(writes), 60.0)


def includes(shown, expected):
    if isinstance(expected, dict):
        return all(key in shown and includes(shown[key], item) for key, item in expected.items())
    if isinstance(expected, list):
        return len(shown) == len(expected) and all(map(includes, shown, expected, strict=True))
    return shown == expected


async def find_mismatch(seed):
    """Describe the first answer that differs from the model, if any."""
    chain, store = Chain(seed), MemoryStore()
    chance, last_writer = chain.chance, 0
    await visit(store, chain.classes[0], True)
    model = await visit(store, chain.classes[0], True)
    for version, cls in enumerate(chain.classes[1:], 1):
        for edit in chain.edits[version]:
            if edit.style is by_filling and last_writer < version - 1:
                model.pop(edit.new, None)
            if edit.style is not by_fallback:
                model = apply_edits(model, [edit])
            else:  # The model makes no claim about a value that was never reported.
                model = apply_edits(model, [edit._replace(style=by_in)])
        action = chance.choice(("skip", "read", "read", "write"))
        if action == "skip" and cls is not chain.classes[-1]:
            continue
        for _ in range(2):
            shown = await visit(store, cls)
            if not includes(shown, model):
                return f"seed {seed}, version {version}: expected {model}, found {shown}"
            model = shown
        if action == "write":
            model, last_writer = await visit(store, cls, True), version
    return None
