"""The CPU time and the peak memory of ``podium fork -- podium scale``, for Deployments of 10 pods on 100 nodes.

All checkouts copy the same daemon. The CPU time includes the command that runs on the copy, but not the daemon.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from typing import Any

from bench.api.servers import START_SECONDS, ApiServerUnderLoad
from bench.baseline import add_checkout_arguments, format_medians, list_checkouts
from bench.kubernetes.systems import run_podium
from orchestrator.cli.bench.options import parse_count

REPLICAS = 10
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
PODIUM = [sys.executable, "-m", "orchestrator.cli.main"]
COMMAND = [*PODIUM, "fork", "--", *PODIUM, "scale", "deployment/web-0", f"--replicas={REPLICAS + 1}"]
RESULT = f"deployment default/web-0: {REPLICAS + 1} ready, {REPLICAS} before"


def build_deployment(name: str) -> dict[str, Any]:
    container = {
        "name": "main",
        "image": f"example.invalid/{name}:1",
        "ports": [{"containerPort": 8080}],
        "env": [{"name": "NAME", "value": name}, {"name": "MODE", "value": "test"}],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
    }
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}
    return {"metadata": {"name": name, "labels": labels}, "spec": spec}


def fill_cluster(server: ApiServerUnderLoad, first: int, end: int) -> None:
    for number in range(first, end):
        server.post(DEPLOYMENTS, build_deployment(f"web-{number}"))
    deadline = time.monotonic() + START_SECONDS
    while any(item["status"].get("readyReplicas") != REPLICAS for item in json.loads(server.get(DEPLOYMENTS))["items"]):
        if time.monotonic() > deadline:
            sys.exit("bench.fork: the pods did not become ready")
        time.sleep(1)
    time.sleep(2)  # The last Events are written later.


def measure_fork(checkout: Path, folder: Path) -> tuple[float, float]:
    """The CPU seconds and the MiB of one fork."""
    environment = {**os.environ, "HOME": str(folder), "KUBECONFIG": str(folder / "admin.json")}
    with subprocess.Popen(COMMAND, cwd=checkout, env=environment, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status or RESULT not in output or output.count(" ready") != 1:
        sys.exit(f"bench.fork: expected one more pod of web-0 from {checkout}, found:\n{output}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.fork", description=__doc__)
    parser.add_argument("--deployments", type=parse_count, nargs="+", default=[1, 300], help="the size of each row")
    add_checkout_arguments(parser)
    options = parser.parse_args()
    checkouts, sizes = list_checkouts(options), sorted(options.deployments)
    print(f"| {' / '.join(checkouts)} | CPU seconds | MiB |\n| --- | --- | --- |")
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder, run_podium(Path(folder)) as server:
        for first, size in zip([0, *sizes], sizes, strict=False):
            fill_cluster(server, first, size)
            seconds: dict[str, list[float]] = defaultdict(list)
            memory: dict[str, list[float]] = defaultdict(list)
            for system in list(checkouts) * options.rounds:
                cpu_seconds, mebibytes = measure_fork(checkouts[system], Path(folder))
                print(f"{system}: {cpu_seconds:.2f} s, {mebibytes:.0f} MiB", file=sys.stderr, flush=True)
                seconds[system].append(cpu_seconds)
                memory[system].append(mebibytes)
            print(f"| {size * REPLICAS:,} pods | {format_medians(seconds)} | {format_medians(memory)} |", flush=True)


if __name__ == "__main__":
    main()
