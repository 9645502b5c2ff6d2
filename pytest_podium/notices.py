"""The option ``--podium-strict``, and the lines about what the tests of a run did not check. PYTEST_DONT_REWRITE"""

from collections.abc import Sequence
from typing import Any

import pytest


def add_option(parser: pytest.Parser) -> None:
    text = "fail if a Podium cluster has invented a result, or if a rule or a fault was unused"
    parser.addoption("--podium-strict", action="store_true", help=text)


class NoticeSummary:
    """A plugin that collects what ``orchestrator.testing.pending_notices`` has added to the reports of tests."""

    def __init__(self, config: pytest.Config) -> None:
        self.is_partial_run = config.getoption("lf", False) or any(
            "::" in str(word) for word in getattr(config, "args", ())
        )
        self._notices: list[list[Any]] = []
        self._used_rules: set[str] = set()

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self.is_partial_run |= bool(items)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        notices, used_rules = getattr(report, "podium_findings", ((), ()))
        self._notices += notices
        self._used_rules.update(used_rules)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        is_worker = hasattr(session.config, "workerinput")  # A worker of pytest-xdist has seen only some tests.
        is_strict = session.config.getoption("--podium-strict")
        if is_strict and not is_worker and not session.exitstatus and self._fails_strict_run():
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        is_strict = terminalreporter.config.getoption("--podium-strict") and self._fails_strict_run()
        for line in self._decode_findings().format_lines(advisory=True) if self._notices else ():
            terminalreporter.write_line(f"podium{' (--podium-strict)' * is_strict}: {line}", yellow=True)

    def _fails_strict_run(self) -> bool:
        return bool(self._notices) and self._decode_findings().fails_strict_run()

    def _decode_findings(self) -> Any:
        from orchestrator.kubelet.runtime.notices import decode_findings

        return decode_findings(self._notices, self._used_rules)
