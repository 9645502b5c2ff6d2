"""The scenarios of the simulation. They run concurrently on one system and report broken guarantees to the ledger."""

import asyncio
from typing import Any

from actors import (
    AskTimeout,
    Backoff,
    Down,
    Intensity,
    Keyed,
    Mailbox,
    Policy,
    Pool,
    PoolSize,
    PoolStatistics,
    PoolStatus,
    Ref,
    Refused,
    StartFailed,
    Strategy,
    Subscribe,
    Supervisor,
    Topic,
    child,
    temporary,
)
from tests.actors.once_scenario import check_asks_take_effect_once
from tests.actors.post_scenario import check_posts_take_effect_once
from tests.actors.power_cut_scenarios import check_jobs_survive_power_cuts, check_state_survives_power_cuts
from tests.actors.reminder_scenario import check_reminders_take_effect_once
from tests.actors.remote_scenario import run_remote_scenario
from tests.actors.replacement_scenario import check_replacements_cost_nothing
from tests.actors.scene import FAST, Scene
from tests.actors.service_scenario import check_nothing_is_lost
from tests.actors.shared_key_scenario import check_key_ownership
from tests.actors.streamed_scenario import check_streams_end_or_fail
from tests.actors.workload import (
    GROUP,
    Coin,
    Courier,
    Drain,
    EarlyWatcher,
    Hand,
    Item,
    Job,
    Jobber,
    Link,
    Look,
    Mail,
    Parent,
    Pass,
    Producer,
    Purse,
    Push,
    Question,
    Reader,
    Receiver,
    Sibling,
    Step,
    Stillborn,
    Turnstile,
    Watcher,
    get_actor_instance,
)
from tests.support.polling import wait_until

SENDERS = 2
STEPS = 12
QUESTIONS = 6
ITEMS = 12
PARCELS = 4
JOBS = 8
COINS = 10
ISSUES = 8
KILLS = 4
LONG_TIMEOUT_SECONDS = 30.0
"""An ask with this timeout must end earlier, with a reply or with ``Down``."""
BUDGET = Intensity(3, 20.0)
STEADY = Backoff(0.05, jitter=0.0)


async def check_message_order(scene: Scene) -> None:
    """Each receiver handles each sender's messages once and in order, despite crashes and small mailboxes."""

    async def send(sender: int) -> None:
        rng = scene.chance(f"sender {sender}")
        for number in range(STEPS):
            ref = rng.choice(scene.refs)
            scene.ledger.sent.setdefault((ref.path, sender), []).append(number)
            await ref.tell(Step(sender, number, rng.random() < 0.08))
            if rng.random() < 0.3:
                await asyncio.sleep(0.01)

    await asyncio.gather(*(send(sender) for sender in range(SENDERS)))


async def check_reply_matching(scene: Scene) -> None:
    """A reply belongs to its own question, even if replies to earlier questions arrive late."""

    async def ask(asker: int) -> None:
        rng = scene.chance(f"asker {asker}")
        for number in range(QUESTIONS):
            question_id = asker * QUESTIONS + number
            question = Question(question_id, rng.choice((0.0, 0.004, 0.02)))
            try:
                reply = await rng.choice(scene.refs).ask(
                    question, seconds := rng.choice((0.003, 0.01, LONG_TIMEOUT_SECONDS))
                )
            except Down:
                continue
            except AskTimeout:
                scene.ledger.objects(
                    seconds < LONG_TIMEOUT_SECONDS, f"question {question_id} ended by nothing but its deadline"
                )
                continue
            scene.ledger.replies += 1
            scene.ledger.objects(reply == question_id, f"question {question_id} was answered with {reply}")

    await asyncio.gather(ask(0), ask(1))


async def check_down_delivery(scene: Scene) -> None:
    """A watcher gets each ``Down`` once and before its queued messages."""
    rng = scene.chance("kills")
    watcher = await scene.system.spawn(Watcher, scene.ledger, name="watcher")
    watching: Watcher = get_actor_instance(scene.system, "watcher")
    for number in range(KILLS):
        victim = await scene.system.spawn(Hand, scene.ledger, name=f"victim{number}", backoff=FAST)
        for _ in range(rng.choice((1, 2))):
            await watcher.tell(Look(victim))
        await wait_until(
            lambda path=victim.path: scene.ledger.watches[path] > scene.ledger.downs[path],
            timeout_seconds=None,
            interval_seconds=0.001,
        )
        for _ in range(3):
            await watcher.tell(Mail())
        await asyncio.sleep(rng.choice((0.0, 0.001, 0.003)))
        # Watching repeatedly still gives one ``Down``.
        scene.ledger.watches[victim.path] = scene.ledger.downs[victim.path] + 1
        watching.expected[victim.path] = watching.begun
        scene.kill(victim.path)
        await asyncio.sleep(rng.uniform(0.0, 0.05))
    scene.kill(rng.choice(scene.workers)) if all(map(scene.alive, scene.workers)) else None


async def check_stream_order(scene: Scene) -> None:
    """Streamed messages are handled once and in order, and the stream drains."""
    rng = scene.chance("stream")
    producer = await scene.system.spawn(Producer, scene.ledger, scene.refs[0], name="producer")
    for number in range(ITEMS):
        await producer.tell(Push(number, rng.random() < 0.15))
    drained = await producer.ask(Drain(), timeout=30.0)
    scene.ledger.objects(drained, "the stream did not come to its end")


async def check_shared_restart_limit(scene: Scene) -> None:
    """A supervisor survives exactly as many restarts of its children as its limit allows."""
    system, rng = scene.system, scene.chance("shared")
    names = ["a", "b"]
    children = [child(Hand, scene.ledger, name=name, backoff=FAST) for name in names]
    strict = await system.spawn(Supervisor(intensity=BUDGET, children=children), name="strict", restart=temporary)
    for _ in range(BUDGET.restarts):
        path = f"{strict.path}/{rng.choice(names)}"
        await scene.wait_until_alive(path)
        scene.kill(path)
        await asyncio.sleep(rng.uniform(0.2, 0.5))
    scene.ledger.objects(scene.alive("strict"), "a supervisor ended before its budget was used up")
    if rng.random() < 0.5:
        await asyncio.sleep(BUDGET.within)  # Wait until earlier restarts no longer count.
    else:
        scene.kill(f"{strict.path}/{rng.choice(names)}")
        await asyncio.sleep(1.0)
        scene.ledger.objects("strict" not in system.cells, "a supervisor outlived its budget")


async def check_per_child_restart_limit(scene: Scene) -> None:
    """Each child of an ordinary actor has its own restart limit."""
    rng = scene.chance("own")
    await scene.system.spawn(Parent, scene.ledger, name="parent", restart=temporary)
    allowed = Intensity().restarts
    victims = ["parent/a"] * rng.randint(2, allowed) + ["parent/b"] * rng.randint(2, allowed)
    rng.shuffle(victims)
    for path in victims:
        if path not in scene.system.cells:
            scene.ledger.objects(False, f"{path} was given up within its budget")
            return
        await scene.wait_until_alive(path)
        scene.kill(path)
    await asyncio.sleep(5.0)
    scene.ledger.objects(scene.alive("parent/a") and scene.alive("parent/b"), "a child was lost within its budget")


async def check_failed_start_cleanup(scene: Scene) -> None:
    """An actor whose start failed leaves nothing behind."""
    try:
        await scene.system.spawn(Stillborn, scene.ledger, name="stillborn")
    except StartFailed:
        pass
    system = scene.system
    leaked = [path for path in system.cells if path.startswith("stillborn")]
    leaked += [task.get_name() for task in asyncio.all_tasks() if task.get_name().startswith("stillborn")]
    leaked += [ref.path for ref in system.groups.members(GROUP) if ref.path == "stillborn"]
    leaked += [name for name in system.names.all() if name == "stillborn"]
    scene.ledger.objects(not leaked, f"a failed start left {leaked}")


async def check_registered_names(scene: Scene) -> None:
    """A registered name survives restarts and is free once the actor has ended for good."""
    system, rng = scene.system, scene.chance("names")
    holder = await system.spawn(Hand, scene.ledger, name="holder", backoff=FAST)
    system.register("name", holder)
    system.groups.join(GROUP, holder)
    for _ in range(rng.randint(0, 2)):
        await scene.wait_until_alive("holder")
        scene.kill("holder")
        scene.ledger.objects(system.whereis("name") == holder, "a restart cost an actor its name")
    await system.stop_actor(holder)
    scene.ledger.objects(system.whereis("name") is None, "a name outlived its actor")


async def check_sibling_restarts(scene: Scene) -> None:
    """The strategy determines the restarted siblings; they start in order and after the back-off."""
    rng = scene.chance("siblings")
    names = ["x", "y", "z"]
    starts: list[tuple[str, float]] = []
    children = [child(Sibling, scene.ledger, starts, name=name, backoff=STEADY) for name in names]
    strategy = rng.choice(list(Strategy))
    await scene.system.spawn(Supervisor(strategy, children=children), name="kin")
    index = rng.randrange(len(names))
    expected = {
        Strategy.ONE_FOR_ONE: names[index : index + 1],
        Strategy.ONE_FOR_ALL: names,
        Strategy.REST_FOR_ONE: names[index:],
    }[strategy]
    starts.clear()
    earliest = scene.system.clock.monotonic() + STEADY.initial
    scene.kill(f"kin/{names[index]}")
    await asyncio.sleep(1.0)
    restarted = [name for name, _ in starts]
    scene.ledger.objects(restarted == expected, f"by {strategy.value} {expected} start again, not {restarted}")
    scene.ledger.objects(all(at >= earliest for _, at in starts), f"a back-off until {earliest} was not kept: {starts}")


async def check_blocked_sender_order(scene: Scene) -> None:
    """Senders waiting for room are served in order, and an ask that expires meanwhile is not handled."""
    passed: list[int] = []
    turnstile = await scene.system.spawn(Turnstile, passed, mailbox=Mailbox(2), name="turnstile")
    await turnstile.tell(Mail())
    await asyncio.sleep(0.001)
    tasks: list[asyncio.Task[Any]] = [asyncio.create_task(turnstile.ask(Question(99, 0.0), 0.005))]
    for number in range(4):
        await asyncio.sleep(0.001)
        tasks.append(asyncio.create_task(turnstile.tell(Pass(number))))
    outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    scene.ledger.objects(isinstance(outcomes[0], AskTimeout), f"a question out of time came to {outcomes[0]!r}")
    await asyncio.sleep(0.1)
    scene.ledger.objects(passed == [0, 1, 2, 3], f"four waited in turn, and passed as {passed}")


async def check_pool_jobs(scene: Scene) -> None:
    """A pool answers every job once, with a result or a refusal after a crash, and shrinks when idle."""
    rng = scene.chance("pool")
    size = PoolSize(1, 3, idle_seconds=5.0)
    jobs = await scene.system.spawn(Pool, child(Jobber), size, name="jobs")
    crashes = [rng.random() < 0.2 for _ in range(JOBS)]
    asks = (jobs.ask(Job(number, crash), LONG_TIMEOUT_SECONDS) for number, crash in enumerate(crashes))
    outcomes = await asyncio.gather(*asks, return_exceptions=True)
    for number, (outcome, crash) in enumerate(zip(outcomes, crashes, strict=True)):
        is_expected = isinstance(outcome, Refused) and outcome.code == "crashed" if crash else outcome == number
        scene.ledger.objects(is_expected, f"job {number} of a pool came to {outcome!r}")
    await asyncio.sleep(3 * size.idle_seconds)
    status: PoolStatistics = await jobs.ask(PoolStatus())
    idle_status = PoolStatistics(workers=1, idle=1, queued=0, done=JOBS)
    scene.ledger.objects(status == idle_status, f"a pool at rest has {status}")


async def check_topic_delivery(scene: Scene) -> None:
    """A topic's publications reach each subscriber in order, and a subscriber that crashes stays subscribed."""
    system, rng = scene.system, scene.chance("topic")
    news: Ref[Any] = await system.spawn(Topic, name="news")
    read: list[list[int]] = [[], []]
    for number, seen in enumerate(read):
        reader = await system.spawn(Reader, seen, name=f"reader{number}", backoff=FAST)
        await news.ask(Subscribe(reader, credit=2, capacity=2, overflow=Policy.WAIT))
    fatal = rng.sample(range(ISSUES), 2)  # few enough for the restart limit of a reader
    for number in range(ISSUES):
        await news.tell(Item(number, number in fatal))
    await asyncio.sleep(5.0)
    scene.ledger.objects(read == [list(range(ISSUES))] * 2, f"the readers of a topic read {read}")


async def check_keyed_actors(scene: Scene) -> None:
    """One actor at a time has a key, and no message is lost while it ends and another begins."""
    saved: dict[str, int] = {}
    purses = await scene.system.spawn(Keyed(child(Purse, scene.ledger, saved, set()), idle_seconds=0.02), name="purses")

    async def pay(payer: int) -> None:
        rng = scene.chance(f"payer {payer}")
        for _ in range(COINS):
            await purses.of(rng.choice("ab")).ask(Coin(), LONG_TIMEOUT_SECONDS)
            await asyncio.sleep(rng.choice((0.0, 0.02, 0.025, 0.03)))

    await asyncio.gather(*map(pay, range(SENDERS)))
    await asyncio.sleep(1.0)
    paid = sum(saved.values())
    scene.ledger.objects(paid == SENDERS * COINS, f"of {SENDERS * COINS} coins {paid} were saved")


async def check_signal_during_start(scene: Scene) -> None:
    """A signal sent to an actor during its start is delivered afterwards."""
    down_paths: list[str] = []
    await scene.system.spawn(EarlyWatcher, scene.ledger, down_paths, name="nosy")
    await asyncio.sleep(1.0)
    scene.ledger.objects(
        down_paths == ["nobody"], f"an actor that watched a missing actor during its start received {down_paths}"
    )


async def check_lossy_link(scene: Scene) -> None:
    """Over a link that loses, duplicates and delays messages, each number eventually arrives once."""
    system = scene.system
    await system.spawn(Link, name="link")
    await system.spawn(Receiver, scene.ledger, name="receiver")
    courier: Ref[Any] = await system.spawn(Courier, PARCELS, name="courier", restart=temporary)
    await wait_until(lambda: courier.path not in system.cells, timeout_seconds=None, interval_seconds=0.01)
    scene.ledger.objects(scene.ledger.delivered == list(range(PARCELS)), f"arrived: {scene.ledger.delivered}")


async def check_remote_messaging(scene: Scene) -> None:
    """Guarantees between two nodes. Runs for every other seed, as it takes as long as all other scenarios together."""
    if scene.seed % 2 == 0:
        await run_remote_scenario(scene.system, scene.network, scene.ledger, scene.chance("far"))


SCENARIOS = (
    check_message_order,
    check_reply_matching,
    check_down_delivery,
    check_stream_order,
    check_shared_restart_limit,
    check_per_child_restart_limit,
    check_failed_start_cleanup,
    check_registered_names,
    check_sibling_restarts,
    check_blocked_sender_order,
    check_pool_jobs,
    check_topic_delivery,
    check_keyed_actors,
    check_signal_during_start,
    check_lossy_link,
    check_state_survives_power_cuts,
    check_key_ownership,
    check_jobs_survive_power_cuts,
    check_remote_messaging,
    check_nothing_is_lost,
    check_reminders_take_effect_once,
    check_asks_take_effect_once,
    check_posts_take_effect_once,
    check_streams_end_or_fail,
    check_replacements_cost_nothing,
)
