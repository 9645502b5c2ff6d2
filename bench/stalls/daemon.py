"""Runs a daemon under a memory cap, and measures how long its event loop is kept from a timer.

Each SIGUSR1 prints the measurements since the previous signal as one line of JSON.
"""

from __future__ import annotations

import asyncio
import json
import resource
import signal
import sys
import time
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.daemon.process import run_daemon

MEMORY_BYTES = 1 << 30
TICK_SECONDS = 0.002


class StallMeter:
    """Records the most CPU time between two ticks: that of the loop's thread, and that of the whole process.

    The time of the process includes a worker thread that holds the interpreter lock during a long C call. It is an
    upper bound, because it also includes a worker that runs while the kernel keeps the loop's thread waiting.
    """

    def start(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._loop.add_signal_handler(signal.SIGUSR1, self._print_report)
        self._reset()
        self._tick()

    def _reset(self) -> None:
        self._thread_stall = self._process_stall = 0.0
        self._last_tick = time.thread_time(), time.process_time()
        self._start = time.process_time()

    def _tick(self) -> None:
        self._record_tick()
        self._loop.call_later(TICK_SECONDS, self._tick)

    def _record_tick(self) -> None:
        now = time.thread_time(), time.process_time()
        self._thread_stall = max(self._thread_stall, now[0] - self._last_tick[0])
        self._process_stall = max(self._process_stall, now[1] - self._last_tick[1])
        self._last_tick = now

    def _print_report(self) -> None:
        self._record_tick()
        report = {
            "stall_ms": round(self._thread_stall * 1000),
            "process_stall_ms": round(self._process_stall * 1000),
            "cpu_ms": round((time.process_time() - self._start) * 1000),
            "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024,
        }
        print(json.dumps(report), flush=True)
        self._reset()


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES, MEMORY_BYTES))
    config = ClusterConfig(data_dir=Path(sys.argv[1]), runtime="simulated", listen=("127.0.0.1", 0))
    sys.exit(run_daemon(config, on_started=StallMeter().start))
