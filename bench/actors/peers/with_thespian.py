"""thespian: synchronous in this process (simpleSystemBase), and over TCP to other processes (multiprocTCPBase)."""

from collections.abc import Iterator
from contextlib import contextmanager
from importlib.metadata import version
from typing import Any

import measure
from thespian.actors import Actor, ActorSystem


class Counter(Actor):
    def receiveMessage(self, message: Any, sender: Any) -> None:
        if isinstance(message, tuple):
            self.send(sender, message[0])


@contextmanager
def start_system(base: str) -> Iterator[Any]:
    system = ActorSystem(base)
    try:
        yield system
    finally:
        system.shutdown()


def _measure_tells(watch: measure.Watch, base: str, count: int) -> None:
    with start_system(base) as system:
        ref = system.createActor(Counter)
        system.ask(ref, (measure.MESSAGE,), 30)
        with watch(count):
            for _ in range(count - 1):
                system.tell(ref, measure.MESSAGE)
            assert system.ask(ref, (measure.MESSAGE,), 60) is not None


def _measure_asks(watch: measure.Watch, base: str, count: int) -> None:
    with start_system(base) as system:
        ref = system.createActor(Counter)
        with watch(count):
            for _ in range(count):
                system.ask(ref, (measure.MESSAGE,), 30)


def tell(watch: measure.Watch) -> None:
    _measure_tells(watch, "simpleSystemBase", 20_000)


def ask(watch: measure.Watch) -> None:
    _measure_asks(watch, "simpleSystemBase", 10_000)


def spawn(watch: measure.Watch) -> None:
    with start_system("simpleSystemBase") as system, watch(2_000):
        for _ in range(2_000):
            system.createActor(Counter)


def idle(watch: measure.Watch) -> None:
    with start_system("simpleSystemBase") as system, watch.weigh(5_000):
        for _ in range(5_000):
            system.ask(system.createActor(Counter), (measure.SMALL,), 30)


def remote_tell(watch: measure.Watch) -> None:
    _measure_tells(watch, "multiprocTCPBase", 500)


def remote_ask(watch: measure.Watch) -> None:
    _measure_asks(watch, "multiprocTCPBase", 500)


if __name__ == "__main__":
    measure.main(
        {
            "tell": tell,
            "ask": ask,
            "spawn": spawn,
            "idle": idle,
            "remote_tell": remote_tell,
            "remote_ask": remote_ask,
        },
        version("thespian"),
    )
