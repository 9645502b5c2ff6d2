"""Runs a daemon under a memory cap, and measures how long its event loop is kept from a timer.

Each SIGUSR1 prints the measurements since the previous signal as one line of JSON.
"""

import asyncio
import gc
import json
import resource
import signal
import sys
import time
from pathlib import Path

from bench.stalls.workloads import AUDITED_NAMESPACE
from orchestrator.cluster.config import ClusterConfig
from orchestrator.daemon.memory.collector import OLDEST_GENERATION
from orchestrator.daemon.process import run_daemon

MEMORY_BYTES = 1 << 30
TICK_SECONDS = 0.002


class StallMeter:
    """Records the most CPU time between two ticks: that of the loop's thread, and that of the whole process.

    The time of the process includes a worker thread that holds the interpreter lock during a long C call. It is an
    upper bound, because it also includes a worker that runs while the kernel keeps the loop's thread waiting.

    The daemon runs a full pass of the garbage collector on its own schedule, whatever request is being served. The
    meter therefore records an interval with a full pass separately.
    """

    def start(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._loop.add_signal_handler(signal.SIGUSR1, self._print_report)
        self._has_full_pass = False
        gc.callbacks.append(self._note_gc_pass)
        self._reset()
        self._tick()

    def _note_gc_pass(self, phase: str, info: dict[str, int]) -> None:
        self._has_full_pass |= info["generation"] == OLDEST_GENERATION

    def _reset(self) -> None:
        self._thread_stall = self._process_stall = self._full_pass_stall = 0.0
        self._last_tick = time.thread_time(), time.process_time()
        self._ticks = 0
        self._start = time.process_time()

    def _tick(self) -> None:
        self._record_tick()
        self._ticks += 1
        self._loop.call_later(TICK_SECONDS, self._tick)

    def _record_tick(self) -> None:
        now = time.thread_time(), time.process_time()
        if self._has_full_pass:
            self._full_pass_stall = max(self._full_pass_stall, now[0] - self._last_tick[0])
        else:
            self._thread_stall = max(self._thread_stall, now[0] - self._last_tick[0])
            self._process_stall = max(self._process_stall, now[1] - self._last_tick[1])
        self._last_tick, self._has_full_pass = now, False

    def _print_report(self) -> None:
        self._record_tick()
        report = {
            "stall_ms": round(self._thread_stall * 1000),
            "process_stall_ms": round(self._process_stall * 1000),
            "full_gc_ms": round(self._full_pass_stall * 1000),
            "cpu_ms": round((time.process_time() - self._start) * 1000),
            "ticks": self._ticks,
            "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024,
        }
        print(json.dumps(report), flush=True)
        self._reset()


def configure_audit(directory: Path) -> dict[str, str]:
    """Write the audit policy, and return the API server's settings."""
    rules = [{"level": "RequestResponse", "namespaces": [AUDITED_NAMESPACE]}]
    policy = directory / "audit-policy.json"
    policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules}))
    return {"audit-policy-file": str(policy), "audit-log-path": str(directory / "audit.log")}


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES, MEMORY_BYTES))
    data_dir = Path(sys.argv[1])
    audit = configure_audit(data_dir)
    config = ClusterConfig(data_dir=data_dir, runtime="simulated", listen=("127.0.0.1", 0), apiserver=audit)
    sys.exit(run_daemon(config, on_started=StallMeter().start))
