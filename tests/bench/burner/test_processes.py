"""The CPU time of other processes, and their end."""

import asyncio
import os
import signal
import time

import pytest

from orchestrator.bench.burner.processes import read_cpu_seconds, stop_process_group


def test_the_cpu_time_of_a_process_includes_its_own_and_a_missing_process_has_none():
    own_seconds = time.process_time()
    seconds_by_name = read_cpu_seconds({"tests": os.getpid(), "missing": 2**22 + 1})
    assert seconds_by_name.keys() == {"tests"}
    assert seconds_by_name["tests"] >= own_seconds


@pytest.mark.real_loop
async def test_an_interrupted_stop_kills_a_process_that_ignores_sigterm():
    process = await asyncio.create_subprocess_shell(
        "trap '' TERM; echo ready; exec sleep 60", stdout=asyncio.subprocess.PIPE, start_new_session=True
    )
    await process.stdout.readline()
    stop = asyncio.create_task(stop_process_group(process))
    await asyncio.sleep(0)
    stop.cancel()
    await asyncio.wait([stop])
    assert process.returncode == -signal.SIGKILL
