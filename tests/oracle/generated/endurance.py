"""Generated requests to Podium alone, for hours if desired: ``make test-full ARGS=endurance``.

Several clients send them at the same time, and no response may be an internal error of the server. Meanwhile another
client reads the same object repeatedly. Its 99th percentile latency and the memory of the process are printed after
each tenth of the requests. The memory grows until the caches are full and the history is ten minutes long. Afterwards
only the index of the log grows, until its next snapshot.
"""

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

from orchestrator.cli.bench.options import parse_count
from tests.oracle.cases import Case
from tests.oracle.generated.compare import prepare
from tests.oracle.generated.episodes import generate_requests
from tests.oracle.record import ApiServerClient

CLIENTS = 4
"""Their objects have the same names, so that they also get in each other's way."""
PAUSE_SECONDS = 0.05
PAGE_KIB = 4


@dataclass(slots=True)
class ResponseCounts:
    codes: Counter[int] = field(default_factory=Counter)
    failures: list[str] = field(default_factory=list)
    """The requests that the server answered with an error of its own."""


def send_concurrently(server: ApiServerClient, streams: list[Iterator[Case]], count: int) -> ResponseCounts:
    """The next ``count`` requests of every stream, each sent by a client of its own."""
    with ThreadPoolExecutor(len(streams)) as pool:
        parts = list(pool.map(lambda stream: send_and_count(server, islice(stream, count)), streams))
    total = ResponseCounts()
    for part in parts:
        total.codes.update(part.codes)
        total.failures.extend(part.failures)
    return total


def send_and_count(server: ApiServerClient, cases: Iterable[Case]) -> ResponseCounts:
    counts = ResponseCounts()
    for case in cases:
        response = server.send(case)
        counts.codes[response["code"]] += 1
        if response["code"] >= 500:
            counts.failures.append(f"{case.name}: {case.method} {case.path} {case.payload()!r}: {response}")
    return counts


class LatencyProbe:
    """Reads a namespace again and again, and notes how long each response took."""

    def __init__(self, server: ApiServerClient) -> None:
        self._server, self._seconds, self._stop = server, list[float](), threading.Event()
        self._thread = threading.Thread(target=self._measure_reads, daemon=True)

    def __enter__(self) -> LatencyProbe:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _measure_reads(self) -> None:
        while not self._stop.wait(PAUSE_SECONDS):
            began = time.perf_counter()
            self._server.send(Case("read", "GET", "/api/v1/namespaces/oracle"))
            self._seconds.append(time.perf_counter() - began)

    def p99(self) -> float:
        """The 99th percentile latency since the last call, in seconds."""
        latencies, self._seconds = sorted(self._seconds), []
        return latencies[int(len(latencies) * 0.99)] if latencies else 0.0


def resident_mib() -> int:
    """Resident memory of this process, which includes the server, in MiB."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * PAGE_KIB // 1024


def main() -> int:
    from tests.oracle.podium import serve_podium

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=parse_count, default=100_000)
    options = parser.parse_args()
    failures: list[str] = []
    with tempfile.TemporaryDirectory() as name, serve_podium(Path(name), on_disk=True) as server:
        prepare(server)
        share = max(1, options.requests // 10 // CLIENTS)
        streams = [generate_requests(options.seed * CLIENTS + number, share * 10) for number in range(CLIENTS)]
        with LatencyProbe(server) as probe:
            for part in range(1, 11):
                counts = send_concurrently(server, streams, share)
                failures += counts.failures
                codes = " ".join(f"{code}:{count}" for code, count in sorted(counts.codes.items()))
                print(f"{part}0 %: {resident_mib()} MiB, p99 {probe.p99() * 1000:.0f} ms, {codes}", flush=True)
    print("\n".join(failures[:20]))
    print(f"{len(failures)} errors of the server")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
