"""The measuring client of the benchmark: it watches every pod, times requests, and talks to the cluster's process."""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections import defaultdict
from collections.abc import Awaitable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.cell import Cell
from orchestrator.bench.pod_tracker import PodTracker, decode_line, percentiles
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
PAGE = 500
R = TypeVar("R")


@dataclass(slots=True)
class Session:
    """The client of one measurement, as the scenarios use it."""

    cell: Cell
    client: Client
    transport: HttpTransport
    tracker: PodTracker = field(default_factory=PodTracker)
    latencies: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    silence: asyncio.Lock = field(default_factory=asyncio.Lock)
    """While this lock is held, the task that measures API latency sends no requests."""

    async def settled(self) -> None:
        """Wait until the default service account exists and every node is registered."""
        while True:
            accounts = await self.client.list(SERVICEACCOUNTS, "default")
            nodes = await self.client.list(NODES)
            if accounts.items and len(nodes.items) == self.cell.nodes:
                return
            await asyncio.sleep(SAMPLE_SECONDS)

    async def watch(self) -> None:
        """Watch all pods until cancelled."""
        listing = await self.client.request(list_(PODS, "", Options(limit=1)))
        async for lines in self.transport.lines(watch(PODS, revision=listing.revision)):
            now = time.perf_counter()
            for line in lines:
                self.tracker.take(decode_line(line), now)
        raise RuntimeError("the watch of pods ended")

    async def probe(self) -> None:
        """Send small requests all the time and measure their latencies."""
        number = 0
        while True:
            number += 1
            name = f"probe-{number}"
            patch = {"data": {"x": "2"}}
            await self._probe("create", self.client.create(CONFIGMAPS, _config_map(name), "default"))
            await self._probe("get", self.client.get(CONFIGMAPS, name, "default"))
            await self._probe("update", self.client.update(CONFIGMAPS, _config_map(name) | {"data": {"x": "1"}}))
            await self._probe("patch", self.client.request(_merge(name, patch)))
            await self._probe("list", self.client.request(list_(PODS, "default", Options(limit=PAGE))))
            await self._probe("delete", self.client.delete(CONFIGMAPS, name, "default"))

    async def _probe(self, verb: str, asked: Awaitable[Any]) -> None:
        async with self.silence:
            await self.timed(verb, asked)
        await asyncio.sleep(PROBE_SECONDS)

    async def timed(self, verb: str, asked: Awaitable[R]) -> R:
        """Await an answer and record its latency."""
        began = time.perf_counter()
        answer = await asked
        self.latencies[verb].append(time.perf_counter() - began)
        return answer

    async def until(self, done: Any, what: str) -> list[tuple[float, int]]:
        """Wait until ``done()``. Returns the number of Ready pods over time, in seconds since the call."""
        began = time.perf_counter()
        curve: list[tuple[float, int]] = []
        seen, since = self.tracker.events, began
        while not done():
            passed = time.perf_counter() - began
            if not curve or passed - curve[-1][0] >= SAMPLE_SECONDS:
                curve.append((round(passed, 3), self.tracker.ready))
            if self.tracker.events != seen:
                seen, since = self.tracker.events, time.perf_counter()
            if time.perf_counter() - since > STUCK_SECONDS:
                raise TimeoutError(f"{what}: {self.tracker.ready} pods Ready of {len(self.tracker.pods)}")
            await asyncio.sleep(TICK_SECONDS)
        curve.append((round(time.perf_counter() - began, 3), self.tracker.ready))
        return curve

    def take_starts(self) -> dict[str, Any]:
        """Percentiles of the time from creation to Ready, for pods since the last call."""
        starts, self.tracker.starts = self.tracker.starts, []
        return percentiles(starts)

    def take_latencies(self) -> dict[str, Any]:
        """Percentiles of the API's latency by verb, for requests since the last call."""
        found = {verb: percentiles(values) for verb, values in sorted(self.latencies.items())}
        self.latencies.clear()
        return found


def _config_map(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


def _merge(name: str, patch: Object) -> Request:
    target = CONFIGMAPS.target("default", name)
    return Request(Verb.PATCH, target, encode_part(patch), PatchType.MERGE)


async def tell(document: Object) -> Object:
    """Send a document to the cluster's process and wait for its reply."""
    print(json.dumps(document), flush=True)
    line = await asyncio.to_thread(sys.stdin.readline)
    answer: Object = json.loads(line)
    return answer
