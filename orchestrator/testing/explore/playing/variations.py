"""Plays the plans that depart from the scenario. Each has its own oracle, and ends the run."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import assert_never

from orchestrator.apimachinery.meta import controller_of
from orchestrator.apiserver.keys import split_key
from orchestrator.testing.explore.optional_fields import omit_field
from orchestrator.testing.explore.oracles.baseline import check_achievement, list_stuck_deletions
from orchestrator.testing.explore.oracles.crashes import find_logged_crashes
from orchestrator.testing.explore.oracles.objects import MISSING, compare_objects, compare_restart
from orchestrator.testing.explore.oracles.updates import compare_fresh_creation
from orchestrator.testing.explore.oracles.upgrade import list_replaced_pods
from orchestrator.testing.explore.plans import Deletion, FreshCreation, Omission, Restart, Upgrade, Variation
from orchestrator.testing.explore.playing.player import NotApplicable, Player
from orchestrator.testing.explore.playing.silence import REACTION_SECONDS
from orchestrator.testing.explore.playing.supervisor import StepFailed, Violation
from orchestrator.testing.explore.records import Difference, OptionalField, Rank
from orchestrator.testing.explore.sources import Step


async def play_variation(player: Player, fault: Variation) -> None:
    match fault:
        case Restart():
            await _play_restart(player)
        case Deletion(title):
            await _play_deletion(player, title)
        case FreshCreation():
            await _play_fresh_creation(player, fault)
        case Omission(field):
            await _play_omission(player, field)
        case Upgrade():
            await _play_upgrade(player)
        case _:
            assert_never(fault)


async def _play_restart(player: Player) -> None:
    await player.play_steps(player.journal.step + 1)
    before = player.index_objects()
    player.journal.record_fault()
    await player.supervisor.restart_operator()
    await player.finish_step(REACTION_SECONDS)
    player.judge(compare_restart(player.reference, player.journal.step, before, player.index_objects()))


async def _play_deletion(player: Player, title: str) -> None:
    """Not restoring the object is a bug only if the operator controls it, watches it, and wants it after a restart."""
    journal, reference = player.journal, player.reference
    await player.begin_step()
    await player.finish_step(REACTION_SECONDS)  # A reconciliation that is still queued would restore the object.
    objects = journal.objects.items()
    key, obj = next(item for item in objects if reference.generalize(journal.masker.format_title(item[1])) == title)
    group, plural, _, _ = split_key(key)
    is_supervised = f"{plural}.{group}" in journal.watches and controller_of(obj["metadata"]) and plural != "jobs"

    def compare() -> list[Difference]:
        return [entry.as_note() for entry in compare_objects(reference, journal.step, player.index_objects())]

    def find_loss() -> list[Difference]:
        return [entry for entry in compare() if entry.key == (title, MISSING)]

    journal.record_fault()
    with _skip_if_refused():
        await player.supervisor.begin_step(Step("delete", title, [obj]))
    await player.settle(REACTION_SECONDS, compare)
    if not find_loss():
        player.judge(compare())
        return
    player.judge([Difference(Rank.OBJECT, title, MISSING, f"{title} is not restored", is_note=True)])
    if is_supervised:
        await player.supervisor.restart_operator()
        await player.settle(REACTION_SECONDS)
        if not find_loss():
            player.judge(
                [Difference(Rank.OBJECT, title, MISSING, f"{title} is restored only when the operator restarts")]
            )


async def _play_fresh_creation(player: Player, fault: FreshCreation) -> None:
    def compare() -> Iterator[Difference]:
        return compare_fresh_creation(player.reference, fault.last_step, player.index_objects())

    if fault.objects is None:
        await player.miss_steps(fault.last_step)
    else:
        for _ in range(1, fault.last_step):
            player.journal.begin_step()
        with _skip_if_refused():
            await player.begin_step(Step("apply", "the updated objects", fault.objects))
        player.journal.record_fault()
    await player.settle(REACTION_SECONDS, compare)
    player.judge(compare())


async def _play_omission(player: Player, field: OptionalField) -> None:
    """The right objects are unknown, but the operator must neither crash nor loop, and must allow a deletion."""
    step, *later_steps = player.scenario.steps[field.step - 1 :]
    with _skip_if_refused():
        await player.begin_step(omit_field(step, field))
    player.journal.record_fault()
    try:
        await _settle_without_crash(player)
        await _check_requests(player)
        if later_steps and later_steps[0].action == "delete":
            await player.begin_step()
            await _settle_without_crash(player)
            await player.settle(0.0, lambda: list_stuck_deletions(player.result.steps[-1]))
            player.judge(entry.as_note() for entry in list_stuck_deletions(player.result.steps[-1]))
    except Violation as violation:  # Without a schema, nothing says that the operator can do without the field.
        player.judge(entry if field.is_declared else entry.as_note() for entry in violation.differences)


async def _settle_without_crash(player: Player) -> None:
    """An operator that records each crash in the sample never settles, so its output is also checked beforehand."""
    seconds = player.reference.steps[player.journal.step].longest_pause + REACTION_SECONDS
    deadline = time.monotonic() + seconds
    await player.supervisor.wait_until(lambda: time.monotonic() > deadline)
    player.judge(_list_new_crashes(player))
    await player.settle(seconds)
    player.judge(_list_new_crashes(player))


def _list_new_crashes(player: Player) -> Iterator[Difference]:
    for kind, text in find_logged_crashes(player.testbed.read_output("operator")).items():
        if kind not in player.reference.logged_crashes:
            yield Difference(Rank.OPERATOR, "operator", "crash", f"the operator crashes: {text}")


async def _check_requests(player: Player) -> None:
    """Judge the requests that change nothing, which no other oracle sees."""
    reference = player.reference
    usually_refused = {refusal.resource for refusal in reference.refusals}
    differences = [
        Difference(Rank.OPERATOR, refusal.resource, "refused", refusal.describe(), is_note=True)
        for refusal in player.result.refusals
        if refusal.resource not in usually_refused
    ]
    if not reference.is_polling and not await player.supervisor.wait_for_pause():
        differences.append(
            Difference(Rank.OPERATOR, "operator", "hot loop", "the operator does not stop making requests")
        )
    player.judge(differences)


async def _play_upgrade(player: Player) -> None:
    journal, patience = player.journal, player.scenario.patience
    for _ in player.scenario.steps:
        await player.begin_step()
        await player.settle(patience)
    check_achievement(player.result)
    before = {obj["metadata"]["uid"]: obj for obj in journal.objects.values()}
    journal.record_fault()
    await player.supervisor.restart_operator()
    await player.settle(patience)
    after = {obj["metadata"]["uid"]: obj for obj in journal.objects.values()}
    player.judge(list_replaced_pods(before, after, journal.masker))


@contextmanager
def _skip_if_refused() -> Iterator[None]:
    """A validation rule or a webhook may forbid a variation."""
    try:
        yield
    except StepFailed as failure:
        raise NotApplicable(str(failure)) from failure
