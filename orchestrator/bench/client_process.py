"""The process of the measuring client: it uses the cluster over HTTPS like any other client.

``python -m orchestrator.bench.client_process`` reads one line of JSON with the path of the kubeconfig and the cell. It
then writes one JSON document a line when a phase begins and when it ends, and waits for a line in reply: meanwhile the
cluster's process reads its counters. A document with ``need`` asks for what only that process can do, such as making
nodes fail.
"""

from __future__ import annotations

import asyncio
import gc
import json
import sys

from orchestrator.bench.cell import Cell
from orchestrator.bench.scenarios import rounds
from orchestrator.bench.session import Session
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kubeconfig import load
from orchestrator.daemon.loop import new_loop


async def run(kubeconfig: str, cell: Cell) -> None:
    transport = HttpTransport(load(kubeconfig))
    session = Session(cell, Client(transport), transport)
    tasks: list[asyncio.Task[None]] = []
    try:
        await session.settled()
        tasks = [asyncio.create_task(session.watch()), asyncio.create_task(session.probe())]
        driving = asyncio.create_task(rounds(session))
        tasks.append(driving)
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in tasks:
            if task.done():
                task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await transport.close()


def main() -> int:
    gc.disable()
    # With 30,000 pods a garbage collection took up to 1.3 s, which would count as latency of the server.
    first = json.loads(sys.stdin.readline())
    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(run(first["kubeconfig"], Cell(**first["cell"])))
    return 0


if __name__ == "__main__":
    sys.exit(main())
