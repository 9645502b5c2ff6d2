"""Stores the entries in rounds, checks the workload in each round, and collects the exceptions in the daemon's log."""

import argparse
import base64
import re
import time
from collections import Counter, deque
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path

import yaml

from tests.e2e.daemon import Daemon
from tests.e2e.walk.contents import iter_content_entries
from tests.e2e.walk.entries import Entry, Refused, Writer
from tests.e2e.walk.recorded import iter_recorded_entries
from tests.e2e.walk.workload import Workload
from tests.oracle.cases import NAMESPACE
from tests.oracle.record import ApiServerClient

SETTINGS = {"loadBalancerAddresses": "127.77.0.0/24", "kubelet": {"cpu": "1000", "maxPods": 250}}
ROUND_OBJECTS, ROUND_PODS = 500, 150
CONNECTIONS = 24
FRAME = re.compile(r'File \\?"[^"]*", line \d+')


class Walker:
    def __init__(self, daemon: Daemon) -> None:
        self.daemon = daemon
        server = _connect(daemon)
        self.writer, self.workload = Writer(server), Workload(server)
        self.pool = ThreadPoolExecutor(CONNECTIONS)
        self.numbers = count(1)
        self.counts = Counter()
        self.refusals: list[str] = []
        self.exceptions: dict[str, str] = {}

    def walk(self, entries: deque[Entry]) -> None:
        self.workload.set_up()
        self.workload.check(0)
        while entries:
            started_at, title = time.monotonic(), entries[0].title.split()[0]
            try:
                entries.extend(self._play_round(entries))
            finally:
                self._collect_exceptions()
            print(f"{title}: {time.monotonic() - started_at:.0f} s, {len(entries)} entries remain, {dict(self.counts)}")
        self.workload.check(next(self.numbers))
        self.workload.check_undisturbed()
        self._collect_exceptions()

    def _play_round(self, entries):
        """Returns the entries to try again.

        The objects of the workload's check queue behind the entries in each component, so the check waits for them.
        """
        batch = [(entry, next(self.numbers)) for entry in _take_round(entries)]
        paths = list(self.pool.map(lambda pair: self._store_entry(*pair), batch))
        stored = [(entry, number, path) for (entry, number), path in zip(batch, paths, strict=True) if path]
        if any(entry.updates for entry, _, _ in stored):
            self.workload.check(next(self.numbers))
            self.counts["updates"] += sum(self.pool.map(lambda triple: self._update_entry(*triple), stored))
        self.workload.check(next(self.numbers))
        list(self.pool.map(self.workload.visit, self.writer.stored.values()))
        self.counts["objects"] += len(self.writer.stored)
        self.counts["running pods"] += sum(pod["status"].get("phase") == "Running" for pod in self._list_pods())
        list(self.pool.map(self.writer.remove, self.writer.stored))
        self.writer.stored = {}
        return [entry for (entry, _), path in zip(batch, paths, strict=True) if not path and entry.attempts_left]

    def _store_entry(self, entry, number):
        """Returns the path of the entry's object; "" if the API refuses the object."""
        try:
            path = self.writer.store(entry.manifest, number)
        except Refused as refusal:
            entry.attempts_left = entry.attempts_left - 1 if refusal.args[0] in (403, 409) else 0
            if entry.is_required and not entry.attempts_left:
                self.refusals.append(f"{entry.title}: {refusal}")
            return ""
        for companion in entry.companions:
            try:
                self.writer.store(companion, number)
            except Refused as refusal:
                self.refusals.append(f"the {companion['kind']} for {entry.title}: {refusal}")
        return path

    def _update_entry(self, entry, number, path):
        """Returns the number of accepted updates."""
        accepted = 0
        for write in entry.updates:
            try:
                self.writer.update(path, write, entry.manifest, number)
                accepted += 1
            except Refused as refusal:
                self.refusals.append(f"{entry.title.split()[0]} {write.describe()}: {refusal}")
        return accepted

    def _list_pods(self):
        path = f"/api/v1/namespaces/{NAMESPACE}/pods"
        pods = self.writer.require("GET", path)["items"]
        return [pod for pod in pods if f"{path}/{pod['metadata']['name']}" in self.writer.stored]

    def _collect_exceptions(self):
        for path in self.daemon.data_dir.glob("daemon.log*"):
            for line in path.read_text(errors="replace").splitlines():
                if (frames := FRAME.findall(line)) and self.exceptions.setdefault(frames[-1], line) is line:
                    print(line.replace("\\n", "\n"))


def _take_round(entries):
    objects = pods = 0
    while entries and objects < ROUND_OBJECTS and pods < ROUND_PODS:
        entry = entries.popleft()
        objects += 1 + len(entry.companions)
        pods += sum(manifest["kind"] == "Pod" for manifest in (entry.manifest, *entry.companions))
        yield entry


def _connect(daemon):
    server = ApiServerClient(f"https://127.0.0.1:{daemon.port}", token="")
    user = yaml.safe_load(daemon.kubeconfig.read_text())["users"][0]["user"]
    credentials = daemon.data_dir.parent / "admin.pem"
    credentials.write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
    server.context.load_cert_chain(credentials)
    return server


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stride", type=int, default=1, help="store one of every N entries")
    parser.add_argument("--only", default="", help="a regular expression for the start of the entries' titles")
    options = parser.parse_args()
    entries = [*iter_content_entries(), *iter_recorded_entries()]
    entries = [entry for entry in entries if re.match(options.only, entry.title)][:: options.stride]
    settings = Path("/tmp/settings.yaml")
    settings.write_text(yaml.safe_dump(SETTINGS))
    daemon = Daemon(Path("/tmp/data"), "process", Path("kubectl"))
    daemon.up("--config", str(settings))
    walker = Walker(daemon)
    try:
        walker.walk(deque(entries))
    except Exception:
        print(daemon.log())
        raise
    print(*(f"refused: {refusal}" for refusal in walker.refusals), sep="\n")
    counts = {**walker.counts, "refusals": len(walker.refusals), "exceptions": len(walker.exceptions)}
    print(", ".join(f"{number} {name}" for name, number in counts.items()))
    return bool(walker.exceptions)
