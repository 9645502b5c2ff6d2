"""Counts the work of one workload in a new process: ``python -m bench.counts.counting WORKLOAD UNIT``."""

import cProfile
import gc
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.counts.workloads import WORKLOADS

MARKER_FUNCTION = "getloadavg"
"""Callgrind begins a new part of its profile at this function of the C library, which Podium never calls."""


@contextmanager
def print_calls() -> Iterator[None]:
    gc.collect()
    with cProfile.Profile() as profile:
        yield
    print(sum(entry.callcount for entry in profile.getstats()), file=sys.__stdout__)


@contextmanager
def print_modules() -> Iterator[None]:
    yield
    print(len(sys.modules))


@contextmanager
def mark_instructions() -> Iterator[None]:
    gc.collect()
    os.getloadavg()
    yield
    os.getloadavg()


COUNTERS = {"calls": print_calls, "modules": print_modules, "instructions": mark_instructions}


def count_work(workload: str, unit: str) -> int:
    command = [sys.executable, "-m", "bench.counts.counting", workload, unit]
    environment = {**os.environ, "PYTHONHASHSEED": "0", "OPENBLAS_NUM_THREADS": "1"}
    if unit != "instructions":
        return int(subprocess.check_output(command, env=environment))
    subprocess.run(command, env=environment, check=True)  # Caches the bytecode.
    with tempfile.TemporaryDirectory() as folder:
        options = [
            "--quiet",
            "--tool=callgrind",
            f"--dump-before={MARKER_FUNCTION}",
            f"--callgrind-out-file={folder}/part",
        ]
        subprocess.run(["valgrind", *options, *command], env=environment, check=True)
        return int(re.findall(r"^totals: (\d+)", Path(folder, "part.2").read_text(), re.MULTILINE)[0])


if __name__ == "__main__":
    WORKLOADS[sys.argv[1]](COUNTERS[sys.argv[2]])
