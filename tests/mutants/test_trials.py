"""When a slow test counts as catching a bug."""

from types import SimpleNamespace

import pytest

from tests.mutants.record import RecordedTest
from tests.mutants.runner import Result
from tests.mutants.trials import _run_with_control


@pytest.mark.parametrize(("seconds_with_bug", "outcome"), [(5, "passed"), (999, "timeout")])
def test_the_setup_of_a_shared_fixture_is_no_timeout(seconds_with_bug, outcome):
    def run(test, bug, cpu_limit, wall_limit):
        seconds = seconds_with_bug if bug else 5
        return Result("passed" if seconds < cpu_limit else "timeout", seconds, seconds)

    runner = SimpleNamespace(run=run)
    assert _run_with_control(RecordedTest("test", 0.01, 0.01), "bug", runner, runner) == outcome
