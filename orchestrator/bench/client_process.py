"""The process of the measuring client: it uses the cluster over HTTPS like any other client.

``python -m orchestrator.bench.client_process`` reads one line of JSON with the path of the kubeconfig and the cell. It
then writes one JSON document a line when a phase begins and when it ends, and waits for a line in reply: meanwhile the
cluster's process reads its counters. A document with ``need`` asks for what only that process can do, such as making
nodes fail. A document with ``error`` ends the benchmark.
"""

import asyncio
import gc
import json
import sys

import aiohttp

from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.scenarios import run_rounds
from orchestrator.bench.session import BenchmarkSession
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.loop import create_event_loop


async def run_client(kubeconfig: str, cell: BenchmarkCell) -> None:
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    session = BenchmarkSession(cell, Client(transport), transport)
    try:
        await session.wait_for_cluster()
        monitors = (session.watch_pods(), session.probe_api_latency(), session.detect_unschedulable_pods())
        async with RequestTasks(Exception) as tasks:
            for work in (*monitors, run_rounds(session)):
                tasks.start(work, "benchmark client")
            for ended in await tasks.wait_for_first():
                ended.result()
    finally:
        await transport.close()


def main() -> int:
    gc.disable()
    # With 30,000 pods a garbage collection took up to 1.3 s, which would count as latency of the server.
    config = json.loads(sys.stdin.readline())
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            runner.run(run_client(config["kubeconfig"], BenchmarkCell(**config["cell"])))
    except (BenchmarkError, StatusError, TransportError, aiohttp.ClientError) as error:
        print(json.dumps({"error": str(error)}), flush=True)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
