"""How long the largest requests hold the event loop: ``python -m bench.stalls [WORD...]``.

One daemon with a memory cap of 1 GiB serves each case at a tenth of its largest size and at that size. Words select the
cases whose titles contain one of them; without words, the results are written to ``results/stalls.json``.
"""

import argparse
import http.client
import json
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from bench.stalls import workloads  # noqa: F401  (The import registers further cases.)
from bench.stalls.cases import CASES, HttpCall, create_namespace
from bench.store.machine import machine_info

RESULTS = Path(__file__).parents[1] / "results/stalls.json"
MAX_STALL_MS = 100
SETTLE_SECONDS = 0.5
IDLE_MS_PER_TICK = 0.3
"""The work of controllers and watchers counts as part of a request, until the daemon uses less than this much CPU time
for each run of its timer. Unlike a share of wall time, this test also works on a busy machine."""
NEW_KIND_SECONDS = 20


class MeasuredDaemon:
    """A daemon of ``bench.stalls.daemon``, with an administrator's connection to it."""

    def __init__(self, directory: Path) -> None:
        command = [sys.executable, "-m", "bench.stalls.daemon", str(directory)]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self._read_line("Ctrl-C")
        self._preparations: set[int] = set()
        context = ssl.create_default_context(cafile=directory / "pki/ca.crt")
        context.load_cert_chain(directory / "pki/admin.crt", directory / "pki/admin.key")
        url = urlsplit(json.loads((directory / "daemon.json").read_text())["url"])
        self._connection = http.client.HTTPSConnection(url.netloc, context=context, timeout=300)

    def send(self, call: HttpCall) -> None:
        """Send a request and check its status. A 404 is retried, because a new kind is served after a moment."""
        body = (
            call.body if call.body is None or isinstance(call.body, bytes) else json.dumps(call.body, separators=",:")
        )
        headers = {"Accept" if body is None else "Content-Type": call.media_type, "Accept-Encoding": "gzip"}
        deadline = time.monotonic() + NEW_KIND_SECONDS
        while True:
            self._connection.request(call.method, call.path, body, headers)
            response = self._connection.getresponse()
            content = response.read()
            if response.status != 404 or time.monotonic() > deadline:
                break
            time.sleep(SETTLE_SECONDS)
        if response.status != call.code and (call.code or response.status >= 300):
            raise SystemExit(f"{call.method} {call.path[:80]}: {response.status} {content[:300]!r}")

    def prepare(self, call: HttpCall) -> None:
        """Send a request unless an earlier case has sent it."""
        if (key := hash(repr(call))) not in self._preparations:
            self._preparations.add(key)
            self.send(call)

    def take_report(self) -> dict[str, int]:
        """Wait until the daemon is idle, and return the measurements since the previous report."""
        reports = [self._request_report()]
        while reports[-1]["cpu_ms"] > IDLE_MS_PER_TICK * reports[-1]["ticks"]:
            reports.append(self._request_report())
        maxima = {name: max(report[name] for report in reports) for name in reports[0] if name != "ticks"}
        return maxima | {"cpu_ms": sum(report["cpu_ms"] for report in reports)}

    def _request_report(self) -> dict[str, int]:
        time.sleep(SETTLE_SECONDS)
        self._process.send_signal(signal.SIGUSR1)
        report: dict[str, int] = json.loads(self._read_line("{"))
        return report

    def close(self) -> None:
        self._connection.close()
        self._process.kill()
        self._process.communicate()

    def _read_line(self, prefix: str) -> str:
        assert self._process.stdout is not None
        return next(line for line in self._process.stdout if line.startswith(prefix))


def measure_case(daemon: MeasuredDaemon, title: str) -> dict[str, Any]:
    build_calls, largest = CASES[title]
    reports = []
    full_gc_ms = 0
    for size in (largest // 10, largest):
        name = f"case-{list(CASES).index(title)}-{size}"
        *preparations, measured = create_namespace(name), *build_calls(name, size)
        for call in preparations:
            daemon.prepare(call)
        full_gc_ms = max(full_gc_ms, daemon.take_report()["full_gc_ms"])
        daemon.send(measured)
        reports.append(daemon.take_report())
    full_gc_ms = max(full_gc_ms, *(report["full_gc_ms"] for report in reports))
    return {"size": largest, **reports[1], "full_gc_ms": full_gc_ms, "cpu_ms_at_a_tenth": reports[0]["cpu_ms"]}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.stalls", description=__doc__)
    parser.add_argument("words", nargs="*", metavar="WORD")
    words = parser.parse_args().words
    if unknown := [word for word in words if not any(word in title for title in CASES)]:
        parser.error(f"no title contains {', '.join(map(repr, unknown))}; the cases are:\n" + "\n".join(CASES))
    results = {}
    with tempfile.TemporaryDirectory() as directory, closing(MeasuredDaemon(Path(directory))) as daemon:
        for title in CASES:
            if not words or any(word in title for word in words):
                results[title] = measure_case(daemon, title)
                print(f"{title:<42}", *(f"{name}={value}" for name, value in results[title].items()), flush=True)
    if not words:
        RESULTS.write_text(json.dumps({"machine": machine_info(), "cases": results}, indent=1) + "\n")
    longest = max(result["stall_ms"] for result in results.values())
    print(f"The longest stall took {longest} ms of the loop's CPU time.")
    return int(longest > MAX_STALL_MS)


if __name__ == "__main__":
    sys.exit(main())
