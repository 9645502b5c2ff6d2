"""``make bench-endpoints``: how long until the kernel sends traffic to a new endpoint of a Service.

``python -m bench.endpoints [--services 1000] [--changes 300]``: a daemon serves all Services. The endpoint of one gets
another address, and the time runs from the request to the moment when ``nft monitor`` reports the rule. Then it is the
next one's turn. Needs root. Results are in ``bench/results/endpoints.json``.
"""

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

from orchestrator.bench.machine import describe_machine
from orchestrator.cli.bench.options import parse_count
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.requests import create

RESULT = Path(__file__).parents[1] / "results" / "endpoints.json"
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
TIMEOUT_SECONDS = 60.0
BATCH = 100


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.endpoints", description=__doc__)
    parser.add_argument("--services", type=parse_count, default=1000)
    parser.add_argument("--changes", type=parse_count, default=300)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        data_dir_flags = ("--data-dir", folder)
        up = ("up", "--detach", "--runtime", "process", "--listen", "127.0.0.1:0")
        subprocess.run([*PODIUM, *up, *data_dir_flags], check=True, stdout=subprocess.DEVNULL)
        try:
            durations = asyncio.run(measure_changes(Path(folder) / "kubeconfig", options.services, options.changes))
        finally:
            subprocess.run([*PODIUM, "down", *data_dir_flags], check=True, stdout=subprocess.DEVNULL)
    stats = {
        "services": options.services,
        "changes": options.changes,
        "median_ms": round(1000 * statistics.median(durations), 1),
        "p99_ms": round(1000 * statistics.quantiles(durations, n=100)[98], 1),
        "highest_ms": round(1000 * max(durations), 1),
    }
    RESULT.write_text(json.dumps({"machine": describe_machine(), **stats}, indent=1) + "\n")
    print("  ".join(f"{name} {value}" for name, value in stats.items()))
    return 0


async def measure_changes(kubeconfig: Path, services: int, changes: int) -> list[float]:
    """Create the Services, change their endpoints, and return the seconds that each change took."""
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    client = Client(transport)
    monitor = await asyncio.create_subprocess_exec("nft", "monitor", "new", "elements", stdout=PIPE)
    assert monitor.stdout is not None
    try:
        for first in range(0, services, BATCH):
            numbers = range(first, min(first + BATCH, services))
            await client.batch([create(SERVICES, service(number)) for number in numbers])
            await client.batch([create(ENDPOINTSLICES, endpoint_slice(number, "10.1.0.1")) for number in numbers])
        await wait_for_line(monitor.stdout, "10.1.0.1 ")
        durations = []
        for change in range(changes):
            address = f"10.2.{change // 250}.{change % 250 + 1}"
            number = change * 7 % services
            body = {"endpoints": endpoint_slice(number, address)["endpoints"]}
            before = time.monotonic()
            patch_task = asyncio.create_task(client.patch(ENDPOINTSLICES, f"web-{number}", "default", body))
            await wait_for_line(monitor.stdout, f"{address} ")
            durations.append(time.monotonic() - before)
            await patch_task
        return durations
    finally:
        monitor.terminate()
        await monitor.wait()
        await transport.close()


async def wait_for_line(lines: asyncio.StreamReader, text: str) -> None:
    async with asyncio.timeout(TIMEOUT_SECONDS):
        while text not in (await lines.readline()).decode():
            pass


def service(number: int) -> dict[str, Any]:
    """A Service without a selector, whose EndpointSlice no controller changes."""
    return {"metadata": {"name": f"web-{number}", "namespace": "default"}, "spec": {"ports": [{"port": 80}]}}


def endpoint_slice(number: int, address: str) -> dict[str, Any]:
    labels = {"kubernetes.io/service-name": f"web-{number}"}
    return {
        "metadata": {"name": f"web-{number}", "namespace": "default", "labels": labels},
        "addressType": "IPv4",
        "ports": [{"name": "", "port": 8080}],
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
    }


if __name__ == "__main__":
    raise SystemExit(main())
