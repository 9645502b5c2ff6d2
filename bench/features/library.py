"""Times features of the actor library or of the embedded cluster: ``library.py SECONDS SIZE TITLE...``.

It also runs with other checkouts, so it uses only public names. ``bench.actors`` measures messages between processes.
"""

import asyncio
import json
import random
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple
from zoneinfo import ZoneInfo

import msgspec

import actors
from actors import Actor, Ask, Durable, Keyed, Ref, Streamed, System, Tell, child
from actors.blocking import run

if TYPE_CHECKING:
    from podium import Cluster

SMALL, PODS, PODS_PER_NODE = 10, 3000, 30
TIMEOUT_SECONDS = 600.0
Operation = Callable[[int], Awaitable[object]]
"""Gets a random number below the size."""


class Entry(msgspec.Struct):
    account: str
    amount: int


class Fill(Ask[None]):
    size: int


class Read(Ask[int]):
    key: int


class Write(Ask[int]):
    key: int


class Note(Tell):
    entries: tuple[Entry, ...] = ()


class Document(Tell):
    body: dict[str, Any]


class Times(Tell):
    times: list[datetime]


class Spread(Ask[None]):
    size: int
    receivers: int


class Count(Streamed[int]):
    end: int


class Ledger(Actor):
    entries: Durable[dict[int, Entry]]

    async def receive(self, message: Fill | Read | Write) -> int | None:
        if isinstance(message, Fill):
            self.entries.update({key: Entry(f"account-{key}", key) for key in range(message.size)})
            return None
        if isinstance(message, Write):
            self.write(message.key)
        return self.entries[message.key].amount

    def write(self, key: int) -> None:
        self.entries[key].amount += 1


class EventLedger(Ledger):
    def write(self, key: int) -> None:
        self.context.record(Entry("", key))

    def apply(self, event: Entry) -> None:
        self.entries[event.amount].amount += 1


class Remark(Entry):
    text: str = "from a newer class"


class Statement(Actor):
    entries: Durable[list[Entry]]

    async def receive(self, message: Write) -> int:
        self.entries[message.key].amount += 1
        return 0


class NewerStatement(Actor):
    entries: Durable[list[Remark]]

    async def receive(self, message: Fill) -> None:
        self.entries = [Remark(f"account-{key}", key) for key in range(message.size)]


class Counter(Actor):
    total: Durable[int] = 0

    def __init__(self, key: str = "") -> None:
        pass

    async def receive(self, message: Fill | Write | Read | Note) -> int | None:
        if isinstance(message, Fill | Read):
            for key in range(message.size) if isinstance(message, Fill) else [message.key]:
                self.context.remind(str(key), 3600.0, Note())
            return None if isinstance(message, Fill) else 0
        self.total += 1
        return self.total


class Relay(Actor):
    """Posts notes to the keys of ``relays``, or receives them."""

    total: Durable[int] = 0
    arrivals: ClassVar[asyncio.Semaphore]

    def __init__(self, key: str) -> None:
        pass

    async def receive(self, message: Spread | Note) -> None:
        if isinstance(message, Note):
            self.total += 1
            self.arrivals.release()
            return
        for number in range(message.size):
            self.context.post(self.context.system.ref("relays").of(number % message.receivers), Note())


class Worker(Actor):
    async def start(self) -> None:
        self.context.join("workers")

    async def receive(self, message: Read | Note | Document | Times | Count) -> int | AsyncIterator[int] | None:
        if isinstance(message, Count):
            return self.count(message.end)
        return message.key if isinstance(message, Read) else None

    async def count(self, end: int) -> AsyncIterator[int]:
        for number in range(end):
            yield number


class Switch(actors.StateMachine):
    initial = "on"
    transitions: ClassVar = {"on": ("off",), "off": ("on",)}

    async def on(self, message: Read | actors.StateTimeout) -> int:
        self.to("off", timeout=3600.0)
        return 0

    async def off(self, message: Read | actors.StateTimeout) -> int:
        self.to("on", timeout=3600.0)
        return 1


async def spawn_workers(system: System, size: int) -> list[Ref[Any]]:
    return [await system.spawn(Worker) for _ in range(size)]


async def prepare_state(cls: type[Actor], message: type[Read | Write], system: System, size: int) -> Operation:
    actor: Ref[Any] = await system.spawn(cls, name="state")
    await actor.ask(Fill(size), TIMEOUT_SECONDS)
    return lambda key: actor.ask(message(key), TIMEOUT_SECONDS)


def define_large_ledger() -> type[Actor]:
    return type("LargeLedger", (Ledger,), {"__annotations__": {"entries": Durable[actors.LargeDict[int, Entry]]}})


async def prepare_large_dict(message: type[Read | Write], system: System, size: int) -> Operation:
    return await prepare_state(define_large_ledger(), message, system, size)


async def prepare_large_starts(system: System, size: int) -> Operation:
    async def restart_and_write(key: int) -> None:
        await system.stop_actor(system.ref("state"))
        await system.spawn(cls, name="state")
        await write(key)

    cls = define_large_ledger()
    write = await prepare_state(cls, Write, system, size)
    await write(0)
    return restart_and_write


async def prepare_older_class(system: System, size: int) -> Operation:
    write = await prepare_state(NewerStatement, Write, system, size)
    await system.stop_actor(system.ref("state"))
    await system.spawn(Statement, name="state")
    return write


async def prepare_ids(system: System, size: int) -> Operation:
    counter, ids = await system.spawn(Counter, name="counter"), map(str, count())
    for _ in range(0, size, SMALL):
        await asyncio.gather(*(counter.ask(Write(0), id=next(ids)) for _ in range(SMALL)))
    return lambda key: counter.ask(Write(key), id=next(ids))


async def prepare_keys(system: System, size: int) -> Operation:
    counters = await system.spawn(Keyed(Counter), name="counters")
    for start in range(0, size, SMALL):
        await asyncio.gather(*(counters.of(str(key)).ask(Write(0)) for key in range(start, start + SMALL)))
    return lambda key: counters.of(str(key)).ask(Write(key))


async def prepare_posts(receivers: int, system: System, size: int) -> Operation:
    async def post_and_wait(key: int) -> None:
        await relays.of("sender").ask(Spread(size, receivers), TIMEOUT_SECONDS)
        for _ in range(size):
            await Relay.arrivals.acquire()

    relays, Relay.arrivals = await system.spawn(Keyed(Relay), name="relays"), asyncio.Semaphore(0)
    return post_and_wait


async def prepare_asks(cls: type[Actor], system: System, size: int) -> Operation:
    refs: list[Ref[Any]] = [await system.spawn(cls) for _ in range(size)]
    return lambda key: refs[key].ask(Read(key))


def build_note(size: int) -> Note:
    return Note(tuple(Entry(f"account-{key}", key) for key in range(size)))


def build_document(size: int) -> Document:
    return Document({"entries": [{"account": f"account-{key}", "amount": key} for key in range(size)]})


def build_times(size: int) -> Times:
    return Times([datetime.fromtimestamp(3600 * key, ZoneInfo("Europe/Paris")) for key in range(size)])


async def prepare_tells(build: Callable[[int], Any], system: System, size: int) -> Operation:
    worker, message = await system.spawn(Worker), build(size)
    return lambda key: run_in_order(worker.tell(message), worker.ask(Read(key)))


async def prepare_spawns(system: System, size: int) -> Operation:
    async def spawn_and_stop(key: int) -> None:
        await system.stop_actor(await system.spawn(Worker))

    await spawn_workers(system, size)
    return spawn_and_stop


async def prepare_router(routing: Callable[[], Any], system: System, size: int) -> Operation:
    await spawn_workers(system, size)
    router = await system.spawn(actors.Router, "workers", routing)
    return lambda key: router.ask(Read(key))


async def prepare_topic(system: System, size: int) -> Operation:
    topic = await system.spawn(actors.Topic)
    for worker in await spawn_workers(system, size):
        await topic.ask(actors.Subscribe(worker))
    return lambda key: run_in_order(topic.tell(Note()), system.idle())


async def prepare_stream(system: System, size: int) -> Operation:
    async def read(key: int) -> list[int]:
        async with worker.stream(Count(size)) as numbers:
            return [number async for number in numbers]

    worker = await system.spawn(Worker)
    return read


async def prepare_pool(system: System, size: int) -> Operation:
    pool = await system.spawn(actors.Pool, child(Worker), actors.PoolSize(size, size))
    return lambda key: pool.ask(Read(key))


async def prepare_jobs(system: System, size: int) -> Operation:
    async def run_job(key: int) -> int:
        return await (await actors.submit(jobs, Read(key))).result()

    jobs = await system.spawn(actors.Jobs, Worker, actors.PoolSize(1, 1), name="jobs")
    for _ in range(0, size, SMALL):
        await asyncio.gather(*map(run_job, range(SMALL)))
    return run_job


async def prepare_blocking(system: System, size: int) -> Operation:
    pool, numbers = await system.spawn(actors.BlockingPool, 2), list(range(size))
    return lambda key: pool.ask(run(len, numbers))


async def run_in_order(*steps: Awaitable[object]) -> None:
    for step in steps:
        await step


def build_deployment(name: str, replicas: int = SMALL) -> dict[str, Any]:
    container: dict[str, Any] = {"name": "main", "image": f"example.com/{name}:1", "ports": [{"containerPort": 8080}]}
    container |= {"env": [{"name": "NAME", "value": name}], "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


async def deploy_and_delete(cluster: Cluster) -> None:
    await cluster.apply(build_deployment("new"))
    await cluster.wait("deployment/new", "rolled-out")
    await cluster.delete("deployment/new", propagation="Foreground")
    await cluster.wait("deployment/new", "deleted")


async def patch_and_watch(cluster: Cluster) -> None:
    async with cluster.watch("deployments") as changes:
        await cluster.patch("deployment/web-0", {"metadata": {"labels": {"turn": str(random.random())}}})
        await anext(changes)


class Feature(NamedTuple):
    prepare: Callable[[System, int], Awaitable[Operation]]
    large: int
    unit: str
    required_name: str = "Actor"
    """An earlier release without this name in ``actors`` has no result."""
    runs_size_times: bool = False


ACTOR_FEATURES = {
    "dict: read": Feature(partial(prepare_state, Ledger, Read), 100_000, "structs"),
    "dict: write": Feature(partial(prepare_state, Ledger, Write), 100_000, "structs"),
    "dict: record(event)": Feature(partial(prepare_state, EventLedger, Write), 100_000, "structs"),
    "LargeDict: read": Feature(partial(prepare_large_dict, Read), 100_000, "structs", "LargeDict"),
    "LargeDict: write": Feature(partial(prepare_large_dict, Write), 100_000, "structs", "LargeDict"),
    "LargeDict: as many writes as entries, with a snapshot": Feature(
        partial(prepare_large_dict, Write), 100_000, "structs", "LargeDict", runs_size_times=True
    ),
    "LargeDict: start and write": Feature(prepare_large_starts, 100_000, "structs", "LargeDict"),
    "list: write by an older class": Feature(prepare_older_class, 10_000, "structs"),
    "ask with an ID": Feature(prepare_ids, 10_000, "replies"),
    "post to one key": Feature(partial(prepare_posts, 1), 4000, "messages", "Returned"),
    "post to a key each": Feature(partial(prepare_posts, 4000), 4000, "messages", "Returned"),
    "remind": Feature(partial(prepare_state, Counter, Read), 1000, "reminders"),
    "Keyed: write": Feature(prepare_keys, 3000, "keys"),
    "ask": Feature(partial(prepare_asks, Worker), 10_000, "actors"),
    "tell": Feature(partial(prepare_tells, build_note), 100_000, "structs"),
    "tell, untyped": Feature(partial(prepare_tells, build_document), 100_000, "dicts"),
    "tell, with time zones": Feature(partial(prepare_tells, build_times), 10_000, "times"),
    "spawn and stop": Feature(prepare_spawns, 10_000, "actors"),
    "StateMachine: transition": Feature(partial(prepare_asks, Switch), 10_000, "actors"),
    "Router: RoundRobin": Feature(partial(prepare_router, actors.RoundRobin), 1000, "members"),
    "Router: ConsistentHash": Feature(
        partial(prepare_router, lambda: actors.ConsistentHash(lambda message: str(message.key))), 1000, "members"
    ),
    "Topic: publish to all": Feature(prepare_topic, 1000, "subscribers"),
    "stream: read all": Feature(prepare_stream, 10_000, "items"),
    "Pool: ask": Feature(prepare_pool, 1000, "workers"),
    "Jobs: submit and result": Feature(prepare_jobs, 1000, "finished jobs"),
    "BlockingPool: run": Feature(prepare_blocking, 100_000, "numbers"),
}
CLUSTER_FEATURES: dict[str, Callable[[Cluster], Awaitable[object]]] = {
    "Cluster: get": lambda cluster: cluster.get("deployment/web-0"),
    "Cluster: list all pods": lambda cluster: cluster.list("pods"),
    "Cluster: list by label": lambda cluster: cluster.list("pods", app="web-0"),
    "Cluster: apply, unchanged": lambda cluster: cluster.apply(build_deployment("web-0")),
    "Cluster: wait, already met": lambda cluster: cluster.wait("deployment/web-0", "Available"),
    "Cluster: logs": lambda cluster: cluster.logs("deployment/web-0"),
    "Cluster: why": lambda cluster: cluster.why("deployment/web-0"),
    "Cluster: patch and watch": patch_and_watch,
    "Cluster: deploy and delete 10 pods": deploy_and_delete,
    "Cluster: settle": lambda cluster: cluster.settle(),
    "Cluster: advance a minute": lambda cluster: cluster.advance(60.0),
}


async def measure(operate: Callable[[], Awaitable[object]], seconds: float, minimum: int = 3) -> float:
    """The mean CPU time of at least ``minimum`` operations, which take at least ``seconds``."""
    await operate()
    begin, done = time.process_time(), 0
    while done < minimum or time.process_time() - begin < seconds:
        await operate()
        done += 1
    return (time.process_time() - begin) / done


async def measure_actors(feature: Feature, size: int, seconds: float) -> float | None:
    if not hasattr(actors, feature.required_name):
        return None
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        async with System(store=f"{folder}/state.db") as system:
            operate = await feature.prepare(system, size)
            return await measure(
                lambda: operate(random.randrange(size)), seconds, size if feature.runs_size_times else 3
            )


async def measure_cluster(titles: list[str], pods: int, seconds: float) -> list[float]:
    from podium import Cluster

    async with Cluster(nodes=max(3, pods // PODS_PER_NODE), clock="virtual") as cluster:
        await cluster.apply([build_deployment(f"web-{number}") for number in range(pods // SMALL)])
        await cluster.settle()
        return [await measure(partial(CLUSTER_FEATURES[title], cluster), seconds) for title in titles]


async def main(seconds: float, size: int, titles: list[str]) -> None:
    random.seed(size)
    if titles[0] in CLUSTER_FEATURES:
        print(json.dumps(await measure_cluster(titles, size, seconds)))
    else:
        print(json.dumps([await measure_actors(ACTOR_FEATURES[title], size, seconds) for title in titles]))


if __name__ == "__main__":
    asyncio.run(main(float(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
