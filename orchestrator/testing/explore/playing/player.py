"""Plays single steps, waits for their end, and applies the oracles that hold after every step."""

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache

from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.embedding.injection.client_faults import ClientWrite
from orchestrator.embedding.verbs import get_runtime
from orchestrator.store.protocol import Watch
from orchestrator.testing.explore.oracles.counts import list_excess_events, list_lacking_events
from orchestrator.testing.explore.oracles.masking import is_ignored
from orchestrator.testing.explore.oracles.objects import compare_changes, compare_objects
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.oracles.relations import Objects
from orchestrator.testing.explore.playing.clock import SkippingClock
from orchestrator.testing.explore.playing.observation import Journal, StoreWatcher
from orchestrator.testing.explore.playing.silence import BRIEF_SECONDS, REACTION_SECONDS, SKIP_AFTER_SECONDS, Silence
from orchestrator.testing.explore.playing.supervisor import StepFailed, Supervisor, Violation
from orchestrator.testing.explore.records import Difference, Outcome, RunResult, Verdict, judge_differences
from orchestrator.testing.explore.scenario import Scenario
from orchestrator.testing.explore.sources import Step
from orchestrator.testing.explore.testbed import Testbed

UNLIMITED_FRAMES = 2**31 - 1
PAUSE_MARGIN = 2
MIN_HANG_SECONDS = 10.0
"""A command hangs after a multiple of its usual pause, plus the patience or at least this long."""
Oracle = Callable[[], Iterable[Difference]]


class NotApplicable(Exception):
    """The scenario does not allow the plan. The message says why."""


class Player:
    """The parts of a run, and the moves of which plans consist. Its methods raise what ``Supervisor`` raises."""

    silence: Silence
    supervisor: Supervisor

    def __init__(self, scenario: Scenario, testbed: Testbed, reference: Reference | None, step_seconds: float) -> None:
        self.scenario, self.testbed = scenario, testbed
        self.result = RunResult()
        self.journal = Journal(self.result, scenario)
        self.outcome_so_far = Outcome(Verdict.PASSED)
        """The notes of the first step that had any."""
        self._reference, self._step_seconds = reference, step_seconds

    @property
    def reference(self) -> Reference:
        assert self._reference is not None, "only plans that follow the good runs compare objects"
        return self._reference

    async def start_cluster(self) -> None:
        clock, watches = SkippingClock(), self._reference.watches if self._reference else set()
        await self.testbed.start(self.journal, clock)
        self.silence = Silence(self.testbed.cluster, self.journal, clock)
        self.supervisor = Supervisor(self.scenario, self.testbed, self.journal, self.silence, watches)
        runtime = get_runtime(self.testbed.cluster)
        runtime.links.clients.observe_write = self._observe_write
        watcher = await runtime.system.spawn(StoreWatcher, self.journal, name="explore")
        await runtime.store.ask(Watch(watcher, previous=True, credit=UNLIMITED_FRAMES))

    async def play_setup(self, command: list[str]) -> None:
        """Afterwards the operator ``command`` has started."""
        for step in self.scenario.setup:
            await self.supervisor.begin_step(step)
            await self.supervisor.wait_until(lambda: not self.supervisor.is_command_running)
        await self.supervisor.wait_for_silence(SKIP_AFTER_SECONDS)
        await self.testbed.finish_setup()
        self.journal.begin_step()
        await self.supervisor.start_operator(command)
        await self.supervisor.wait_for_silence(BRIEF_SECONDS if self._reference else REACTION_SECONDS)
        self.result.first_watches = set(self.journal.watches)

    async def begin_step(self, replacement: Step | None = None) -> None:
        """Begin the next step of the scenario."""
        self.journal.begin_step()
        await self.supervisor.begin_step(replacement or self.scenario.steps[self.journal.step - 1])

    async def play_steps(self, last_step: int, *, is_stale: bool = False) -> None:
        while self.journal.step < last_step:
            await self.begin_step()
            await self.finish_step(self._step_seconds, is_stale=is_stale)

    async def miss_steps(self, last_step: int) -> None:
        """Play steps while the operator is stopped, and start it again. Raises ``NotApplicable``."""
        await self.supervisor.stop_operator()
        while self.journal.step < last_step:
            try:
                await self.begin_step()
                await self.settle(BRIEF_SECONDS)
            except StepFailed as failure:
                raise NotApplicable(f"the step needs the operator: {failure}") from failure
            is_deleting = any("deletionTimestamp" in obj["metadata"] for obj in self.journal.objects.values())
            if is_deleting and self.journal.step < last_step:
                raise NotApplicable("the step needs the operator")
        self.journal.record_fault()
        await self.supervisor.start_operator()

    async def finish_step(self, seconds: float, *, steps: int = 1, is_stale: bool = False) -> None:
        """Wait for the end of the step, and judge it. The operator has seen the last ``steps`` at once."""
        await self.settle(seconds, lambda: (entry for entry in self.compare_step(steps) if not entry.is_note))
        self.judge(
            [*self.compare_step(steps), *list_excess_events(self.reference, self.result.steps, is_stale=is_stale)]
        )

    async def settle(self, seconds: float, oracle: Oracle = list) -> None:
        """Wait for ``seconds`` of silence, or for the whole patience while ``oracle`` finds a difference."""
        silence = self.silence

        @lru_cache(maxsize=1)
        def compute_needed_silence(activity: int) -> float:
            return max(seconds, self.scenario.patience) if self._drop_ignored(oracle()) else seconds

        def has_ended() -> bool:
            if self.supervisor.is_command_running:
                self._check_command_progress()
                return False
            return silence.since_activity >= BRIEF_SECONDS and silence.since_change >= compute_needed_silence(
                self.journal.activity
            )

        await self.supervisor.wait_until(has_ended)

    def compare_step(self, steps: int = 1) -> Iterator[Difference]:
        """The differences that the operator may still repair."""
        step, objects = self.journal.step, self.index_objects()
        before = self.reference.index_objects(self.result.steps[step - steps])
        yield from compare_objects(self.reference, step, objects)
        yield from compare_changes(self.reference, range(step - steps + 1, step + 1), before, objects)
        if steps == 1:
            yield from list_lacking_events(self.reference, self.result.steps)

    def index_objects(self) -> Objects:
        return self.reference.index_objects(self.result.steps[-1])

    def judge(self, differences: Iterable[Difference]) -> None:
        """Raises ``Violation`` unless all differences are notes. Notes from before the fault are dropped."""
        outcome = judge_differences(self.journal.step, self._drop_ignored(differences))
        if outcome.verdict is Verdict.FAILED:
            raise Violation(*outcome.differences)
        if self.journal.fault_step is not None and self.outcome_so_far.verdict is Verdict.PASSED:
            self.outcome_so_far = outcome

    def _check_command_progress(self) -> None:
        if self._reference is not None:
            usual_pause = self._reference.steps[self.journal.step].longest_pause
            if self.silence.since_change > PAUSE_MARGIN * usual_pause + max(self.scenario.patience, MIN_HANG_SECONDS):
                raise StepFailed(f"this command does not end: {self.scenario.steps[self.journal.step - 1].source}")

    def _drop_ignored(self, differences: Iterable[Difference]) -> list[Difference]:
        return [entry for entry in differences if not is_ignored(self.scenario.ignore, entry.subject, entry.field)]

    def _observe_write(self, call: ClientCall, write: ClientWrite, effect: str) -> None:
        if call.user == self.testbed.user:
            self.journal.record_write(write, effect)
        if effect:
            self.journal.record_fault()
        if effect == "withhold":
            self.supervisor.crash_operator()
