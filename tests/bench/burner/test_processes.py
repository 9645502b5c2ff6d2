"""The CPU time of other processes."""

import os
import time

from orchestrator.bench.burner.processes import read_cpu_seconds


def test_the_cpu_time_of_a_process_includes_its_own_and_a_missing_process_has_none():
    own_seconds = time.process_time()
    seconds_by_name = read_cpu_seconds({"tests": os.getpid(), "missing": 2**22 + 1})
    assert seconds_by_name.keys() == {"tests"}
    assert seconds_by_name["tests"] >= own_seconds
