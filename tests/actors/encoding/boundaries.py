"""Messages and actors that pass the generated value of a seed across every boundary, in any process."""

import types
from functools import cache
from typing import Any

import msgspec

from actors import Actor, Ask, Durable, Refused, Tell
from tests.actors.encoding.samples import describe, draw_typed_value


class Recall(Ask[list[str]]):
    """Describe the stored field, the replayed event and the delivered reminder."""


class CountApplied(Ask[int]):
    """Count the events that this instance has applied."""


def define(name, base, annotations, **members):
    namespace = {"__module__": __name__, "__annotations__": annotations, **members}
    return types.new_class(name, (base,), exec_body=lambda body: body.update(namespace))


@cache
def define_types(seed):
    """The classes of one seed, whose field ``value`` has the seed's annotation."""
    annotation, _ = draw_typed_value(seed)
    echo = define(f"Echo{seed}", Ask[annotation], {"value": annotation, "how": str})
    note = define(f"Note{seed}", Tell, {"value": annotation})
    event = define(f"Event{seed}", msgspec.Struct, {"value": annotation})
    refusal = define(f"Refusal{seed}", Refused, {"value": annotation})

    class Echoer(Actor):
        async def receive(self, message: echo) -> Any:
            if message.how == "refuse":
                error = refusal("no")
                error.value = message.value
                raise error
            return self.context.later(reply(message.value)) if message.how == "later" else message.value

    class Keeper(Actor):
        field: Durable[list[annotation]]
        events: Durable[list[str]]
        reminders: Durable[list[str]]
        applied = 0

        def apply(self, recorded: event) -> None:
            self.applied += 1
            self.events.append(describe(recorded.value))

        async def receive(self, message: Any) -> Any:
            if isinstance(message, note):
                self.reminders.append(describe(message.value))
            elif isinstance(message, CountApplied):
                return self.applied
            elif isinstance(message, Recall):
                return [*map(describe, self.field), *self.events, *self.reminders]
            elif message.how == "field":
                self.field.append(message.value)
                self.context.remind("note", 60.0, note(message.value))
            elif message.how == "remind and stop":  # The next instance gets the reminder from the store.
                self.context.remind("note", 0.0, note(message.value))
                self.context.stop()
            else:
                self.context.record(event(message.value))
            return getattr(message, "value", None)

    return types.SimpleNamespace(Echo=echo, Refusal=refusal, Echoer=Echoer, Keeper=Keeper)


async def reply(value):
    return value


def create_echoer(seed):
    return define_types(seed).Echoer()


def create_keeper(seed):
    return define_types(seed).Keeper()
