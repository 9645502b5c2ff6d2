"""Generated requests to Podium alone, for hours if asked: ``make test-full ARGS=endurance``.

Several clients send them at the same time, and no answer may be an internal error of the server. Meanwhile another
client reads the same object repeatedly. Its 99th percentile latency and the memory of the process are printed after
each tenth of the requests. The memory grows until the caches are full and the history is ten minutes long. Afterwards
only the index of the log grows, until its next snapshot.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path

from tests.oracle.cases import Case
from tests.oracle.generated.compare import prepare
from tests.oracle.generated.episodes import requests
from tests.oracle.record import Server

CLIENTS = 4
"""Their objects have the same names, so that they also get in each other's way."""
PAUSE_SECONDS = 0.05
PAGE_KIB = 4


@dataclass(slots=True)
class Outcome:
    codes: Counter[int] = field(default_factory=Counter)
    failures: list[str] = field(default_factory=list)
    """The requests that the server answered with an error of its own."""


def together(server: Server, streams: list[Iterator[Case]], each: int) -> Outcome:
    """The next ``each`` requests of every stream, each sent by a client of its own."""
    with ThreadPoolExecutor(len(streams)) as pool:
        parts = list(pool.map(lambda stream: outcome(server, islice(stream, each)), streams))
    found = Outcome()
    for part in parts:
        found.codes.update(part.codes)
        found.failures.extend(part.failures)
    return found


def outcome(server: Server, cases: Iterable[Case]) -> Outcome:
    found = Outcome()
    for case in cases:
        answer = server.send(case)
        found.codes[answer["code"]] += 1
        if answer["code"] >= 500:
            found.failures.append(f"{case.name}: {case.method} {case.path} {case.payload()!r}: {answer}")
    return found


class Bystander:
    """Reads a namespace again and again, and notes how long each answer took."""

    def __init__(self, server: Server) -> None:
        self._server, self._seconds, self._stop = server, list[float](), threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Bystander:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._stop.wait(PAUSE_SECONDS):
            began = time.perf_counter()
            self._server.send(Case("read", "GET", "/api/v1/namespaces/oracle"))
            self._seconds.append(time.perf_counter() - began)

    def p99(self) -> float:
        """The 99th percentile latency since the last call, in seconds."""
        taken, self._seconds = sorted(self._seconds), []
        return taken[int(len(taken) * 0.99)] if taken else 0.0


def resident() -> int:
    """Resident memory of this process, which includes the server, in MiB."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * PAGE_KIB // 1024


def main() -> int:
    from tests.oracle.podium import serving

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=int, default=100_000)
    options = parser.parse_args()
    failures: list[str] = []
    with tempfile.TemporaryDirectory() as name, serving(Path(name), on_disk=True) as server:
        prepare(server)
        share = options.requests // 10 // CLIENTS
        streams = [requests(options.seed * CLIENTS + number, share * 10) for number in range(CLIENTS)]
        with Bystander(server) as other:
            for part in range(1, 11):
                found = together(server, streams, share)
                failures += found.failures
                codes = " ".join(f"{code}:{count}" for code, count in sorted(found.codes.items()))
                print(f"{part}0 %: {resident()} MiB, p99 {other.p99() * 1000:.0f} ms, {codes}", flush=True)
    print("\n".join(failures[:20]))
    print(f"{len(failures)} errors of the server")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
