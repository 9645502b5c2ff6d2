"""Measures what an idle cluster costs.

``python -m bench.idle [--minutes 45] [--nodes 1 3] [--runtime process]`` runs one daemon for each number of nodes, each
with a Deployment and a Service. It reads ``write_bytes`` of ``/proc/PID/io``, which counts whole pages, so the
temporary directory must be on a real disk. The default duration includes a write of one node's deferred heartbeats.

With ``--engines docker podman``, it instead runs an ordinary user's cluster on each engine, and measures the CPU time
and the writes of the daemon and of all other processes. This needs root, because each engine gets its own namespaces.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from bench.store.machine import machine_info
from orchestrator.cli.bench.options import parse_count
from orchestrator.daemon.datadir import read_record

SETTLE_SECONDS = 60
"""The time before the measurement, in which the kernel writes the pages that the start has changed."""


def run_podium(data_dir: Path, *arguments: str) -> None:
    environment = os.environ | {"PODIUM_DATA_DIR": str(data_dir), "KUBECONFIG": str(data_dir / "kubeconfig")}
    subprocess.run(
        [sys.executable, "-m", "orchestrator.cli.main", *arguments],
        env=environment,
        check=True,
        stdout=subprocess.DEVNULL,
    )


@contextmanager
def run_daemon(nodes: int, runtime: str) -> Iterator[int]:
    """Run a daemon with a small application, and yield its pid."""
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        data_dir = Path(folder)
        run_podium(data_dir, "up", "--detach", "--listen=127.0.0.1:0", f"--nodes={nodes}", f"--runtime={runtime}")
        try:
            run_podium(data_dir, "create", "deployment", "web", "--image=podium/web")
            run_podium(data_dir, "expose", "deployment/web", "--port=8080")
            run_podium(data_dir, "rollout", "status", "deployment/web")
            record = read_record(data_dir)
            assert record is not None
            yield record.pid
        finally:
            run_podium(data_dir, "down")


def parse_written_bytes(io_counters: str) -> int:
    return int(dict(line.split(": ") for line in io_counters.splitlines())["write_bytes"])


def read_written_bytes(pid: int) -> int:
    return parse_written_bytes(Path(f"/proc/{pid}/io").read_text())


def measure_with_engine(engine: str, minutes: int) -> dict[str, float]:
    """The engine's share includes its helpers, the network container and the pod."""
    from tests.laptop.machine import start_laptop

    with start_laptop(engine) as laptop:
        laptop.run("podium up --detach --runtime docker; podium create deployment web --image=podium/web")
        laptop.run("podium expose deployment/web --port=8080; podium rollout status deployment/web")
        daemon = json.loads((laptop.data_dir / "daemon.json").read_text())["pid"]

        def read_totals() -> dict[str, float]:
            cpu = {pid: 100 * seconds for pid, seconds in laptop.read_cpu_seconds().items()}
            written = {pid: parse_written_bytes(text) for pid, text in laptop.system.read_processes("io").items()}
            totals = {}
            for unit, by_pid in ("percent_of_a_core", cpu), ("bytes_per_second", written):
                totals[f"daemon_{unit}"] = by_pid.pop(daemon)
                totals[f"engine_{unit}"] = sum(by_pid.values())
            return totals

        time.sleep(SETTLE_SECONDS)
        before = read_totals()
        time.sleep(60 * minutes)
        return {name: round((total - before[name]) / (60 * minutes), 2) for name, total in read_totals().items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=parse_count, default=45)
    parser.add_argument("--nodes", type=parse_count, nargs="+", default=[1, 3])
    parser.add_argument("--runtime", default="process")
    parser.add_argument("--engines", nargs="+", choices=("docker", "podman"))
    parser.add_argument("--out", type=Path, default=Path("bench/results/idle.json"))
    options = parser.parse_args()
    if options.engines:
        with ThreadPoolExecutor() as pool:
            results = pool.map(partial(measure_with_engine, minutes=options.minutes), options.engines)
            engines = dict(zip(options.engines, results, strict=True))
        print(json.dumps(engines, indent=2))
        options.out.write_text(json.dumps({"machine": machine_info(), "engines": engines}) + "\n")
        return
    with ExitStack() as stack:
        pids = {nodes: stack.enter_context(run_daemon(nodes, options.runtime)) for nodes in options.nodes}
        time.sleep(SETTLE_SECONDS)
        initial_bytes = {nodes: read_written_bytes(pid) for nodes, pid in pids.items()}
        totals: dict[int, list[int]] = {nodes: [] for nodes in pids}
        for minute in range(1, options.minutes + 1):
            time.sleep(60)
            for nodes, pid in pids.items():
                totals[nodes].append(read_written_bytes(pid) - initial_bytes[nodes])
            rates = {nodes: round(curve[-1] / (60 * minute)) for nodes, curve in totals.items()}
            print(f"minute {minute}: bytes per second by number of nodes: {rates}", flush=True)
    rows = [{"nodes": nodes, "bytes_per_second": rates[nodes], "total_by_minute": totals[nodes]} for nodes in pids]
    options.out.write_text(json.dumps({"machine": machine_info(), "runtime": options.runtime, "rows": rows}) + "\n")


if __name__ == "__main__":
    main()
