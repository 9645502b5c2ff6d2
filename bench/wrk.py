"""Loads a server with ``wrk`` and reads the line that the Lua scripts of the benchmarks print."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from bench.store.servers import find_program


class LoadTarget(Protocol):
    @property
    def url(self) -> str: ...

    def cpu_seconds(self) -> float:
        """CPU time since the start."""


def run_wrk(
    server: LoadTarget, script: Path, options: Sequence[str], arguments: Sequence[str] = ()
) -> dict[str, float]:
    """Run wrk once. ``arguments`` are those of the script. Raises ``RuntimeError`` if a request failed."""
    command = [find_program("wrk", "WRK", "wrk"), "-t1", *options, "-s", str(script), server.url, "--", *arguments]
    cpu = server.cpu_seconds()
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    cpu = server.cpu_seconds() - cpu
    line = next(line for line in output.splitlines() if line.startswith("RESULT "))
    requests, micros, p50, p99, slowest, failed = map(float, line.split()[1:])
    if failed:
        raise RuntimeError(f"{failed:.0f} of {requests:.0f} requests to {server.url} failed")
    return {
        "per_second": requests / micros * 1e6,
        "p50_ms": p50 / 1000,
        "p99_ms": p99 / 1000,
        "max_ms": slowest / 1000,
        "cpu_us": cpu / max(1.0, requests) * 1e6,
    }
