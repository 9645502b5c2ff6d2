"""``make bench-endpoints``: how long until the kernel sends traffic to a new endpoint of a Service.

``python -m bench.endpoints [--services 1000] [--changes 300]``: a daemon serves all Services. The endpoint of one gets
another address, and the time runs from the request to the moment when ``nft monitor`` reports the rule. Then it is the
next one's turn. Needs root. Results are in ``bench/results/endpoints.json``.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import statistics
import subprocess
import sys
import tempfile
import time
from asyncio.subprocess import PIPE
from pathlib import Path
from typing import Any

from orchestrator.cli.bench import describe_machine
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.requests import create

RESULT = Path(__file__).parents[1] / "results" / "endpoints.json"
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
PATIENCE_SECONDS = 60.0
BATCH = 100


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.endpoints", description=__doc__)
    parser.add_argument("--services", type=int, default=1000)
    parser.add_argument("--changes", type=int, default=300)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        place = ("--data-dir", folder)
        up = ("up", "--detach", "--runtime", "process", "--listen", "127.0.0.1:0")
        subprocess.run([*PODIUM, *up, *place], check=True, stdout=subprocess.DEVNULL)
        try:
            took = asyncio.run(measured(Path(folder) / "kubeconfig", options.services, options.changes))
        finally:
            subprocess.run([*PODIUM, "down", *place], check=True, stdout=subprocess.DEVNULL)
    figures = {
        "services": options.services,
        "changes": options.changes,
        "median_ms": round(1000 * statistics.median(took), 1),
        "p99_ms": round(1000 * statistics.quantiles(took, n=100)[98], 1),
        "highest_ms": round(1000 * max(took), 1),
    }
    RESULT.write_text(json.dumps({"machine": describe_machine(), **figures}, indent=1) + "\n")
    print("  ".join(f"{name} {value}" for name, value in figures.items()))
    return 0


async def measured(kubeconfig: Path, services: int, changes: int) -> list[float]:
    """Seconds of each change."""
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    client = Client(transport)
    monitor = await asyncio.create_subprocess_exec("nft", "monitor", "new", "elements", stdout=PIPE)
    assert monitor.stdout is not None
    try:
        for first in range(0, services, BATCH):
            numbers = range(first, min(first + BATCH, services))
            await client.batch([create(SERVICES, service(number)) for number in numbers])
            await client.batch([create(ENDPOINTSLICES, slice_of(number, "10.1.0.1")) for number in numbers])
        await seen(monitor.stdout, "10.1.0.1 ")
        took = []
        for change in range(changes):
            address = f"10.2.{change // 250}.{change % 250 + 1}"
            number = change * 7 % services
            body = {"endpoints": slice_of(number, address)["endpoints"]}
            before = time.monotonic()
            answered = asyncio.create_task(client.patch(ENDPOINTSLICES, f"web-{number}", "default", body))
            await seen(monitor.stdout, f"{address} ")
            took.append(time.monotonic() - before)
            await answered
        return took
    finally:
        monitor.terminate()
        await monitor.wait()
        await transport.close()


async def seen(lines: asyncio.StreamReader, text: str) -> None:
    async with asyncio.timeout(PATIENCE_SECONDS):
        while text not in (await lines.readline()).decode():
            pass


def service(number: int) -> dict[str, Any]:
    """A Service without a selector, whose EndpointSlice no controller changes."""
    return {"metadata": {"name": f"web-{number}", "namespace": "default"}, "spec": {"ports": [{"port": 80}]}}


def slice_of(number: int, address: str) -> dict[str, Any]:
    labels = {"kubernetes.io/service-name": f"web-{number}"}
    return {
        "metadata": {"name": f"web-{number}", "namespace": "default", "labels": labels},
        "addressType": "IPv4",
        "ports": [{"name": "", "port": 8080}],
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
    }


if __name__ == "__main__":
    raise SystemExit(main())
