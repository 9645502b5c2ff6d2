"""Measures the delay of many watchers of one prefix while events are written at a constant rate.

``python -m bench.store.watching [--watchers 1000 10000] [--rate 2000 200] [--seconds 5]``. The watchers are actors in
the store's process, so the measurements include the store, the frames and the mailboxes, but no network. One in
``DECODING_ONE_IN`` watchers decodes each frame and checks that no event is missing, duplicated or out of order. The
others read only the frame's revision.
"""

import argparse
import asyncio
import json
import os
import tempfile
import time
from pathlib import Path
from typing import Any

from actors import Actor, Mailbox, Ref, System, child
from bench.store.growth import run_tuned, store_spec
from bench.store.machine import machine_info
from orchestrator.cli.bench.options import parse_count, parse_positive_number
from orchestrator.daemon.memory.large_pages import resident_bytes
from orchestrator.store.protocol import Batch, Change, Changes, StoreStatus, Watch, WatchCredit

BATCH = 200
CREDIT = 16
"""A watcher returns its credit for this many frames in one message. It has credit for 64."""
DECODING_ONE_IN = 50


class WatcherStats:
    """The statistics of all watchers. ``sent`` has the time at which each batch was sent, by its last revision."""

    def __init__(self) -> None:
        self.sent: dict[int, float] = {}
        self.lags: list[float] = []
        self.events = 0
        self.wrong = 0


class Watcher(Actor):
    """Receives frames, returns credit, and records the age of each frame's batch."""

    def __init__(self, store: Ref[Any], stats: WatcherStats, decodes: bool) -> None:
        self._store = store
        self._stats = stats
        self._decodes = decodes
        self._revision = 0
        self._frames = 0

    async def receive(self, message: Any) -> None:
        if not isinstance(message, Changes) or message.revision == self._revision:
            return
        stats, before = self._stats, self._revision
        stats.lags.append(time.perf_counter() - stats.sent[message.revision])
        stats.events += message.revision - before
        if self._decodes:
            revisions = [event.value.mod_revision for event in message.events]
            stats.wrong += revisions != list(range(before + 1, message.revision + 1))
        self._revision = message.revision
        self._frames += 1
        if self._frames % CREDIT == 0:
            self._store.tell_nowait(WatchCredit(message.watch, CREDIT))


async def measure(path: str, watchers: int, rate: int, seconds: float) -> dict[str, Any]:
    stats = WatcherStats()
    async with System() as system:
        store: Ref[Any] = await system.spawn(store_spec(path))
        begun = time.perf_counter()
        for number in range(watchers):
            decodes = number % DECODING_ONE_IN == 0
            watcher = await system.spawn(
                child(Watcher, store, stats, decodes, name=f"w-{number}", mailbox=Mailbox(256))
            )
            await store.ask(Watch(watcher, prefix="core/pods/"))
        opened = time.perf_counter() - begun
        rest = os.urandom(200)
        batches = int(rate * seconds / BATCH)
        begun, cpu = time.perf_counter(), time.process_time()
        for number in range(batches):
            due = begun + number * BATCH / rate
            await asyncio.sleep(max(0.0, due - time.perf_counter()))
            stats.sent[(number + 1) * BATCH] = time.perf_counter()
            changes = [Change(f"core/pods/ns/pod-{i:05}", (b"metadata", b"status", rest)) for i in range(BATCH)]
            await store.ask(Batch(changes), timeout=60)
        elapsed = time.perf_counter() - begun
        end = time.perf_counter() + 30
        while stats.events < batches * BATCH * watchers and time.perf_counter() < end:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        cpu = time.process_time() - cpu
        open_watches = (await store.ask(StoreStatus(), timeout=60)).watches
    lags = sorted(stats.lags)
    return {
        "watchers": watchers,
        "open_at_the_end": open_watches,
        "events_per_second": batches * BATCH / elapsed,
        "delivered": stats.events,
        "missed": batches * BATCH * watchers - stats.events,
        "wrong_frames": stats.wrong,
        "lag_p50_ms": lags[len(lags) // 2] * 1000,
        "lag_p99_ms": lags[len(lags) * 99 // 100] * 1000,
        "lag_max_ms": lags[-1] * 1000,
        "cpu_seconds": cpu,
        "cpu_ms_per_batch": cpu / batches * 1000,
        "open_seconds": opened,
        "rss_bytes": resident_bytes(),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--watchers", type=parse_count, nargs="+", default=[1_000, 10_000])
    parser.add_argument("--rate", type=parse_count, nargs="+", default=[2_000, 200])
    parser.add_argument("--seconds", type=parse_positive_number, default=5.0)
    parser.add_argument("--out", type=Path, default=Path("bench/results/store-watching.json"))
    options = parser.parse_args()
    if len(options.watchers) != len(options.rate):
        parser.error("expected one --rate for each number of --watchers")
    rows = []
    for watchers, rate in zip(options.watchers, options.rate, strict=True):
        with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
            rows.append(run_tuned(measure(f"{folder}/store.db", watchers, rate, options.seconds)))
        row = rows[-1]
        print(
            f"{row['watchers']:,} watchers, {row['events_per_second']:,.0f} events/s:",
            f"lag p50 {row['lag_p50_ms']:.0f} ms, p99 {row['lag_p99_ms']:.0f} ms, most {row['lag_max_ms']:.0f} ms,",
            f"{row['missed']} missed, {row['wrong_frames']} wrong, {row['cpu_ms_per_batch']:.1f} ms of CPU a batch",
            flush=True,
        )
    options.out.parent.mkdir(parents=True, exist_ok=True)
    options.out.write_text(json.dumps({"machine": machine_info(), "rows": rows}, indent=2) + "\n")


if __name__ == "__main__":
    main()
