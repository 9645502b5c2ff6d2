"""Background work that keeps failing is recorded per actor system, and only while it fails."""

import asyncio

from actors import Actor, Ask, System
from orchestrator import health
from orchestrator.health import BackgroundWork, LastingFailure, list_lasting_failures

WORK = BackgroundWork("sweep", "nothing is swept", "buy a broom")
URGENT_WORK = BackgroundWork("urgent", "nothing is done", "hurry", min_failures=1, min_seconds=0)


class Attempt(Ask[None], wire_name="tests.health.Attempt"):
    error: str = ""
    subject: str = ""


class Sweeper(Actor):
    async def receive(self, message: Attempt) -> None:
        if message.error:
            WORK.report_failure(OSError(message.error), subject=message.subject)
        else:
            WORK.report_success(subject=message.subject)


async def fail_for_long(sweeper, error="no broom", subject=""):
    await sweeper.ask(Attempt(error, subject))
    await asyncio.sleep(WORK.min_seconds)
    await sweeper.ask(Attempt(error, subject))


def list_causes(system):
    return [failure.cause for failure in list_lasting_failures(system)]


async def test_work_that_keeps_failing_is_listed_until_it_succeeds():
    async with System() as system:
        sweeper = await system.spawn(Sweeper)
        await fail_for_long(sweeper)
        assert list_lasting_failures(system) == [LastingFailure("sweep", "nothing is swept", "no broom", "buy a broom")]
        await sweeper.ask(Attempt())
        assert list_lasting_failures(system) == []


async def test_transient_failures_are_not_listed():
    async with System() as system:
        sweeper = await system.spawn(Sweeper)
        for _ in range(10):
            await sweeper.ask(Attempt("a burst"))
        await asyncio.sleep(3600)
        assert list_causes(system) == []
        await sweeper.ask(Attempt())
        await sweeper.ask(Attempt("another day"))
        assert list_causes(system) == []


async def test_systems_of_one_process_stay_apart():
    async with System() as first, System() as second:
        await fail_for_long(await first.spawn(Sweeper))
        await (await second.spawn(Sweeper)).ask(Attempt())
        assert (list_causes(first), list_causes(second)) == (["no broom"], [])


async def test_a_failure_outlives_a_restart_but_not_the_end_of_its_actor():
    async with System() as system:
        sweeper = await system.spawn(Sweeper, name="sweeper")
        await fail_for_long(sweeper)
        system.kill("sweeper")
        assert list_causes(system) == ["no broom"]
        await asyncio.sleep(60)
        assert list_causes(system) == ["no broom"]
        await system.stop_actor(sweeper)
        assert list_causes(system) == []


async def test_subjects_fail_and_recover_separately():
    async with System() as system:
        sweeper = await system.spawn(Sweeper)
        await fail_for_long(sweeper, "locked", "hall")
        await fail_for_long(sweeper, "flooded", "cellar")
        assert list_causes(system) == ["hall: locked; and 1 more"]
        await sweeper.ask(Attempt(subject="hall"))
        assert list_causes(system) == ["cellar: flooded"]


async def test_the_number_of_subjects_is_bounded_and_stale_subjects_give_way():
    async with System() as system:
        for number in range(health.MAX_SUBJECTS + 5):
            URGENT_WORK.report_failure("locked", subject=str(number), system=system)
        assert list_causes(system) == [f"0: locked; and {health.MAX_SUBJECTS - 1} more"]
        await asyncio.sleep(health.STALE_SECONDS + 1)
        URGENT_WORK.report_failure("locked", subject="new", system=system)
        assert list_causes(system) == ["new: locked"]


async def test_a_failure_that_is_not_repeated_expires():
    work = BackgroundWork("rare", "nothing is done", "hurry", min_seconds=0, expiry_seconds=60)
    async with System() as system:
        work.report_failure("locked", system=system)
        work.report_failure("locked", system=system)
        assert list_causes(system) == ["locked"]
        await asyncio.sleep(61)
        assert list_causes(system) == []
        work.report_failure("locked", system=system)
        assert list_causes(system) == []


def test_a_cause_is_one_short_line_without_control_characters():
    assert health.format_cause("first\n  second \x1b[2J.") == "first second ?[2J"
    assert health.format_cause(TimeoutError()) == "TimeoutError"
    assert len(health.format_cause("x" * 10_000)) == health.MAX_CAUSE_CHARACTERS + 1
