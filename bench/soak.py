"""Shows that memory and the data directory stop growing under a million writes.

``python -m bench.soak [--writes 1000000]`` runs a cluster with the daemon's log, recorded history and memory policy.
Each round creates a namespace with a Deployment, a Service and ConfigMaps, changes them, and deletes the namespace. No
name is used twice, so anything that remembers deleted objects grows. The exit code is 1 if the peak of memory or disk
space in the last quarter of the run exceeds the peak of the quarter before it by more than ``MAX_GROWTH``.

``--light MINUTES`` instead sends a small round every five seconds over HTTPS to a daemon with one simulated node. The
daemon records only ten minutes of history, so that the run reaches that limit.
"""

import argparse
import asyncio
import json
import os
import sys
import tempfile
import time
from contextlib import suppress
from itertools import groupby, pairwise
from pathlib import Path
from statistics import median_low
from typing import Any

from bench.idle import run_podium
from bench.store.growth import run_tuned
from bench.store.machine import machine_info
from orchestrator.cli.bench.options import parse_count
from orchestrator.client import requests
from orchestrator.client.client import Client, raise_for_status
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS, DEPLOYMENTS, NAMESPACES, SERVICES
from orchestrator.client.kinds import PODS as POD_KIND
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.protocol import Request
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec
from orchestrator.daemon.datadir import read_record
from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper
from orchestrator.daemon.memory.large_pages import resident_bytes
from orchestrator.store.archive.retention import MIN_BYTES, ArchiveRetention
from orchestrator.store.protocol import StoreStatus

NODES, PODS, CONFIG_MAPS, UPDATES = 20, 200, 300, 8
"""The size of the cluster, and of one round: some 5,000 writes."""
LIGHT_PODS, LIGHT_CONFIG_MAPS, LIGHT_ROUND_SECONDS = 10, 3, 5
WORKERS = 2
"""Rounds that run at the same time, so that the cluster is busy while a round waits for the controllers."""
MIN_SAMPLES = 4
"""A sample for each quarter of the run."""
POLL_SECONDS = 0.05
MAX_GROWTH = 0.1
CURVES = {"resident_bytes": "memory", "data_bytes": "data directory", "history_bytes": "of which recorded history"}

Sample = dict[str, int]


def build_deployment(name: str, image: str, pods: int) -> dict[str, Any]:
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": image}]}}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    return {"metadata": {"name": name}, "spec": spec}


async def send_requests(client: Client, batch: list[Request]) -> None:
    for response in await client.batch(batch):
        raise_for_status(response)


async def run_round(client: Client, name: str, pods: int = PODS, config_maps: int = CONFIG_MAPS) -> None:
    await client.create(NAMESPACES, {"metadata": {"name": name}})
    await client.create(DEPLOYMENTS, build_deployment(name, f"web:{name}", pods), name)
    service_spec = {"selector": {"app": name}, "ports": [{"port": 80}]}
    await client.create(SERVICES, {"metadata": {"name": name}, "spec": service_spec}, name)
    map_names = [f"{name}-{number}" for number in range(config_maps)]
    await send_requests(client, [requests.create(CONFIGMAPS, {"metadata": {"name": key}}, name) for key in map_names])
    for _ in range(UPDATES):
        patches = {key: {"data": {"value": os.urandom(100).hex()}} for key in map_names}
        await send_requests(client, [requests.patch(CONFIGMAPS, key, name, patch) for key, patch in patches.items()])
    while (await client.get(DEPLOYMENTS, name, name)).get("status", {}).get("readyReplicas") != pods:  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)
    await client.list(POD_KIND, name)
    await client.delete(NAMESPACES, name)
    while (await client.list(NAMESPACES, fields=f"metadata.name={name}")).items:  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)


def measure_folder(folder: Path) -> int:
    total = 0
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


async def take_sample(cluster: ClusterRuntime, data_dir: Path) -> Sample:
    status = await cluster.store.ask(StoreStatus(), 120)
    segments = sorted(int(path.stem) for path in (data_dir / "history").glob("*.sqlite"))
    return {
        "writes": status.revision,
        "cpu_seconds": round(time.process_time()),
        "resident_bytes": resident_bytes(),
        "allocated_blocks": sys.getallocatedblocks(),
        "data_bytes": measure_folder(data_dir),
        "history_bytes": measure_folder(data_dir / "history"),
        "log_bytes": status.log_bytes,
        "oldest_recorded_revision": segments[0],
    }


async def run_soak(data_dir: Path, writes: int) -> list[Sample]:
    config = ClusterConfig(data_dir, nodes=NODES, runtime="simulated", history=ArchiveRetention(bytes=MIN_BYTES))
    samples: list[Sample] = []
    async with ClusterRuntime(config) as cluster:
        await cluster.system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))

        async def run_worker(worker: int) -> None:
            while len(samples) < MIN_SAMPLES or samples[-1]["writes"] < writes:
                await run_round(cluster.client, f"soak-{worker}-{len(samples)}")
                samples.append(await take_sample(cluster, data_dir))
                print(json.dumps(samples[-1]), flush=True)

        await asyncio.gather(*map(run_worker, range(WORKERS)))
    return samples


async def use_daemon(data_dir: Path, minutes: int) -> list[Sample]:
    record = read_record(data_dir)
    assert record is not None
    samples: list[Sample] = []
    started_at = time.monotonic()
    client = Client(transport := HttpTransport(load_kubeconfig(data_dir / "kubeconfig")))
    try:
        while len(samples) < MIN_SAMPLES or samples[-1]["seconds"] < minutes * 60:
            work = run_round(client, f"soak-{len(samples)}", LIGHT_PODS, LIGHT_CONFIG_MAPS)
            await asyncio.gather(work, asyncio.sleep(LIGHT_ROUND_SECONDS))
            writes, seconds = (await client.list(NAMESPACES)).revision, round(time.monotonic() - started_at)
            samples.append({"seconds": seconds, "writes": writes, **measure_daemon(record.pid, data_dir)})
            print(json.dumps(samples[-1]), flush=True)
    finally:
        await transport.close()
    return samples


def measure_daemon(pid: int, data_dir: Path) -> Sample:
    user_ticks, system_ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return {
        "cpu_seconds": (int(user_ticks) + int(system_ticks)) // os.sysconf("SC_CLK_TCK"),
        "resident_bytes": int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE"),
        "data_bytes": measure_folder(data_dir),
        "history_bytes": measure_folder(data_dir / "history"),
    }


def run_light_soak(folder: Path, minutes: int) -> list[Sample]:
    data_dir, settings = folder / "data", folder / "settings.yaml"
    settings.write_text("history: {age: 10m}")
    options = ("--listen=127.0.0.1:0", "--nodes=1", "--runtime=simulated", f"--config={settings}")
    run_podium(data_dir, "up", "--detach", *options)
    try:
        return asyncio.run(use_daemon(data_dir, minutes))
    finally:
        run_podium(data_dir, "down")


def summarize_samples(samples: list[Sample]) -> dict[str, Any]:
    quarter = len(samples) // 4
    quarters = [samples[start * quarter : (start + 1) * quarter if start < 3 else None] for start in range(4)]
    peaks = {name: [max(sample[name] for sample in part) for part in quarters] for name in CURVES}
    summary = {"writes": samples[-1]["writes"], "peaks_by_quarter": peaks}
    if "log_bytes" not in samples[0]:  # A daemon is measured only from outside.
        return summary
    # The log shrinks after each snapshot, possibly over several samples.
    shrinks = [later["log_bytes"] < earlier["log_bytes"] for earlier, later in pairwise(samples)]
    return {
        **summary,
        "snapshots": sum(is_shrinking for is_shrinking, _ in groupby(shrinks)),
        "history_rotations": len({sample["oldest_recorded_revision"] for sample in samples}) - 1,
        "median_blocks_by_quarter": [median_low(sample["allocated_blocks"] for sample in part) for part in quarters],
    }


def plot_samples(samples: list[Sample], path: Path) -> None:
    import matplotlib as mpl

    mpl.use("svg")
    from matplotlib import pyplot

    figure, (axis, blocks_axis) = pyplot.subplots(2, sharex=True, figsize=(8, 6), height_ratios=(2, 1))
    thousand_writes = [sample["writes"] / 1000 for sample in samples]
    for name, label in CURVES.items():
        axis.plot(thousand_writes, [sample[name] / 1e6 for sample in samples], label=label)
    axis.set(ylabel="MB", ylim=(0, None))
    axis.grid(alpha=0.3)
    axis.legend()
    blocks_axis.plot(thousand_writes, [sample["allocated_blocks"] / 1e6 for sample in samples])
    blocks_axis.set(xlabel="thousand writes", ylabel="million allocated blocks", ylim=(0, None))
    blocks_axis.grid(alpha=0.3)
    figure.savefig(path, metadata={"Date": None})


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=parse_count, default=1_000_000)
    parser.add_argument("--light", type=parse_count, metavar="MINUTES")
    parser.add_argument("--out", type=Path, default=Path("bench/results/soak.json"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        if options.light:
            samples = run_light_soak(Path(folder), options.light)
        else:
            samples = run_tuned(run_soak(Path(folder), options.writes))
    summary = summarize_samples(samples)
    columns = {name: [sample[name] for sample in samples] for name in samples[0]}
    options.out.write_text(json.dumps({"machine": machine_info(), **summary, "samples": columns}) + "\n")
    print(json.dumps(summary))
    if not options.light:
        plot_samples(samples, options.out.with_suffix(".svg"))
    return int(any(peaks[3] > peaks[2] * (1 + MAX_GROWTH) for peaks in summary["peaks_by_quarter"].values()))


if __name__ == "__main__":
    sys.exit(main())
