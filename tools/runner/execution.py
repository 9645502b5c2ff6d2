"""Runs steps in parallel lanes: one for each of two cores, and two that use the time in which those lanes wait."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from tools.runner.step import TIMEOUT_SECONDS, Outcome, Result, Step

CANNOT_RUN_STATUS = 77
MAKE_VARIABLES = ("ARGS", "MAKEFLAGS", "MAKELEVEL", "MAKEOVERRIDES")
"""These variables would pass the arguments of ``make test-full`` on to a step that calls make."""
LOWER_PRIORITY = "{ renice $(($(nice) + 7)) -p $$; echo 7 >/proc/$$/autogroup; } >/dev/null 2>&1"
"""Linux may divide the CPU between sessions first, and each step is a session."""
POLL_SECONDS = 0.05
GRACE_SECONDS = 60.0
"""The longest time between SIGINT and SIGKILL. pytest uses this time to stop its clusters and containers."""


@dataclass(slots=True)
class Executor:
    """Runs steps in the directory ``root`` until it is stopped. Logs and JUnit reports go to ``output``."""

    root: Path
    output: Path
    stop_reason: str = ""

    def stop(self, reason: str) -> None:
        """Interrupt the running steps, and start no others."""
        self.stop_reason = self.stop_reason or reason

    def run_lanes(self, steps: Sequence[Step], run: Callable[[Step], None], lanes: int = 2) -> None:
        """Only the first lane takes serial steps. Isolated and background steps have a further lane each."""
        ordered = sorted(steps, key=lambda step: not step.is_gate)
        serial = deque(step for step in ordered if step.serial)
        parallel = deque(step for step in ordered if not (step.serial or step.isolated or step.background))
        isolated = deque(step for step in ordered if step.isolated)
        background = deque(step for step in ordered if step.background)
        lock = threading.Lock()

        def run_lane(queues: Sequence[deque[Step]]) -> None:
            while not self.stop_reason:
                with lock:
                    step = next((queue.popleft() for queue in queues if queue), None)
                if step is None:
                    return
                run(step)

        with ThreadPoolExecutor(lanes + 2) as pool:
            others = [(parallel, background)] * (lanes - 1)
            plans = [(serial, parallel, background), *others, (isolated,), (background,)]
            futures = [pool.submit(run_lane, queues) for queues in plans]
            while wait(futures, POLL_SECONDS).not_done:
                pass  # A signal that reaches another thread is handled only when the main thread wakes.
            for future in futures:
                future.result()

    def log_path(self, step: Step) -> Path:
        return self.output / f"{step.name}.log"

    def run_step(self, step: Step, progress: Path) -> Result:
        junit = self.output / f"{step.name}.xml"
        junit.unlink(missing_ok=True)
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        inherited = {name: value for name, value in os.environ.items() if name not in MAKE_VARIABLES}
        variables = {"PATH": path, "JUNIT": str(junit), "PROGRESS": str(progress), "PYTHONUNBUFFERED": "1"}
        start = time.monotonic()
        with self.log_path(step).open("wb") as log:
            process = subprocess.Popen(
                ["bash", "-c", f"{LOWER_PRIORITY}; {step.command}" if step.background else step.command],
                cwd=self.root,
                env=inherited | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        timeout_seconds = step.timeout_seconds or TIMEOUT_SECONDS[step.suite]
        try:
            outcome, reason = self._wait_for_outcome(step, process, timeout_seconds)
        finally:
            _kill_process_group(process, min(GRACE_SECONDS, timeout_seconds))
        test_count, skips = _read_junit(junit)
        if outcome == "passed" and skips and sum(skips.values()) == test_count:
            outcome, reason = "not run", "all tests were skipped"
        return Result(outcome, time.monotonic() - start, reason, test_count, skips)

    def _wait_for_outcome(
        self, step: Step, process: subprocess.Popen[bytes], timeout_seconds: float
    ) -> tuple[Outcome, str]:
        deadline = time.monotonic() + timeout_seconds
        while (status := process.poll()) is None:
            if time.monotonic() > deadline:
                return "failed", f"timed out after {timeout_seconds:g} s"
            if self.stop_reason:
                return "not run", self.stop_reason
            time.sleep(POLL_SECONDS)
        if status == 0:
            return "passed", ""
        if status == CANNOT_RUN_STATUS:
            return "not run", self.log_path(step).read_text(errors="replace").strip().rpartition("\n")[2]
        return "failed", f"exit status {status}"


def _kill_process_group(process: subprocess.Popen[bytes], grace_seconds: float) -> None:
    """Interrupt the process if it still runs, then kill whatever remains of its group."""
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)
            process.wait(grace_seconds)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def _read_junit(path: Path) -> tuple[int, dict[str, int]]:
    """Return the number of tests in a JUnit report, and the number of skipped tests by reason."""
    try:
        report = ElementTree.parse(path)
    except FileNotFoundError, ElementTree.ParseError:  # The step is not pytest, or pytest was killed.
        return 0, {}
    reasons = (_read_skip_reason(skip) for skip in report.iter("skipped") if skip.get("type") != "pytest.xfail")
    return len(report.findall(".//testcase")), dict(Counter(reasons))


def _read_skip_reason(skip: ElementTree.Element) -> str:
    if skip.get("type") is None:  # For a skipped module, the text is the tuple (path, line, "Skipped: reason").
        return (skip.text or "").partition("Skipped: ")[2][:-2]
    return skip.get("message", "")
