"""Shared by all measured programs: the message, the stopwatch, the command line. Uses only the standard library.

A program has a function per case. It gets a ``Watch`` and runs the measured code in ``with watch(count):``. Each run
prints a line of JSON: case, count, wall-clock seconds, CPU seconds of this process.
"""

import argparse
import asyncio
import gc
import inspect
import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

MESSAGE: dict[str, Any] = {
    "id": 812_345,
    "kind": "order",
    "at": 1_764_284_000.25,
    "customer": {
        "name": "Ada Lovelace",
        "mail": "ada@example.org",
        "address": {"street": "12 St James's Sq", "city": "London"},
    },
    "items": [
        {"sku": "A-1001", "count": 2, "price": 19.5, "tags": ["blue", "small"]},
        {"sku": "B-2002", "count": 1, "price": 249.0, "tags": ["fragile"]},
    ],
    "paid": True,
    "note": "ring twice, then call.",
}
"""266 bytes as MessagePack, three levels deep."""
SMALL: dict[str, Any] = {"sensor": 1, "place": "hello", "value": 2.5, "valid": True, "unit": "world"}
"""Five fields."""
PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


class Watch:
    """Measures the time or the memory of one case."""

    def __init__(self, case: str) -> None:
        self._case = case

    @contextmanager
    def __call__(self, count: int) -> Iterator[None]:
        gc.collect()
        cpu = time.process_time()
        begun = time.perf_counter()
        yield
        seconds = time.perf_counter() - begun
        self._print_record(count=count, seconds=seconds, cpu_seconds=time.process_time() - cpu)

    @contextmanager
    def weigh(self, count: int) -> Iterator[None]:
        """Measures how much the resident memory of this process and its descendants grows, for ``count`` actors."""
        gc.collect()
        before = resident(os.getpid())
        yield
        gc.collect()
        self._print_record(count=count, bytes=resident(os.getpid()) - before)

    def _print_record(self, **fields: Any) -> None:
        print(json.dumps({"case": self._case, **fields}), flush=True)


def resident(pid: int) -> int:
    """Resident bytes of a process tree. Pages that several processes share are counted in each."""
    try:
        pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
        children = " ".join(path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")).split()
    except FileNotFoundError:
        return 0
    return pages * PAGE_BYTES + sum(resident(int(child)) for child in children)


Case = Callable[[Watch], Any]


def main(cases: dict[str, Case], version: str) -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--cases", default=",".join(cases))
    parser.add_argument("--loop", choices=("asyncio", "uvloop"), default="asyncio")
    options = parser.parse_args()
    print(json.dumps({"version": version}), flush=True)
    for case in options.cases.split(","):
        if case not in cases:
            continue
        for _ in range(options.runs):
            _run_case(cases[case], Watch(case), options.loop)


def _run_case(case: Case, watch: Watch, loop: str) -> None:
    if not inspect.iscoroutinefunction(case):
        case(watch)
        return
    factory = None
    if loop == "uvloop":
        import uvloop

        factory = uvloop.new_event_loop
    with asyncio.Runner(loop_factory=factory) as runner:
        runner.run(case(watch))
