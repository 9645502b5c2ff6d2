"""Measures how much an idle daemon writes to its disk.

``python -m bench.idle [--minutes 45] [--nodes 1 3] [--runtime process]`` runs one daemon for each number of nodes, each
with a Deployment and a Service. It reads ``write_bytes`` of ``/proc/PID/io``, which counts whole pages, so the
temporary directory must be on a real disk. The default duration includes a write of one node's deferred heartbeats.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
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


def read_written_bytes(pid: int) -> int:
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counters["write_bytes"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=parse_count, default=45)
    parser.add_argument("--nodes", type=parse_count, nargs="+", default=[1, 3])
    parser.add_argument("--runtime", default="process")
    parser.add_argument("--out", type=Path, default=Path("bench/results/idle.json"))
    options = parser.parse_args()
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
