"""Compares clusters without root with an earlier commit: ``python -m bench.without_root COMMIT [--rounds 5]``.

The two trees alternate. Each round uses a new process, and embedded clusters, which never change the machine's network.
Needs Docker and Debian's ``busybox-static``.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from bench.embedded_pod import COMMAND, measure_seconds, run_with_podium
from podium import Cluster
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.releases import CURRENT_TREE, extract_release

GIGABYTES, PODS = 2, 5
RECEIVE = ["busybox", "nc", "-ll", "-p", "80", "-e", "busybox", "dd", "bs=1M", "of=/dev/null"]
SEND = "busybox nc {address} 80 -e busybox dd if=/dev/zero bs=1000000 count={megabytes}"


def start_pod(cluster: Any, name: str, command: list[str]) -> float:
    start, spec = time.perf_counter(), {"containers": [{"name": "main", "image": IMAGE, "command": command}]}
    cluster.apply(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}
    )
    cluster.wait(f"pod/{name}", "Ready")
    return time.perf_counter() - start


def measure_round() -> dict[str, float]:
    figures = {f"{which} embedded test": measure_seconds(run_with_podium) for which in ("first", "second")}
    with Cluster.start(1, runtime="docker") as cluster:
        spec = {"selector": {"app": "server"}, "ports": [{"port": 80}]}
        cluster.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "server"}, "spec": spec})
        start_pod(cluster, "server", RECEIVE)
        figures["start of a pod"] = statistics.median(start_pod(cluster, f"p{n}", COMMAND) for n in range(PODS))
        script = SEND.format(megabytes=1000 * GIGABYTES, address=cluster.get("service/server")["spec"]["clusterIP"])
        before = time.process_time()
        output = str(cluster.exec("pod/p0", ["sh", "-c", script]))
        figures["Podium's CPU time for a GB through a Service"] = (time.process_time() - before) / GIGABYTES
        assert f"{1000 * GIGABYTES}+0 records out" in output, output
    return figures


def measure_tree(tree: Path) -> dict[str, float]:
    program = "import json, bench.without_root as bench; print(json.dumps(bench.measure_round()))"
    environment = os.environ | {"PYTHONPATH": f"{tree}:{CURRENT_TREE}"}
    return dict(json.loads(subprocess.check_output([sys.executable, "-c", program], cwd=tree, env=environment)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    require_docker()
    with tempfile.TemporaryDirectory() as folder:
        trees = extract_release(options.commit, Path(folder), ("actors", "orchestrator", "podium")), CURRENT_TREE
        _, *rounds = [list(map(measure_tree, trees)) for _ in range(options.rounds + 1)]  # The first compiles bytecode.
    for title in rounds[0][0]:
        old, new = (statistics.median(figures[title] for figures in side) for side in zip(*rounds, strict=True))
        print(f"{title}: {old:.3f} s before, {new:.3f} s now, ratio {new / old:.3f}")


if __name__ == "__main__":
    main()
