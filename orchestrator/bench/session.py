"""The measuring client of the benchmark: it watches every pod, times requests, and talks to the cluster's process."""

import asyncio
import json
import sys
import time
from collections import defaultdict
from collections.abc import Awaitable
from dataclasses import dataclass, field
from typing import Any

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.burner.readiness import describe_unschedulable_pods
from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.pod_tracker import PodTracker, compute_percentiles, decode_watch_event
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS, NODES, PODS, SERVICEACCOUNTS
from orchestrator.client.protocol import Options, PatchType, Request, Verb
from orchestrator.client.requests import list_, watch

TICK_SECONDS = 0.005
"""The interval between two checks of what the watcher has seen."""
PROBE_SECONDS = 0.05
"""The interval between two requests of the probe, which measures the API's latency by verb."""
SAMPLE_SECONDS = 0.1
"""The interval between two samples of the number of Ready pods."""
STUCK_SECONDS = 300.0
"""A phase fails when nothing has changed for this long."""
UNSCHEDULABLE_SECONDS = 5.0
"""The benchmark fails when pods fit on no node and nothing has changed for this long."""
PAGE_SIZE = 500


@dataclass(slots=True)
class BenchmarkSession:
    """The client of one measurement, as the scenarios use it."""

    cell: BenchmarkCell
    client: Client
    transport: HttpTransport
    tracker: PodTracker = field(default_factory=PodTracker)
    latencies: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    probe_lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    """While this lock is held, the task that measures API latency sends no requests."""

    async def wait_for_cluster(self) -> None:
        """Wait until the default service account exists and every node is registered."""
        while True:
            accounts = await self.client.list(SERVICEACCOUNTS, "default")
            nodes = await self.client.list(NODES)
            if len(nodes.items) > self.cell.nodes:
                raise BenchmarkError(f"the data directory has {len(nodes.items)} nodes, which is more than --nodes")
            if accounts.items and len(nodes.items) == self.cell.nodes:
                return
            await asyncio.sleep(SAMPLE_SECONDS)

    async def watch_pods(self) -> None:
        """Watch all pods until cancelled."""
        listing = await self.client.request(list_(PODS, "", Options(limit=1)))
        async for lines in self.transport.iter_watch_lines(watch(PODS, revision=listing.revision)):
            now = time.perf_counter()
            for line in lines:
                self.tracker.record_event(decode_watch_event(line), now)
        raise BenchmarkError("the watch of pods ended")

    async def detect_unschedulable_pods(self) -> None:
        """Run until cancelled. Raises ``BenchmarkError`` with the scheduler's reason if pods stay without a node."""
        while True:
            event_count = self.tracker.events
            await asyncio.sleep(UNSCHEDULABLE_SECONDS)
            if self.tracker.events == event_count and not all(pod.node for pod in self.tracker.pods.values()):
                pods = await self.client.request(list_(PODS, "", Options(field_selector="spec.nodeName=")))
                reason = describe_unschedulable_pods([item.decode() for item in pods.items or ()])
                if reason and self.tracker.events == event_count:
                    raise BenchmarkError(reason)

    async def probe_api_latency(self) -> None:
        """Send small requests all the time and measure their latencies."""
        number = 0
        while True:
            number += 1
            name = f"probe-{number}"
            patch = {"data": {"x": "2"}}
            await self._send_probe("create", self.client.create(CONFIGMAPS, _build_config_map(name), "default"))
            await self._send_probe("get", self.client.get(CONFIGMAPS, name, "default"))
            await self._send_probe(
                "update", self.client.update(CONFIGMAPS, _build_config_map(name) | {"data": {"x": "1"}})
            )
            await self._send_probe("patch", self.client.request(_build_merge_patch(name, patch)))
            await self._send_probe("list", self.client.request(list_(PODS, "default", Options(limit=PAGE_SIZE))))
            await self._send_probe("delete", self.client.delete(CONFIGMAPS, name, "default"))

    async def _send_probe(self, verb: str, request: Awaitable[Any]) -> None:
        async with self.probe_lock:
            await self.time_request(verb, request)
        await asyncio.sleep(PROBE_SECONDS)

    async def time_request[R](self, verb: str, request: Awaitable[R]) -> R:
        """Await a response and record its latency."""
        began = time.perf_counter()
        response = await request
        self.latencies[verb].append(time.perf_counter() - began)
        return response

    async def wait_until(self, done: Any, description: str) -> list[tuple[float, int]]:
        """Wait until ``done()``. Returns the number of Ready pods over time, in seconds since the call."""
        began = time.perf_counter()
        curve: list[tuple[float, int]] = []
        event_count, last_event_at = self.tracker.events, began
        while not done():
            elapsed = time.perf_counter() - began
            if not curve or elapsed - curve[-1][0] >= SAMPLE_SECONDS:
                curve.append((round(elapsed, 3), self.tracker.ready))
            if self.tracker.events != event_count:
                event_count, last_event_at = self.tracker.events, time.perf_counter()
            if time.perf_counter() - last_event_at > STUCK_SECONDS:
                state = f"{self.tracker.ready} of {len(self.tracker.pods)} pods are Ready"
                raise BenchmarkError(
                    f"no pod has changed for {STUCK_SECONDS:g} s while waiting until {description}; {state}"
                )
            await asyncio.sleep(TICK_SECONDS)
        curve.append((round(time.perf_counter() - began, 3), self.tracker.ready))
        return curve

    def take_startup_latencies(self) -> dict[str, Any]:
        """Percentiles of the time from creation to Ready, for pods since the last call."""
        starts, self.tracker.startup_latencies = self.tracker.startup_latencies, []
        return compute_percentiles(starts)

    def take_latencies(self) -> dict[str, Any]:
        """Percentiles of the API's latency by verb, for requests since the last call."""
        by_verb = {verb: compute_percentiles(values) for verb, values in sorted(self.latencies.items())}
        self.latencies.clear()
        return by_verb


def _build_config_map(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


def _build_merge_patch(name: str, patch: Object) -> Request:
    target = CONFIGMAPS.target("default", name)
    return Request(Verb.PATCH, target, encode_part(patch), PatchType.MERGE)


async def ask_cluster_process(document: Object) -> Object:
    """Send a document to the cluster's process and wait for its reply."""
    print(json.dumps(document), flush=True)
    line = await asyncio.to_thread(sys.stdin.readline)
    reply: Object = json.loads(line)
    return reply
