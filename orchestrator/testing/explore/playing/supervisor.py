"""Runs the operator and the steps' commands, and checks on them whenever the run waits."""

import asyncio
import signal
import subprocess
import time
from collections.abc import Callable

from orchestrator.client.protocol import Request, Verb
from orchestrator.testing.explore import processes
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.oracles.masking import is_ignored
from orchestrator.testing.explore.playing.observation import Journal
from orchestrator.testing.explore.playing.silence import TICK_SECONDS, Silence
from orchestrator.testing.explore.records import Difference, Rank
from orchestrator.testing.explore.scenario import Scenario
from orchestrator.testing.explore.sources import Step
from orchestrator.testing.explore.testbed import Testbed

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
LEASE_LOSS = ("leader election lost", "leaderelection lost", "failed to renew lease")


class Violation(Exception):
    """The operator has done something wrong."""

    def __init__(self, *differences: Difference) -> None:
        self.differences = differences


class StepFailed(Exception):
    """The server has refused a step's manifest, its command has failed, or the step does not end."""


class Supervisor:
    """Each wait can raise ``Violation``, ``StepFailed``, or ``ExploreError`` if the run says nothing.

    The operator has started once it watches the resources ``watches``.
    """

    def __init__(
        self, scenario: Scenario, testbed: Testbed, journal: Journal, silence: Silence, watches: set[str]
    ) -> None:
        self._scenario, self._testbed, self._journal, self._silence = scenario, testbed, journal, silence
        self._expected_watches = watches
        self._operator: subprocess.Popen[bytes] | None = None
        self._command: subprocess.Popen[bytes] | None = None
        self._is_starting = self._needs_restart = False

    @property
    def is_command_running(self) -> bool:
        return self._command is not None

    async def begin_step(self, step: Step) -> None:
        self._silence.reset()
        try:
            self._command = await self._testbed.begin_step(step)
        except ExploreError as error:
            raise StepFailed(str(error)) from error

    async def start_operator(self, command: list[str] | None = None) -> None:
        self._journal.watches, self._journal.requests = set(), 0
        self._operator = await self._testbed.start_operator(command or self._scenario.command)
        self._is_starting = True
        self._silence.reset()

    async def stop_operator(self) -> None:
        """Kill the operator, and remove its locks, so that its successor need not wait for them to expire."""
        if self._operator is not None:
            await self._testbed.stop_operator(self._operator)
        self._operator = None
        await self._testbed.cluster.faults.heal()
        while self._journal.open_requests:  # noqa: ASYNC110
            await asyncio.sleep(TICK_SECONDS / 10)
        await self._testbed.cluster.client.batch([Request(Verb.DELETE, lock) for lock in self._journal.locks])

    async def restart_operator(self) -> None:
        await self.stop_operator()
        await self.start_operator()

    def crash_operator(self) -> None:
        """Kill the operator at once. The current wait restarts it."""
        if self._operator is not None:
            processes.kill_process(self._operator)
            self._needs_restart = True

    async def wait_for_silence(self, seconds: float) -> None:
        await self.wait_until(lambda: self._silence.since_change >= seconds)

    async def wait_for_pause(self) -> bool:
        """Returns False if the operator makes requests without a pause for as long as a hot loop takes."""
        deadline = time.monotonic() + max(self._scenario.patience, HOT_PERIODS)
        await self.wait_until(lambda: not self._journal.has_recent_request() or time.monotonic() > deadline)
        return not self._journal.has_recent_request()

    async def wait_until(self, is_done: Callable[[], bool]) -> None:
        """Also waits until the operator has started."""
        limit = max(MIN_STEP_LIMIT_SECONDS, STEP_LIMIT_PATIENCES * self._scenario.patience)
        deadline = time.monotonic() + limit
        while time.monotonic() < deadline:
            await asyncio.sleep(TICK_SECONDS)
            await self._check_processes()
            self._check_requests()
            self._silence.count_tick()
            if self._is_starting:
                self._check_start()
                continue
            await self._silence.skip_waits()
            if is_done():
                return
        problem = f"step {self._journal.step} did not settle in {limit:g} s"
        for title, times in self._journal.write_times.items():
            if _is_looping(times, limit / HOT_PERIODS, writes_per_period=1):
                raise StepFailed(f"{problem}; the operator repeats: {self._journal.last_writes[title].describe()}")
        raise StepFailed(f"{problem}; its command still runs") if self._command else ExploreError(problem)

    def list_missing_permissions(self) -> list[Difference]:
        return [
            Difference(Rank.OPERATOR, "rbac", permission, f"no RBAC rule lets {self._testbed.user} {permission}")
            for permission in self._journal.missing_permissions
        ]

    async def _check_processes(self) -> None:
        if self._needs_restart:
            self._needs_restart = False
            await self.restart_operator()
        if self._operator is not None and (code := self._operator.poll()) is not None:
            raise self._explain_exit(code)
        if self._command is not None and (code := self._command.poll()) is not None:
            if code:
                raise StepFailed(f"a command ended with {code}; its last output:{self._format_output('admin')}")
            self._command = None
            self._silence.end_pause()

    def _explain_exit(self, code: int) -> Exception:
        output = self._format_output("operator")
        if self._journal.step == 0:
            return ExploreError(f"the operator ended with {code} at its start; its last output:{output}")
        if code == -signal.SIGKILL or any(text in output.lower() for text in LEASE_LOSS):
            return ExploreError("the operator lost its lease or was killed, as happens on an overloaded machine")
        return Violation(Difference(Rank.OPERATOR, "operator", "exit", f"the operator exits with {code}"))

    def _check_requests(self) -> None:
        journal, period = self._journal, max(self._scenario.patience / HOT_PERIODS, 1.0)
        if any(time.monotonic() > moment + REFUSAL_SECONDS for moment in journal.missing_permissions.values()):
            raise Violation(*self.list_missing_permissions())
        for title, times in journal.write_times.items():
            is_hot = _is_looping(times, period, HOT_WRITES_PER_SECOND * period)
            if is_hot and not is_ignored(self._scenario.ignore, title, "hot loop"):
                text = f"the operator does not stop writing: {journal.last_writes[title].describe()}"
                raise Violation(Difference(Rank.OPERATOR, title, "hot loop", text))

    def _check_start(self) -> None:
        journal, expected, seconds = self._journal, self._expected_watches, self._silence.since_change
        is_polling = journal.requests and not expected and seconds >= POLLER_SECONDS
        is_watching = journal.watches and journal.watches >= expected and self._silence.since_activity
        if is_polling or is_watching:
            self._is_starting = False
            self._silence.reset()
        elif seconds >= START_SECONDS:
            lacking = "watch its resources" if journal.requests else "connect to the cluster of $KUBECONFIG"
            raise ExploreError(f"the operator does not {lacking}; its last output:{self._format_output('operator')}")

    def _format_output(self, role: str) -> str:
        return processes.format_last_lines(self._testbed.read_output(role))


def _is_looping(write_times: list[float], period: float, writes_per_period: float) -> bool:
    if len(write_times) < writes_per_period * HOT_PERIODS:
        return False
    now = time.monotonic()
    ages = [int((now - moment) / period) for moment in write_times]
    return all(ages.count(age) >= writes_per_period for age in range(HOT_PERIODS))
