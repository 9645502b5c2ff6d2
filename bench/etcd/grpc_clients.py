"""One control plane on etcd with Podium's gRPC client and with grpclib: ``python -m bench.etcd.grpc_clients``."""

import argparse
import statistics
import sys
from collections import defaultdict
from contextlib import nullcontext
from unittest.mock import patch

from bench.etcd.__main__ import create_folder
from bench.etcd.grpclib_connection import open_grpc_connection
from bench.etcd.workloads import measure_identical_pods
from orchestrator.cli.bench.options import parse_count
from orchestrator.daemon.log.setup import configure_logging
from orchestrator.daemon.process import tune_process

CONNECT_FUNCTION = "orchestrator.store.etcd_backend.client.open_grpc_connection"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=parse_count, default=100)
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--nodes", type=parse_count, default=10)
    options = parser.parse_args()
    configure_logging()
    tune_process()
    costs: dict[str, tuple[list[float], list[float]]] = defaultdict(lambda: ([], []))
    for number in range(options.rounds):
        print(f"round {number + 1}", file=sys.stderr)
        for column, client in enumerate((nullcontext(), patch(CONNECT_FUNCTION, open_grpc_connection))):
            with client, create_folder() as folder:
                samples = measure_identical_pods(folder, nodes=options.nodes, pods=options.pods, on_etcd=True)
            for title, sample in samples.items():
                costs[title][column].append(sample.podium_us)
    print(f"{'µs of CPU time in Podium for each':45}{'own':>9}{'grpclib':>9}{'ratio':>7}  ratios of the rounds")
    for title, (own, library) in costs.items():
        own_us, library_us = statistics.median(own), statistics.median(library)
        ratios = " ".join(f"{first / second:.2f}" for first, second in zip(own, library, strict=True))
        print(f"{title:45}{own_us:9,.0f}{library_us:9,.0f}{own_us / library_us:7.2f}  {ratios}")


if __name__ == "__main__":
    main()
