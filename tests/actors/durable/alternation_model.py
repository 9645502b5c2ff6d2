"""Lets older and newer versions of a class take turns on one state, and compares their answers with a plain model.

Each version counts in tenths of the unit of the version before, and renames some of the places that hold an amount.
"""

import dataclasses
import random

import msgspec

from actors import Actor, Ask, Durable, StartFailed, System, migration
from tests.actors.durable.releases_model import create_id

VERSIONS = 4


class Pay(Ask[dict]):
    amount: int
    as_event: bool = False


@dataclasses.dataclass
class Voucher:
    pass


def convert_fields(saved, old):
    if f"balance_{old}" in saved:
        saved[f"balance_{old + 1}"] = saved.get(f"balance_{old + 1}", 0) + 10 * saved.pop(f"balance_{old}")
    for line in saved["lines"]:
        if f"amount_{old}" in line:
            line[f"amount_{old + 1}"] = 10 * line.pop(f"amount_{old}")
        if line.get("//class") == f"Line{old}":
            line["//class"] = f"Line{old + 1}"
    return saved


def convert_event(name, data, old):
    if f"amount_{old}" in data:
        data[f"amount_{old + 1}"] = 10 * data.pop(f"amount_{old}")
    return [(f"Paid{old + 1}" if name == f"Paid{old}" else name, data)]


def define_steps(version):
    steps = {}
    for old in range(version):
        steps[f"fields_{old}"] = migration(old + 1, defaults=True)(lambda _, saved, old=old: convert_fields(saved, old))
        steps[f"event_{old}"] = migration(old + 1, events=True, defaults=True)(
            lambda _, *event, old=old: convert_event(*event, old)
        )
    return steps


def define_version(version, base, migrations, *, has_events, renames_classes):
    balance, amount, suffix = f"balance_{version}", f"amount_{version}", version if renames_classes else ""
    line = dataclasses.make_dataclass(f"Line{suffix}", [(amount, int, 0)])
    paid = msgspec.defstruct(f"Paid{suffix}", [(amount, int, 0)])
    ids = [f"id_{number}" for number in range(version)]

    def initialize(self):
        vars(self).update({name: create_id() for name in ids})

    def apply(self, event: paid):
        setattr(self, balance, getattr(self, balance) + getattr(event, amount))
        self.lines.append(line(getattr(event, amount)))

    async def receive(self, message: Pay):
        if message.amount and message.as_event:
            self.context.record(paid(message.amount))
        elif message.amount:
            apply(self, paid(message.amount))
        shown = {"balance": getattr(self, balance), "lines": [getattr(item, amount) for item in self.lines]}
        return shown | {"ids": {name: getattr(self, name) for name in ids}}

    fields = {balance: Durable[int], "lines": Durable[list[line | Voucher]]} | dict.fromkeys(ids, Durable[str])
    members = {"__annotations__": fields, "__init__": initialize, "receive": receive, **migrations}
    return type(f"Version{version}", (base,), members | ({"apply": apply} if has_events else {}))


async def pay(store, name, cls, message):
    """The reply, or None if the class refuses the state."""
    async with System(store=store) as system:
        try:
            return await (await system.spawn(cls, name=name)).ask(message, 60.0)
        except StartFailed:
            return None


async def alternate_versions(store, seed):
    chance = random.Random(seed)
    options = {"has_events": chance.random() < 0.5, "renames_classes": chance.random() < 0.3}
    classes = []
    for version in range(VERSIONS):
        base = classes[-1] if classes and chance.random() < 0.3 else Actor
        classes.append(define_version(version, base, define_steps(version), **options))
    name, lines, ids, oldest, history = f"account{seed}", [7], {}, 0, []
    await pay(store, name, classes[0], Pay(7))
    for _ in range(10):
        version = chance.randrange(VERSIONS)
        amount = chance.randint(1, 9) if chance.random() < 0.3 else 0
        message = Pay(amount, options["has_events"] and chance.random() < 0.7)
        history.append((version, classes[version].__base__.__name__, message))
        shown = await pay(store, name, classes[version], message)
        if version < oldest:
            assert not shown, f"seed {seed}: an older class has started"
            continue
        expected = [line * 10 ** (version - oldest) for line in lines] + ([amount] if amount else [])
        context = f"seed {seed}, {options}: {history}"
        assert shown is not None, context
        assert (shown["balance"], shown["lines"]) == (sum(expected), expected), f"{shown}, {context}"
        assert all(ids.setdefault(key, value) == value for key, value in shown["ids"].items()), context
        lines, oldest = expected, version
