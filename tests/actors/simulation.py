"""A seeded workload of supervised actors, checked against the library's guarantees under every order of callbacks.

``simulate(seed)`` runs it on a deterministic loop with shuffled callbacks and raises ``Violation``. Its core is a
supervisor with three workers, which crash, fail to start, and own timers and children. Several scenarios run
concurrently: messages into small mailboxes, late replies, watched actors being killed, a stream whose consumer crashes,
restart limits, failing starts, registered names, a monitored group, a pool, a topic, stored state under power cuts, a
lossy link, a second node, a service with idle keys, timers and jobs that is drained or stopped, reminders on two
systems, retried asks with IDs, posted messages, streamed replies, and a pool whose process is replaced.
"""

import asyncio

import structlog

from actors import Intensity, Mailbox, Strategy, Supervisor, System, child
from actors.testing import DeterministicLoop, MemoryNetwork
from tests.actors.ledger import Ledger, Violation, check_ledger
from tests.actors.scenarios import SCENARIOS
from tests.actors.scene import FAST, Scene
from tests.actors.workload import GROUP, Hand, Monitor, Worker

REST_SECONDS = 60.0
"""Longer than any back-off, so that no work is left afterwards."""
LIMIT_SECONDS = 3600.0
"""In virtual time. A run that takes longer is considered hanging."""


def run_seed(seed: int) -> dict[str, int]:
    return {"handled messages": len(simulate(seed).handled)}


def simulate(seed: int) -> Ledger:
    """Run one seed and check the invariants. Raises ``Violation``."""
    loop = DeterministicLoop(seed, shuffle=True)
    unhandled: list[str] = []
    loop.set_exception_handler(
        lambda _, context: unhandled.append(f"{context['message']}: {context.get('exception')!r}")
    )
    try:
        with structlog.testing.capture_logs() as logs, asyncio.Runner(loop_factory=lambda: loop) as runner:
            ledger = runner.run(_run_scenarios(seed))
    except Violation, KeyboardInterrupt:
        raise
    except BaseException as error:
        raise Violation(f"{type(error).__name__}: {error}") from error
    crashed = [str(entry) for entry in logs if "of the actor library crashed" in entry["event"]]
    for failure in unhandled + crashed:
        raise Violation(failure)
    return ledger


async def _run_scenarios(seed: int) -> Ledger:
    async with asyncio.timeout(LIMIT_SECONDS):
        network = MemoryNetwork(seed, loss=0.05, duplication=0.05)
        system = System("near", seed=seed, network=network.host("near"))
        scene = Scene(system, seed, network)
        async with system:
            system.dead_letters.subscribe(scene.ledger.record_dead_letter)
            await _start_workers(scene)
            await asyncio.gather(*(scenario(scene) for scenario in SCENARIOS))
            await asyncio.sleep(REST_SECONDS)
            await _join_group_and_stop(scene)
            _check_idle_state(scene)
            scene.ledger.stopping = True
        check_ledger(scene.ledger, scene.workers)
        _check_nothing_left(system)
    return scene.ledger


async def _join_group_and_stop(scene: Scene) -> None:
    """Let an actor join the group and end while the system is otherwise idle. The monitor must be notified."""
    last = await scene.system.spawn(Hand, scene.ledger, name="last")
    scene.system.groups.join(GROUP, last)
    await scene.system.idle()
    await scene.system.stop_actor(last)
    await scene.system.idle()


async def _start_workers(scene: Scene) -> None:
    ledger, rng = scene.ledger, scene.chance("workers")
    spec = {"mailbox": Mailbox(rng.choice((2, 4, 1024))), "backoff": FAST}
    children = [
        child(Worker, ledger, 0.1, name=path.removeprefix("top/"), **spec)  # type: ignore[arg-type]
        for path in scene.workers
    ]
    tree = Supervisor(rng.choice(list(Strategy)), Intensity(1000, 10.0), children)
    await scene.system.spawn(Monitor, ledger, scene.view, name="monitor")
    await scene.system.spawn(tree, name="top")


def _check_idle_state(scene: Scene) -> None:
    """With the system idle, check that all workers run, and that group and monitor list exactly those."""
    lost = [path for path in scene.workers if not scene.alive(path)]
    scene.ledger.objects(not lost, f"actors were lost: {lost}")
    members = sorted(ref.path for ref in scene.system.groups.members(GROUP))
    scene.ledger.objects(members == scene.workers, f"the group has {members}, the living are {scene.workers}")
    view = sorted(scene.view)
    scene.ledger.objects(view == members, f"the monitor knows {view}, members are {members}")
    tasks = [
        name for name in _list_other_task_names() if not name.endswith((": chore", ": start and stop", ": wake keys"))
    ]
    scene.ledger.objects(not tasks, f"tasks at rest: {tasks}")


def _check_nothing_left(system: System) -> None:
    loop = asyncio.get_running_loop()
    assert isinstance(loop, DeterministicLoop), "the simulation runs on a deterministic loop"
    resources = {
        "tasks": _list_other_task_names(),
        "timers": list(range(loop.timers() - 1)),  # one is the time limit of this run
        "actors": [path for path in system.cells if path],
        "names": list(system.names.all()),
        "groups": list(system.groups.names()),
        "asks": list(system.asks.waiting),
    }
    leaked = {kind: items for kind, items in resources.items() if items}
    if leaked:
        raise Violation(f"left after the stop: {leaked}")


def _list_other_task_names() -> list[str]:
    return sorted(task.get_name() for task in asyncio.all_tasks() if task is not asyncio.current_task())
