"""Plays the plans whose fault must not change the results of the scenario."""

import time
from typing import assert_never

from orchestrator.embedding.faults import FailWrite
from orchestrator.testing.explore.plans import Disruption, MissedSteps, OldList, ReadFault, SlowWatch, WriteFault
from orchestrator.testing.explore.playing.player import NotApplicable, Player
from orchestrator.testing.explore.playing.silence import REACTION_SECONDS
from orchestrator.testing.explore.playing.supervisor import StepFailed

MAX_STALE_SECONDS = 15.0


async def play_disruption(player: Player, fault: Disruption) -> None:
    """Play the next step with ``fault``, and the remaining steps if the fault has occurred."""
    previous_step, is_stale = player.journal.step, isinstance(fault, SlowWatch | OldList)
    await _begin_faulty_step(player, fault)
    await player.finish_step(REACTION_SECONDS, steps=player.journal.step - previous_step, is_stale=is_stale)
    if player.journal.fault_step is not None:
        await player.play_steps(len(player.scenario.steps), is_stale=is_stale)


async def _begin_faulty_step(player: Player, fault: Disruption) -> None:
    faults, user = player.testbed.cluster.faults, player.testbed.user
    match fault:
        case WriteFault(effect, write, nth):
            await faults.do(FailWrite(effect, user, write.verb, write.path, write.fields, nth))
            await player.begin_step()
        case ReadFault():
            player.journal.read_fault = fault
            await player.begin_step()
        case SlowWatch(resource):
            await faults.hold_watch(resource, user)
            await player.begin_step()
            await _end_stale_period(player, "watch held")
        case OldList():
            await player.play_steps(player.journal.step + 1, is_stale=True)
            await _restart_with_old_list(player, fault)
        case MissedSteps(last_step):
            await player.miss_steps(last_step)
        case _:
            assert_never(fault)


async def _restart_with_old_list(player: Player, fault: OldList) -> None:
    journal, faults, user = player.journal, player.testbed.cluster.faults, player.testbed.user
    if fault.is_during_deletion:
        revision = journal.deletion_revisions.get((fault.old_step, fault.resource))
    else:
        revision = journal.start_revisions[fault.old_step + 1]
    if revision:
        await player.supervisor.stop_operator()
        await faults.old_list(fault.resource, revision, user)
        await faults.hold_watch(fault.resource, user)
        await player.supervisor.start_operator()
        await _end_stale_period(player, "old list served")


async def _end_stale_period(player: Player, counter: str) -> None:
    """Deliver the held events once the operator has reacted. The cluster's ``counter`` shows whether the fault hit."""
    cluster, deadline = player.testbed.cluster, time.monotonic() + MAX_STALE_SECONDS

    def has_reacted() -> bool:
        # No hot loop: until it sees the deletion of an owner, a correct operator restores each collected object.
        player.journal.write_times.clear()
        return player.silence.since_change >= REACTION_SECONDS or time.monotonic() > deadline

    try:
        await player.supervisor.wait_until(has_reacted)
    except StepFailed as failure:
        raise NotApplicable(f"the step does not wait for a slow operator: {failure}") from failure
    finally:
        if cluster.counts[counter]:
            player.journal.record_fault()
    await cluster.faults.heal()
    player.silence.reset()
