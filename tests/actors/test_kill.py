"""A process that is killed loses nothing that was answered, and no job."""

from collections import Counter
from pathlib import Path

import pytest

from tests.actors.kill import find_violations, run_kill_cycles


@pytest.mark.slow
def test_a_killed_process_loses_nothing(tmp_path: Path) -> None:
    """SEMANTICS 22.2, 23.7"""
    summary = run_kill_cycles(tmp_path, kills=4, seed=1)
    assert summary.startswith("4 kills: ")
    assert " 0 changes" not in summary
    assert " 0 jobs" not in summary


def test_what_is_lost_is_found_out() -> None:
    answered = [["count", "Tally", "a", "7", "1"], ["job", "7"]]
    assert find_violations(answered, [["final", "Tally", "a", "7"]], Counter(["7", "7"])) == []
    assert find_violations(answered, [["final", "Tally", "a", "8", "8"]], Counter()) == [
        "Tally a lost 7",
        "job 7 was never done",
        "Tally a has a number twice",
    ]
