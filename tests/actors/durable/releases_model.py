"""Generates messages, snapshots, crashes and new versions of a class, and compares the actors with a plain model."""

import random
import uuid
from contextlib import suppress

import msgspec

from actors import Actor, Ask, Backoff, Down, Durable, System, unlimited


class Operate(Ask[dict]):
    operation: str
    amount: int = 0


def define_release(unit, default, id_sources, has_events):
    """The balance is counted in tenths of the previous ``unit``. Each of ``id_sources`` adds an ID in its own way."""
    balance = f"balance_{unit}"
    ids = {source: [] for source in ("constructor", "factory", "migrate")}
    for number, source in enumerate(id_sources):
        ids[source].append(f"id_{number}")
    added = msgspec.defstruct("Added", [("amount", int), ("unit", int)])
    card = msgspec.defstruct("Card", [(name, str, msgspec.field(default_factory=create_id)) for name in ids["factory"]])
    top_level_ids = ids["constructor"] + ids["migrate"]

    class Account(Actor):
        def __init__(self):
            vars(self).update({name: create_id() for name in top_level_ids})

        def migrate(self, saved):
            for old in range(unit):
                if f"balance_{old}" in saved:
                    saved[f"balance_{old + 1}"] = 10 * saved.pop(f"balance_{old}")
            return {name: create_id() for name in ids["migrate"]} | saved

        def migrate_event(self, name, data):
            return [(name, {"amount": data["amount"] * 10 ** (unit - data["unit"]), "unit": unit})]

        async def receive(self, message: Operate) -> dict:
            if message.operation == "snapshot" or not has_events:
                apply(self, message)
            elif message.operation != "read":
                self.context.record(added(message.amount, unit))
            if message.operation == "crash":
                raise RuntimeError("told to crash")
            shown_ids = {name: getattr(self, name) for name in top_level_ids} | msgspec.structs.asdict(self.card)
            return {"balance": getattr(self, balance), **shown_ids}

    def apply(self, event: added):
        setattr(self, balance, getattr(self, balance) + event.amount)

    annotations = {balance: Durable[int], "card": Durable[card]} | dict.fromkeys(top_level_ids, Durable[str])
    members = {"__annotations__": annotations, balance: default} | ({"apply": apply} if has_events else {})
    return type("Release", (Account,), members)


def create_id():
    return uuid.uuid4().hex


async def compare_with_model(store, seed):
    chance = random.Random(seed)
    model = {}
    unit, id_sources, has_events = 0, [], False
    for _ in range(6):
        default, has_events = chance.randrange(100), has_events or chance.random() < 0.6
        if chance.random() < 0.4:
            id_sources.append(chance.choice(["constructor", "factory", "migrate"]))
        if chance.random() < 0.4:
            unit += 1
            for account in model.values():
                account["balance"] *= 10
        release = define_release(unit, default, id_sources, has_events)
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
