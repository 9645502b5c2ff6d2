"""A test with one real pod, beside the ``docker`` command: ``python -m bench.embedded_pod [--rounds 10]``.

Podium starts the cluster of the mark ``cluster(runtime="docker")``, waits until a pod is ready, and removes everything.
Docker creates a network, runs the same container, and removes both. The two alternate. The first round, which has
Python's imports, is reported apart. Needs Debian's ``busybox-static``.
"""

import argparse
import os
import statistics
import subprocess
import time
from collections.abc import Callable

from orchestrator.cli.bench.options import parse_count
from orchestrator.testing.cluster_fixtures import DEFAULT_NODES
from podium import Cluster
from tests.e2e.images import IMAGE, require_docker

COMMAND = ["sleep", "600"]


def run_with_podium() -> None:
    spec = {"containers": [{"name": "main", "image": IMAGE, "command": COMMAND}]}
    with Cluster.start(DEFAULT_NODES, runtime="docker", serve=True) as cluster:
        cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bench"}, "spec": spec})
        cluster.wait("pod/bench", "Ready")


def run_with_docker() -> None:
    name = f"podium-bench-{os.getpid()}"
    for arguments in (
        ["network", "create", name],
        ["run", "--detach", "--name", name, "--network", name, IMAGE, *COMMAND],
        ["rm", "--force", name],
        ["network", "rm", name],
    ):
        subprocess.run(["docker", *arguments], check=True, stdout=subprocess.DEVNULL)


def measure_seconds(run: Callable[[], None]) -> float:
    start = time.perf_counter()
    run()
    return time.perf_counter() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=parse_count, default=10)
    count = parser.parse_args().rounds
    require_docker()
    first, *rounds = [(measure_seconds(run_with_podium), measure_seconds(run_with_docker)) for _ in range(count + 1)]
    medians = [statistics.median(side) for side in zip(*rounds, strict=True)]
    for title, (podium, docker) in (("first round", first), (f"median of {count} rounds", medians)):
        print(f"{title}: Podium {podium:.2f} s, Docker {docker:.2f} s, ratio {podium / docker:.2f}")
    ratios = [podium / docker for podium, docker in rounds]
    print(f"ratios from {min(ratios):.2f} to {max(ratios):.2f}")


if __name__ == "__main__":
    main()
