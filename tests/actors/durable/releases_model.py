"""Generates messages, snapshots, crashes and new versions of a class, and compares the actors with a plain model."""

import random
import uuid
from contextlib import suppress

import msgspec

import actors
from actors import Actor, Ask, Backoff, Down, Durable, System, unlimited


class Operate(Ask[dict]):
    operation: str
    amount: int = 0


def define_release(unit, default, id_sources, changes, has_events):
    """The balance is counted in tenths of the previous ``unit``. Each of ``id_sources`` adds an ID in its own way."""
    balance = f"balance_{unit}"
    ids = {source: [] for source in ("constructor", "factory", "migrate")}
    for number, source in enumerate(id_sources):
        ids[source].append(f"id_{number}")
    added = msgspec.defstruct("Added", [("amount", int)])
    card = msgspec.defstruct("Card", [(name, str, msgspec.field(default_factory=create_id)) for name in ids["factory"]])
    top_level_ids = ids["constructor"] + ids["migrate"]

    class Account(Actor):
        def __init__(self):
            vars(self).update({name: create_id() for name in top_level_ids})

        async def receive(self, message: Operate) -> dict:
            if message.operation == "snapshot" or not has_events:
                apply(self, message)
            elif message.operation != "read":
                self.context.record(added(message.amount))
            if message.operation == "crash":
                raise RuntimeError("told to crash")
            shown_ids = {name: getattr(self, name) for name in top_level_ids} | msgspec.structs.asdict(self.card)
            return {"balance": getattr(self, balance), **shown_ids}

    def apply(self, event: added):
        setattr(self, balance, getattr(self, balance) + event.amount)

    annotations = {balance: Durable[int], "card": Durable[card]} | dict.fromkeys(top_level_ids, Durable[str])
    members = {"__annotations__": annotations, balance: default} | ({"apply": apply} if has_events else {})
    for number, change in enumerate(changes, 1):
        members[f"fields_{number}"] = actors.migration(number, defaults=True)(
            lambda _, saved, c=change: convert(saved, c)
        )
        members[f"event_{number}"] = actors.migration(number, events=True, defaults=True)(
            lambda _, name, data, c=change: [(name, {"amount": data["amount"] * (1 if isinstance(c, str) else 10)})]
        )
    return type("Release", (Account,), members)


def convert(saved, change):
    """``change`` is the name of a new ID, or the unit that is replaced."""
    if isinstance(change, str):
        return saved | {change: create_id()}
    return {f"balance_{change + 1}": 10 * saved.pop(f"balance_{change}"), **saved}


def create_id():
    return uuid.uuid4().hex


async def compare_with_model(store, seed):
    chance = random.Random(seed)
    model = {}
    unit, id_sources, changes, has_events = 0, [], [], False
    for _ in range(6):
        default, has_events = chance.randrange(100), has_events or chance.random() < 0.6
        if chance.random() < 0.4:
            id_sources.append(chance.choice(["constructor", "factory", "migrate"]))
            changes += [f"id_{len(id_sources) - 1}"] if id_sources[-1] == "migrate" else []
        if chance.random() < 0.4:
            changes.append(unit)
            unit += 1
            for account in model.values():
                account["balance"] *= 10
        release = define_release(unit, default, id_sources, changes, has_events)
        async with System(store=store, intensity=unlimited) as system:
            for name in chance.sample([f"{seed}{letter}" for letter in "abc"], 2):
                actor = await system.spawn(release, name=name, backoff=Backoff(0.001, 0.001))
                for operation in [
                    *chance.choices(["event", "snapshot", "crash"], [3, 1, 1], k=chance.randrange(4)),
                    "read",
                ]:
                    amount = 0 if operation == "read" else chance.randint(1, 9)
                    if operation == "crash":
                        with suppress(Down):
                            await actor.ask(Operate(operation, amount), 60.0)
                        continue
                    shown, expected = (
                        await actor.ask(Operate(operation, amount), 60.0),
                        model.get(name, {"balance": default}),
                    )
                    expected["balance"] += amount
                    assert shown.items() >= expected.items(), f"seed {seed}: expected {expected}, found {shown}"
                    if amount or id_sources:  # Until then the actor is new, and follows the default.
                        model[name] = shown
                if chance.random() < 0.5:
                    system.kill(name)
