"""Runs single tests on request, each with or without a bug.

A pytest process collects the tests once and forks a worker. The worker serves many bugs, because the first test of a
process costs far more than the following tests. If the worker ends, the pytest process forks another worker.
"""

import gc
import importlib
import multiprocessing
import os
import re
import resource
import signal
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Literal

import pytest

from tests.mutants.switch import Switch

CI_MARKS = "not e2e and not nightly and not operators and not engines and not vm"
PYTEST_OPTIONS = ("-m", CI_MARKS, "--tb=line", "-p", "no:cacheprovider", "-o", "tmp_path_retention_policy=failed")
PYTHON_PROGRAM = re.compile(r"bin/(python|podium)")
COLLECTION_SECONDS = 900
Outcome = Literal["passed", "failed", "skipped", "timeout"]


class CollectionError(Exception):
    """pytest could not collect the tests. The message is pytest's output."""


@dataclass(frozen=True, slots=True)
class Result:
    outcome: Outcome
    cpu_seconds: float = 0
    wall_seconds: float = 0
    reached: set[str] = field(default_factory=set)
    reached_at_import: set[str] = field(default_factory=set)


class Runner:
    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.tests: list[str] = connection.recv()
        self.worker_pid: int = connection.recv()

    def run(self, test: str, bug: str | None, cpu_limit: float, wall_limit: float) -> Result:
        self.connection.send((test, bug, cpu_limit))
        if not self.connection.poll(wall_limit):
            self.replace_worker()
            return Result("timeout")
        reply = self.connection.recv()
        if isinstance(reply, Result):
            return reply
        self.worker_pid = self.connection.recv()
        return Result("timeout" if reply == -signal.SIGPROF else "failed")

    def replace_worker(self) -> None:
        _kill_group(self.worker_pid)
        while isinstance(self.connection.recv(), Result):  # A late result can precede the exit code.
            pass
        self.worker_pid = self.connection.recv()


@contextmanager
def start_runner(files: Iterable[str], sources: Iterable[str], bug_at_import: str | None = None) -> Iterator[Runner]:
    """Collect the tests of ``files``. The calling process must not have imported any of ``sources``."""
    connection, peer = multiprocessing.Pipe()
    with connection, tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        log = Path(folder, "log")

        def run_pytest() -> None:
            connection.close()
            with log.open("w") as output:
                os.dup2(output.fileno(), 1)
                os.dup2(output.fileno(), 2)
            switch = Switch(sources, bug_at_import)
            switch.install()
            gc.disable()
            with switch.track(switch.reached_at_import):
                pytest.main([*PYTEST_OPTIONS, f"--basetemp={folder}/t", *files], [_Server(peer, switch)])

        process = multiprocessing.get_context("fork").Process(target=run_pytest)
        process.start()
        peer.close()
        runner = None
        try:
            with suppress(EOFError):
                runner = Runner(connection) if connection.poll(COLLECTION_SECONDS) else None
            if runner is None:
                raise CollectionError(log.read_text())
            yield runner
        finally:
            process.kill()
            process.join()
            if runner:
                _kill_group(runner.worker_pid)


def _read_cpu_seconds() -> float:
    """While a CPU timer is set, ``time.process_time`` advances only in steps of milliseconds."""
    usage = resource.getrusage(resource.RUSAGE_SELF)
    return usage.ru_utime + usage.ru_stime


def _kill_group(pid: int) -> None:
    with suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGKILL)


class _Server:
    """The pytest plugin. It sends the tests' IDs, and then for each worker the PID, the results and the exit code."""

    def __init__(self, connection: Connection, switch: Switch) -> None:
        self.connection = connection
        self.switch = switch
        self.reached_by_fixture: dict[str, set[str]] = {}
        self.outcomes: set[str] = set()
        self.is_slow_test = False

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            return True
        # A module that a test imported later would keep the effects of that test's bug.
        for source in self.switch.sources.values():
            if not source.endswith("__main__.py"):
                with suppress(ImportError):
                    importlib.import_module(source.removesuffix(".py").removesuffix("/__init__").replace("/", "."))
        session.config._tmp_path_factory.getbasetemp()  # A worker could not clear what a bug has mounted there.
        gc.freeze()
        gc.enable()
        items = {item.nodeid: item for item in session.items}
        self.connection.send(list(items))
        while pid := os.fork():
            _, status = os.waitpid(pid, 0)
            _kill_group(pid)
            self.connection.send(os.waitstatus_to_exitcode(status))
        try:
            os.setsid()
            sys.addaudithook(self._skip_daemon_test)
            self.connection.send(os.getpid())
            while True:
                test, bug, cpu_limit = self.connection.recv()
                self.connection.send(self._run(items[test], bug, cpu_limit) if test in items else Result("skipped"))
        finally:
            os._exit(1)

    def _run(self, item: pytest.Item, bug: str | None, cpu_limit: float) -> Result:
        signal.setitimer(signal.ITIMER_PROF, cpu_limit)  # The signal ends the process, so no test can catch it.
        # A module's fixtures last until the module or the bug changes. Their errors are not this test's errors.
        with self.switch.track(set()), suppress(Exception, pytest.fail.Exception):
            item.session._setupstate.teardown_exact(item if bug == self.switch.bug else item.session)
        for clear_cache in self.switch.cache_clearers:
            clear_cache()
        self.switch.bug, self.switch.reached, self.outcomes = bug, set(), set()
        has_real_pods = "program_site" in getattr(item, "fixturenames", ())  # Only its pods are other processes.
        self.is_slow_test = bool(item.get_closest_marker("slow")) and not has_real_pods
        cpu_start, wall_start = _read_cpu_seconds(), time.monotonic()
        item.ihook.pytest_runtest_protocol(item=item, nextitem=item.parent)
        item._report_sections.clear()
        signal.setitimer(signal.ITIMER_PROF, 0)
        return Result(
            next(outcome for outcome in ("skipped", "failed", "passed") if outcome in self.outcomes),
            _read_cpu_seconds() - cpu_start,
            time.monotonic() - wall_start,
            self.switch.reached.union(*(self.reached_by_fixture.get(name, ()) for name in item.fixturenames)),
            self.switch.reached_at_import,
        )

    def _skip_daemon_test(self, event: str, arguments: tuple[object, ...]) -> None:
        if event == "subprocess.Popen" and self.is_slow_test and PYTHON_PROGRAM.search(str(arguments[1])):
            pytest.skip("another process would not have the bug")

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Iterator[None]:
        """Count what a shared fixture reaches for all tests that use the fixture."""
        reached = self.reached_by_fixture[fixturedef.argname] = set()
        with self.switch.track(self.switch.reached if fixturedef.scope == "function" else reached):
            return (yield)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.outcomes.add(report.outcome)
        report.sections.clear()  # pytest keeps every report.
