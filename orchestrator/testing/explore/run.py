"""One run: plays the scenario with one plan in a new cluster, and decides when each step has ended.

The operator's timers are invisible, so a step ends by silence: briefly if the objects are as expected, and otherwise
after the patience. Time counts as silence only while nothing runs or waits for a processor.
"""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from orchestrator.client.kinds import LEASES
from orchestrator.client.protocol import Request, Verb
from orchestrator.controllers.framework.reconciler import list_busy_controllers
from orchestrator.embedding.faults import FailWrite
from orchestrator.embedding.forks.settling import find_pending_change
from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.embedding.injection.client_faults import ClientWrite
from orchestrator.embedding.verbs import get_runtime
from orchestrator.store.protocol import Watch
from orchestrator.testing.explore import processes
from orchestrator.testing.explore.clock import SkippingClock
from orchestrator.testing.explore.masking import is_ignored
from orchestrator.testing.explore.observation import Journal, StoreWatcher
from orchestrator.testing.explore.records import Difference, Perturbation, Plan, RunResult
from orchestrator.testing.explore.reference import RANK_OPERATOR, Reference, compare_counts, compare_objects
from orchestrator.testing.explore.scenario import ExploreError, Scenario, Step
from orchestrator.testing.explore.testbed import Testbed, locate_object
from orchestrator.testing.explore.upgrade import list_replaced_pods

TICK_SECONDS = 0.05
SKIP_AFTER_SECONDS = 0.15
"""After this much silence, the clock skips to the next change of a pod. The operator thus reacts to each in turn."""
MAX_SKIPPED_SECONDS = 3600
BRIEF_SECONDS = 0.3
"""The silence that ends a step whose objects are as expected."""
REACTION_SECONDS = 1.5
"""The silence that is needed after a fault, a start or during a stale read: enough for a first retry."""
MAX_STALE_SECONDS = 15.0
REFUSAL_SECONDS = 3.0
"""After RBAC has refused a request, the run goes on for this long to collect further refusals."""
START_SECONDS = 30.0
"""The operator has not started if it is idle for this long before it watches its resources."""
POLLER_SECONDS = 5.0
"""An operator that makes requests but opens no watch counts as started after this much silence."""
MIN_STEP_LIMIT_SECONDS = 180.0
STEP_LIMIT_PATIENCES = 4
HOT_WRITES_PER_SECOND = 2
HOT_PERIODS = 5
"""A hot loop keeps that rate in each of this many periods, which together last for the patience."""
EFFECTS = {Perturbation.CRASH: "withhold", Perturbation.LOST: "lose", Perturbation.REJECTED: "reject"}
LEASE_LOSS = ("leader election lost", "leaderelection lost", "failed to renew lease")
UNLIMITED_FRAMES = 2**31 - 1


class RunRequest(msgspec.Struct, frozen=True):
    """Without a ``reference``, each step lasts until the patience has passed in silence."""

    plan: Plan
    patience: float
    reference: Reference | None = None
    revision_offset: int = 0
    """Extra revisions before the start, so that the good runs differ in whatever derives from resource versions."""


class RunEnded(Exception):
    """The result is complete before the last step. The message, if any, is why there is no verdict."""


class Run:
    def __init__(self, scenario: Scenario, request: RunRequest, folder: Path) -> None:
        self._scenario, self._request, self._folder = scenario, request, folder
        self._plan, self._reference = request.plan, request.reference
        self._result = RunResult()
        self._journal = Journal(self._result, scenario.ignore)
        self._clock = SkippingClock()
        self._testbed = Testbed(scenario, folder)
        self._operator: subprocess.Popen[bytes] | None = None
        self._command: subprocess.Popen[bytes] | None = None
        """The shell command of the current step, while it runs."""
        self._is_starting = self._has_crashed = False
        self._quiet = self._stable = 0.0
        """The silence since the last activity, and since the last change of a compared field."""
        self._seen_activity = self._examined_activity = -1
        self._differences: list[Difference] | None = None
        """Of the latest snapshot, once they are computed."""
        self._end_revisions: list[int] = []

    async def play(self) -> RunResult:
        """The cluster and the processes are left running: they end with the process of the run."""
        try:
            await self._start_cluster()
            await self._play_steps()
        except (RunEnded, ExploreError) as ended:
            self._result.problem = str(ended)
        if self._journal.refusals:
            self._result.problem = ""
            self._result.differences = [
                Difference(RANK_OPERATOR, "rbac", permission, f"no RBAC rule lets {self._testbed.user} {permission}")
                for permission in self._journal.refusals
            ]
        self._result.differences.sort()
        self._result.output = processes.read_output(self._folder / "operator.log")
        return self._result

    async def _start_cluster(self) -> None:
        await self._testbed.start(self._journal, self._clock)
        self._cluster = self._testbed.cluster
        runtime = get_runtime(self._cluster)
        runtime.links.clients.observe_write = self._observe_write
        watcher = await runtime.system.spawn(StoreWatcher, self._journal, name="explore")
        await runtime.store.ask(Watch(watcher, previous=True, credit=UNLIMITED_FRAMES))
        for number in range(self._request.revision_offset):
            await runtime.client.create(LEASES, {"metadata": {"name": f"offset-{number}"}}, "kube-system")
            await runtime.client.delete(LEASES, f"offset-{number}", "kube-system")

    async def _play_steps(self) -> None:
        scenario, plan = self._scenario, self._plan
        for step in scenario.setup:
            await self._begin_action(step)
            await self._wait_until(lambda: self._command is None)
        await self._wait_for_silence(SKIP_AFTER_SECONDS)
        await self._testbed.finish_setup()
        self._journal.begin_step()
        is_upgrade = plan.perturbation is Perturbation.UPGRADE
        await self._start_operator(["sh", "-c", scenario.upgrade_from] if is_upgrade else scenario.command)
        await self._wait_for_silence(BRIEF_SECONDS if self._reference else REACTION_SECONDS)
        self._result.first_watches = set(self._journal.watches)
        for number, step in enumerate(scenario.steps, 1):
            self._end_revisions.append(self._journal.revision)
            self._journal.begin_step()
            if plan.step <= number <= plan.last_step:
                await self._miss_step(step, is_last=number == plan.last_step)
            elif number == plan.step:
                await self._play_faulty_step(step)
            else:
                await self._begin_action(step)
                await self._finish_step(BRIEF_SECONDS)
            if step.action == "delete" and self._reference is None:
                await self._check_deletion(step)
        if is_upgrade:
            await self._upgrade_operator()

    async def _play_faulty_step(self, step: Step) -> None:
        plan, faults = self._plan, self._cluster.faults
        if (write := plan.write) is not None:
            await faults.do(
                FailWrite(
                    EFFECTS[plan.perturbation], self._testbed.user, write.verb, write.path, write.fields, plan.nth
                )
            )
        elif plan.perturbation is Perturbation.SLOW_WATCH:
            await faults.hold_watch(plan.resource, self._testbed.user)
        await self._begin_action(step)
        if plan.perturbation is Perturbation.OLD_LIST:
            await self._finish_step(BRIEF_SECONDS)
            await self._restart_with_old_list()
        if write is None:
            deadline = time.monotonic() + MAX_STALE_SECONDS
            await self._wait_until(
                lambda: not self._is_starting and (self._stable >= REACTION_SECONDS or time.monotonic() > deadline)
            )
            await faults.heal()
            self._reset_silence()
        await self._finish_step(REACTION_SECONDS)
        if not self._is_triggered():
            raise RunEnded

    async def _restart_with_old_list(self) -> None:
        plan = self._plan
        if plan.terminating:
            revision = self._journal.deletion_revisions.get((plan.old_step, plan.resource))
        else:
            revision = self._end_revisions[plan.old_step]
        if not revision:
            raise RunEnded
        await self._stop_operator()
        await self._cluster.faults.old_list(plan.resource, revision, self._testbed.user)
        await self._cluster.faults.hold_watch(plan.resource, self._testbed.user)
        await self._start_operator(self._scenario.command)

    async def _miss_step(self, step: Step, *, is_last: bool) -> None:
        await self._stop_operator()
        self._result.is_skipped = True  # Stays set if the step cannot be made without the operator.
        await self._begin_action(step)
        await self._wait_until(lambda: self._stable >= (self._request.patience if self._command else BRIEF_SECONDS))
        is_deleting = any("deletionTimestamp" in obj["metadata"] for obj in self._journal.objects.values())
        if self._command is not None or (is_deleting and not is_last):
            raise RunEnded("the step needs the operator")
        self._result.is_skipped = False
        if is_last:
            self._result.is_triggered = True
            await self._start_operator(self._scenario.command)
            await self._finish_step(REACTION_SECONDS)

    async def _upgrade_operator(self) -> None:
        journal = self._journal
        before = {obj["metadata"]["uid"]: obj for obj in journal.objects.values()}
        await self._stop_operator()
        self._result.is_triggered = True
        await self._start_operator(self._scenario.command)
        await self._finish_step(REACTION_SECONDS)
        after = {obj["metadata"]["uid"]: obj for obj in journal.objects.values()}
        self._result.differences = self._drop_ignored(list(list_replaced_pods(before, after, journal.masker)))

    def _is_triggered(self) -> bool:
        effect = "old list served" if self._plan.perturbation is Perturbation.OLD_LIST else "watch held"
        self._result.is_triggered |= self._cluster.counts[effect] > 0
        return self._result.is_triggered

    # Steps

    async def _begin_action(self, step: Step) -> None:
        self._reset_silence()
        self._command = await self._testbed.begin_step(step)

    async def _finish_step(self, silence: float) -> None:
        """Wait for the end of the step. Raises ``RunEnded`` if it differs from the good runs."""

        def has_ended() -> bool:
            if self._command is not None or self._quiet < BRIEF_SECONDS:
                return False
            if self._reference is None or self._compare_objects():
                return self._stable >= self._request.patience
            return self._stable >= silence

        await self._wait_until(has_ended)
        if self._reference is not None:
            counts = compare_counts(self._reference, self._result.steps, self._plan.perturbation)
            self._result.differences = self._compare_objects() + self._drop_ignored(counts)
            # A good run goes on, because its differences show further fields that vary.
            if self._result.differences and self._plan.perturbation is not Perturbation.NONE:
                raise RunEnded
            self._result.differences = []

    def _compare_objects(self) -> list[Difference]:
        assert self._reference is not None
        if self._differences is None:
            self._differences = self._drop_ignored(compare_objects(self._reference, self._result.steps))
        return self._differences

    def _drop_ignored(self, differences: list[Difference]) -> list[Difference]:
        return [entry for entry in differences if not is_ignored(self._scenario.ignore, entry.subject, entry.field)]

    async def _check_deletion(self, step: Step) -> None:
        for obj in step.objects:
            if (remaining := await self._cluster.find(**locate_object(obj))) is not None:
                finalizers = ", ".join(remaining["metadata"].get("finalizers", ()))
                raise RunEnded(f"{self._journal.masker.format_title(obj)} stays after its deletion, for {finalizers}")

    # Waiting

    async def _wait_for_silence(self, seconds: float) -> None:
        await self._wait_until(lambda: not self._is_starting and self._stable >= seconds)

    async def _wait_until(self, is_done: Callable[[], bool]) -> None:
        """Supervise the processes and count the silence until ``is_done``. Raises ``RunEnded``."""
        limit = max(MIN_STEP_LIMIT_SECONDS, STEP_LIMIT_PATIENCES * self._request.patience)
        deadline = time.monotonic() + limit
        while True:
            await asyncio.sleep(TICK_SECONDS)
            await self._supervise_processes()
            await self._count_silence()
            self._check_hot_loop()
            if any(time.monotonic() > moment + REFUSAL_SECONDS for moment in self._journal.refusals.values()):
                raise RunEnded
            if not self._is_starting and is_done():
                return
            if time.monotonic() > deadline:
                last_write = "".join(f"; the last write: {write.describe()}" for write in self._result.writes[-1:])
                raise RunEnded(f"step {max(len(self._result.steps) - 1, 0)} did not settle in {limit:g} s{last_write}")

    async def _count_silence(self) -> None:
        journal = self._journal
        if journal.activity != self._seen_activity:
            self._seen_activity, self._quiet = journal.activity, 0.0
            return
        if not self._quiet and journal.update_snapshot():
            self._stable, self._differences = 0.0, None
        if journal.open_requests or list_busy_controllers(self._cluster.system):
            return
        if processes.has_runnable_descendant(os.getpid()):
            return
        self._quiet += TICK_SECONDS
        self._stable += TICK_SECONDS
        if self._is_starting:
            self._check_start()
        elif self._quiet >= SKIP_AFTER_SECONDS and self._examined_activity != journal.activity:
            await self._skip_waits()
        self._result.longest_silence = max(self._result.longest_silence, self._stable)

    async def _skip_waits(self) -> None:
        """Skip time by the second, so that heartbeats go on, until an object changes or no pod is about to."""
        activity = self._examined_activity = self._journal.activity
        for _ in range(MAX_SKIPPED_SECONDS):
            if activity != self._journal.activity or not await find_pending_change(self._cluster):
                return
            self._reset_silence()
            self._clock.skip(1.0)
            await asyncio.sleep(TICK_SECONDS / 10)
        raise RunEnded(f"after {MAX_SKIPPED_SECONDS} s, {await find_pending_change(self._cluster)}")

    def _reset_silence(self) -> None:
        self._quiet, self._stable, self._differences = 0.0, 0.0, None

    def _check_hot_loop(self) -> None:
        period, now = max(self._request.patience / HOT_PERIODS, 1.0), time.monotonic()
        for title, times in self._journal.write_times.items():
            if len(times) < HOT_WRITES_PER_SECOND * period * HOT_PERIODS:
                continue
            ages = [int((now - moment) / period) for moment in times]
            is_hot = all(ages.count(age) >= HOT_WRITES_PER_SECOND * period for age in range(HOT_PERIODS))
            if is_hot and not is_ignored(self._scenario.ignore, title, "hot loop"):
                last = next(write for write in reversed(self._result.writes) if write.title.startswith(title))
                text = f"the operator does not stop writing: {last.describe()}"
                self._result.differences = [Difference(RANK_OPERATOR, title, "hot loop", text)]
                raise RunEnded

    # Processes

    async def _start_operator(self, command: list[str]) -> None:
        self._journal.watches, self._journal.has_requests = set(), False
        self._operator, self._is_starting = await self._testbed.start_operator(command), True
        self._reset_silence()

    def _check_start(self) -> None:
        journal, expected = self._journal, self._reference.watches if self._reference else set()
        is_polling = journal.has_requests and not expected and self._stable >= POLLER_SECONDS
        if is_polling or (journal.watches and journal.watches >= expected):
            self._is_starting = False
            self._reset_silence()
        elif self._stable >= START_SECONDS:
            lacking = "watch its resources" if journal.has_requests else "connect to the cluster of $KUBECONFIG"
            raise RunEnded(f"the operator does not {lacking}; its last output:{self._format_output('operator')}")

    async def _stop_operator(self) -> None:
        """Kill the operator, and remove its locks, so that its successor need not wait for them to expire."""
        if self._operator is not None:
            await self._testbed.stop_operator(self._operator)
        self._operator = None
        await self._cluster.faults.heal()
        while self._journal.open_requests:  # noqa: ASYNC110
            await asyncio.sleep(TICK_SECONDS / 10)
        await self._cluster.client.batch([Request(Verb.DELETE, lock) for lock in self._journal.locks])

    def _observe_write(self, call: ClientCall, write: ClientWrite, effect: str) -> None:
        if call.user == self._testbed.user:
            self._journal.record_write(write, effect)
            self._result.is_triggered |= bool(effect)
        if effect:
            self._reset_silence()
        if effect == "withhold" and self._operator is not None:
            processes.kill_process(self._operator)
            self._has_crashed = True

    async def _supervise_processes(self) -> None:
        self._is_triggered()
        if self._has_crashed:
            self._has_crashed = False
            await self._stop_operator()
            await self._start_operator(self._scenario.command)
        if self._operator is not None and (code := self._operator.poll()) is not None:
            self._report_exit(code)
        if self._command is not None and (code := self._command.poll()) is not None:
            if code:
                raise RunEnded(f"a command ended with {code}; its last output:{self._format_output('admin')}")
            self._command = None
            self._reset_silence()

    def _report_exit(self, code: int) -> None:
        output = self._format_output("operator")
        if len(self._result.steps) == 1:
            raise RunEnded(f"the operator ended with {code} at its start; its last output:{output}")
        if code == -signal.SIGKILL or any(text in output.lower() for text in LEASE_LOSS):
            raise RunEnded("the operator lost its lease or was killed, as happens on an overloaded machine")
        self._result.differences = [Difference(RANK_OPERATOR, "operator", "exit", f"the operator exits with {code}")]
        raise RunEnded

    def _format_output(self, role: str) -> str:
        return processes.format_last_lines(processes.read_output(self._folder / f"{role}.log"))
