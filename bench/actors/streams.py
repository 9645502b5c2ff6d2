"""Streamed replies between two processes, beside Ray's streaming generators: ``python -m bench.actors.streams``.

Ray gets a virtual environment under ``.cache/``, unless the variable ``RAY_PYTHON`` names an interpreter that has it.
"""

import asyncio
import os
import statistics
import subprocess
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

from actors import Actor, Ask, Ref, Streamed, System
from bench.actors.environment import _ensure_environment
from bench.actors.libraries import LIBRARIES, PEERS

CASES = ((16, 20_000), (65_536, 4_000))
"""The size and the number of the items."""
RAY_SHARE = 10
"""Ray gets this many times fewer items, so that its runs take about as long."""
RUNS = 3
CHUNK_BYTES = 65_536
PAUSE_SECONDS = 0.001
"""The slow reader's pause after each item."""


class Chunks(Streamed[bytes], wire_name="bench.Chunks"):
    size: int
    items: int


class ProcessId(Ask[int], wire_name="bench.ProcessId"):
    pass


class Source(Actor):
    async def receive(self, message: Chunks | ProcessId) -> AsyncIterator[bytes] | int:
        return os.getpid() if isinstance(message, ProcessId) else self.produce(message)

    async def produce(self, message: Chunks) -> AsyncIterator[bytes]:
        for _ in range(message.items):
            yield b"x" * message.size


async def spawn_source(system: System) -> Ref[Any]:
    await system.spawn_node("producer")
    return await system.spawn("bench.actors.streams:Source", node="producer")


async def read_stream(source: Ref[Any], message: Chunks, pause_seconds: float = 0.0) -> float:
    """Returns the items per second."""
    started_at, size = time.monotonic(), 0
    async with source.stream(message, 60.0) as items:
        async for item in items:
            size += len(item)
            if pause_seconds:
                await asyncio.sleep(pause_seconds)
    assert size == message.size * message.items
    return message.items / (time.monotonic() - started_at)


def read_memory_mib(pid: int, field: str) -> float:
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(status[field].split()[0]) / 1024


def reset_peak_mib(pid: int) -> float:
    """Returns the resident memory, from which Linux then counts the peak again."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return read_memory_mib(pid, "VmRSS")


async def measure_growth_mib(source: Ref[Any], total_bytes: int) -> list[float]:
    """How far the peak memory of the slow reader's process, and of the producer's, exceeds that before the stream."""
    before = {pid: reset_peak_mib(pid) for pid in (os.getpid(), await source.ask(ProcessId(), 60.0))}
    await read_stream(source, Chunks(CHUNK_BYTES, total_bytes // CHUNK_BYTES), PAUSE_SECONDS)
    return [read_memory_mib(pid, "VmHWM") - start for pid, start in before.items()]


async def measure_podium() -> tuple[list[float], list[list[float]]]:
    async with System() as system:
        source = await spawn_source(system)
        growth = await measure_growth_mib(source, 1 << 30)
        return growth, [[await read_stream(source, Chunks(*case)) for _ in range(RUNS)] for case in CASES]


def measure_ray() -> tuple[str, list[list[float]]]:
    """Ray's version, and its rates for each case: first with the limit, then without."""
    python = os.environ.get("RAY_PYTHON") or _ensure_environment(next(lib for lib in LIBRARIES if lib.name == "ray"))
    cases = [f"{size},{items // RAY_SHARE},{limit}" for limit in (64, -1) for size, items in CASES]
    output = subprocess.check_output([python, PEERS / "ray_streams.py", str(RUNS), *cases], text=True)
    version, *lines = output.splitlines()
    return version, [list(map(float, line.split())) for line in lines]


def format_row(name: str, cases: list[list[float]]) -> str:
    cells = [f"{statistics.median(rates):,.0f} ({min(rates):,.0f} to {max(rates):,.0f})" for rates in cases]
    return f"| {name} | {' | '.join(cells)} |"


def main() -> None:
    (reader_mib, producer_mib), rates = asyncio.run(measure_podium())
    version, ray_rates = measure_ray()
    print(f"Items per second, as the median (lowest to highest) of {RUNS} runs:\n")
    print(f"| library | {' | '.join(f'{size:,} bytes' for size, _ in CASES)} |\n|---|---|---|")
    print(format_row("podium", rates))
    print(format_row(f"ray {version}", ray_rates[: len(CASES)]))
    print(format_row(f"ray {version}, no limit", ray_rates[len(CASES) :]))
    print(
        f"\nWith 1 GiB in items of 64 KiB and a reader that pauses for 1 ms after each, the peak memory grew by "
        f"{reader_mib:.1f} MiB in the reader's process and by {producer_mib:.1f} MiB in the producer's."
    )


if __name__ == "__main__":
    main()
