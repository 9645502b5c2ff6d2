"""One run: plays the scenario with one plan in a new cluster, and decides the outcome."""

from pathlib import Path

import msgspec

from orchestrator.client.kinds import LEASES
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.optional_fields import list_optional_fields
from orchestrator.testing.explore.oracles.baseline import list_stuck_deletions
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.plans import UPGRADE, Disruption, Plan
from orchestrator.testing.explore.playing.disruptions import play_disruption
from orchestrator.testing.explore.playing.player import NotApplicable, Player
from orchestrator.testing.explore.playing.silence import BRIEF_SECONDS
from orchestrator.testing.explore.playing.supervisor import StepFailed, Violation
from orchestrator.testing.explore.playing.variations import play_variation
from orchestrator.testing.explore.records import Difference, Outcome, Rank, RunResult, Verdict, judge_differences
from orchestrator.testing.explore.scenario import Scenario
from orchestrator.testing.explore.testbed import WEBHOOK_FAILURE, Testbed


class RunRequest(msgspec.Struct, frozen=True):
    """Without a ``reference``, each step lasts until the patience has passed in silence."""

    plan: Plan
    patience: float
    reference: Reference | None = None
    revision_offset: int = 0
    """Extra revisions before the start, so that the good runs differ in whatever derives from resource versions."""
    step_seconds: float = BRIEF_SECONDS
    """The silence that ends a step without a fault, if its objects are as expected."""


class Run:
    def __init__(self, scenario: Scenario, request: RunRequest, folder: Path) -> None:
        self._scenario = msgspec.structs.replace(scenario, patience=request.patience)
        self._request, self._plan = request, request.plan
        self._player = Player(self._scenario, Testbed(scenario, folder), request.reference, request.step_seconds)

    async def play(self) -> RunResult:
        """The cluster and the processes are left running: they end with the process of the run."""
        player, outcome = self._player, await self._reach_outcome()
        if player.journal.missing_permissions:  # They explain whatever else went wrong.
            outcome = judge_differences(player.journal.step, player.supervisor.list_missing_permissions())
        if self._plan.fault is not None and player.journal.fault_step is None:
            outcome = _discount_untriggered(outcome)
        return msgspec.structs.replace(player.result, outcome=outcome, output=player.testbed.read_output("operator"))

    async def _reach_outcome(self) -> Outcome:
        try:
            await self._play_plan()
        except Violation as violation:
            return judge_differences(self._player.journal.step, violation.differences)
        except StepFailed as failure:
            return self._judge_failed_step(str(failure))
        except NotApplicable as obstacle:
            return Outcome(Verdict.SKIPPED, str(obstacle))
        except ExploreError as error:
            return Outcome(Verdict.INCONCLUSIVE, str(error))
        return self._player.outcome_so_far

    def _judge_failed_step(self, reason: str) -> Outcome:
        journal = self._player.journal
        if journal.fault_step is None:
            return Outcome(Verdict.INCONCLUSIVE, reason)
        if journal.fault_step == journal.step and WEBHOOK_FAILURE.search(reason):  # The operator was restarting.
            return Outcome(Verdict.SKIPPED, f"the step needs the operator's webhook: {reason}")
        return judge_differences(journal.step, [Difference(Rank.OPERATOR, "step", str(journal.step), reason)])

    async def _play_plan(self) -> None:
        player, scenario, fault = self._player, self._scenario, self._plan.fault
        await player.start_cluster()
        await self._offset_revisions()
        await player.play_setup(["sh", "-c", scenario.upgrade_from] if self._plan == UPGRADE else scenario.command)
        await player.play_steps(self._plan.step - 1)
        if fault is None:
            await self._play_good_run()
        elif isinstance(fault, Disruption):
            await play_disruption(player, fault)
        else:
            await play_variation(player, fault)

    async def _offset_revisions(self) -> None:
        client = self._player.testbed.cluster.client
        for number in range(self._request.revision_offset):
            await client.create(LEASES, {"metadata": {"name": f"offset-{number}"}}, "kube-system")
            await client.delete(LEASES, f"offset-{number}", "kube-system")

    async def _play_good_run(self) -> None:
        """A difference from the earlier good runs is no violation: it shows a further field that varies."""
        player, steps = self._player, self._scenario.steps
        for number, step in enumerate(steps, 1):
            await player.begin_step()
            if self._request.reference is None:
                await player.settle(self._scenario.patience)
                player.result.is_polling |= player.journal.has_recent_request()
            else:
                await player.settle(BRIEF_SECONDS, player.compare_step)
            if step.action == "delete" or number == len(steps):  # Otherwise a later step may release the object.
                player.judge(list_stuck_deletions(player.result.steps[number]))
        player.result.optional_fields = list_optional_fields(steps, player.journal.objects.values())


def _discount_untriggered(outcome: Outcome) -> Outcome:
    """A run whose fault has not occurred neither passes nor fails."""
    if outcome.verdict is Verdict.FAILED:
        return Outcome(Verdict.INCONCLUSIVE, f"even before the fault, {outcome.differences[0].text}")
    if outcome.verdict is Verdict.PASSED:
        return Outcome(Verdict.NOT_TRIGGERED, "the operator did not make the request")
    return outcome
