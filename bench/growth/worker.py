"""Runs a measurement in a new process, so that earlier measurements affect neither its memory nor its caches."""

import cProfile
import gc
import json
import os
import pstats
import subprocess
import sys
from contextlib import redirect_stdout
from typing import Any

from bench.growth.axis import load_axes
from bench.growth.scans import find_scans
from bench.growth.usage import measure_usage

ISOLATE = ("unshare", "--net", "--mount", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


def run_worker(*arguments: str, isolated: bool = False) -> Any:
    """Return the result of ``run_measurement``. Raises ``CalledProcessError`` if the workload fails."""
    command = [*(ISOLATE if isolated else ()), sys.executable, "-m", "bench.growth.worker", *arguments]
    environment = {**os.environ, "PYTHONHASHSEED": "0", "OPENBLAS_NUM_THREADS": "1"}
    process = subprocess.run(command, env=environment, capture_output=True, text=True)
    if process.returncode or arguments[0] == "profile":  # Otherwise this is only the log of the workload's faults.
        sys.stderr.write(process.stderr)
    process.check_returncode()
    return json.loads(process.stdout.splitlines()[-1])


def run_measurement(mode: str, *arguments: str) -> object:
    axes = load_axes()
    if mode == "counts":
        gc.set_threshold(100_000)  # Collections would take time, and change no count.
        return {name: find_scans(axes[name]) for name in arguments}
    name, size = arguments
    profiler = cProfile.Profile() if mode == "profile" else None
    usage = measure_usage(axes[name], int(size), profiler)
    if profiler:
        pstats.Stats(profiler).sort_stats("tottime").print_stats(20)
    return usage


if __name__ == "__main__":
    with redirect_stdout(sys.stderr):
        result = run_measurement(*sys.argv[1:])
    print(json.dumps(result))
