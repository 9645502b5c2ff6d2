"""``make bench-start``: time from ``podium up`` to the first response and to the first Running pod, and the idle load.

``python -m bench.start [--rounds 5] [--idle-seconds 30]``: each round runs ``podium up`` with one simulated node in a
new directory; this process is its client over HTTPS. It prints the medians, and
``bench/results/start.json`` has every round.
"""

import argparse
import asyncio
import json
import os
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.errors import StatusError
from orchestrator.bench.machine import describe_machine
from orchestrator.bench.objects import build_pod
from orchestrator.cli.bench.options import parse_count, parse_positive_number
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.ports import find_free_port

RESULT = Path(__file__).parents[1] / "results" / "start.json"
POLL_SECONDS = 0.005
"""Time between two attempts, which is also the error of the measurements."""
TIMEOUT_SECONDS = 60.0


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.start", description=__doc__)
    parser.add_argument("--rounds", type=parse_count, default=5)
    parser.add_argument("--idle-seconds", type=parse_positive_number, default=30.0)
    options = parser.parse_args()
    rounds = [measure_start(0.0) for _ in range(options.rounds - 1)]
    rounds.append(measure_start(options.idle_seconds))
    report = {"machine": describe_machine(), "rounds": rounds, "best": summarize_rounds(rounds)}
    RESULT.parent.mkdir(parents=True, exist_ok=True)
    RESULT.write_text(json.dumps(report, indent=1) + "\n")
    for name in rounds[-1]:
        print(f"{name:<32}{statistics.median(stats[name] for stats in rounds if name in stats):>10.2f}")
    return 0


def summarize_rounds(rounds: list[dict[str, float]]) -> dict[str, float]:
    """Minimum and median of the measurements that every round has."""
    names = ("first_answer_seconds", "first_running_seconds", "up_cpu_seconds")
    return {
        f"{name}_{kind}": round(aggregate([stats[name] for stats in rounds]), 3)
        for name in names
        for kind, aggregate in (("least", min), ("median", statistics.median))
    }


def measure_start(idle_seconds: float) -> dict[str, float]:
    """Run one daemon and return its measurements. ``idle_seconds`` 0: do not measure the idle load."""
    with tempfile.TemporaryDirectory(prefix="podium-start-") as scratch:
        directory, port = Path(scratch) / "data", find_free_port()
        command = [sys.executable, "-m", "orchestrator.cli.main", "up", "--runtime", "simulated", "--nodes", "1"]
        command += ["--data-dir", str(directory), "--listen", f"127.0.0.1:{port}"]
        began = time.perf_counter()
        daemon = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            while not (directory / "kubeconfig").exists():
                _check_timeout(began)
                time.sleep(POLL_SECONDS)
            stats = asyncio.run(_measure_first_requests(directory / "kubeconfig", began))
            stats["up_cpu_seconds"] = round(_cpu_seconds(daemon.pid), 3)
            if idle_seconds:
                stats |= _measure_idle_load(daemon.pid, idle_seconds)
        finally:
            daemon.send_signal(signal.SIGINT)
            daemon.wait()
    return stats


async def _measure_first_requests(kubeconfig: Path, began: float) -> dict[str, float]:
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    client = Client(transport)
    try:
        await _retry_until_success(lambda: client.get(NAMESPACES, "default"), began)
        answered = time.perf_counter() - began
        await _retry_until_success(lambda: client.create(PODS, build_pod("first"), "default"), began)
        created = time.perf_counter() - began
        while (await client.get(PODS, "first", "default")).get("status", {}).get("phase") != "Running":
            _check_timeout(began)
            await asyncio.sleep(POLL_SECONDS)
        running = time.perf_counter() - began
    finally:
        await transport.close()
    return {
        "first_answer_seconds": round(answered, 3),
        "first_created_seconds": round(created, 3),
        "first_running_seconds": round(running, 3),
    }


async def _retry_until_success(send_request: Callable[[], Awaitable[Any]], began: float) -> None:
    """Repeat a request until it succeeds: the server may not listen yet, or a required object may not exist yet."""
    while True:
        try:
            await send_request()
            return
        except StatusError, TransportError:
            _check_timeout(began)
            await asyncio.sleep(POLL_SECONDS)


def _check_timeout(began: float) -> None:
    if time.perf_counter() - began > TIMEOUT_SECONDS:
        raise TimeoutError(f"expected a cluster within {TIMEOUT_SECONDS:.0f} s")


def _measure_idle_load(pid: int, seconds: float) -> dict[str, float]:
    time.sleep(seconds / 3)  # let the work that follows the start finish
    before = _cpu_seconds(pid)
    time.sleep(seconds)
    spent = _cpu_seconds(pid) - before
    return {
        "idle_percent_of_a_core": round(spent / seconds * 100, 2),
        "idle_resident_mb": round(_resident_bytes(pid) / 2**20, 1),
    }


def _cpu_seconds(pid: int) -> float:
    """CPU seconds of a process and its threads."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _resident_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * resource.getpagesize()


if __name__ == "__main__":
    sys.exit(main())
