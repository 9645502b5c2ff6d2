"""Plays six events, and checks three systems after each of them.

Within two leases, asks work on each system, the systems agree on the holder of each key, the reminders and jobs that
came due during the event have run, and every acknowledged write is at the position that its reply named. Two holders of
one key would give one position to two writes. At the end, the money that the keys have posted to each other is
conserved, and their states have no trace of the messages.

The limit grows with the load of the machine. The counts tell how many checks have needed that.
"""

import asyncio
import itertools
import json
import os
import random
import signal
import sys
import tempfile
import time
from collections import Counter, defaultdict
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

from tests.actors.bad_days.service import DUE_SECONDS, LEASE_SECONDS

EVENTS = 6
OUTAGE_SECONDS = 1.5 * LEASE_SECONDS
SETUP_SECONDS = 120.0
"""The limit for steps whose duration is no promise of the library, such as the start of a server."""
CRASHES = ("of the actor library crashed", "never retrieved", "Exception in callback")
DRIVER_NOISE = (
    "never retrieved\nfuture: <Future finished exception=ConnectionError('unexpected connection_lost() call')"
)
"""asyncpg leaves this future behind if a connection times out while it negotiates TLS."""
LOG_LINES = 40


async def wait_until(condition):
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(0.1)


def kill(process):
    with suppress(ProcessLookupError):
        process.kill()


class Day:
    def __init__(self, seed, folder, stack):
        self.seed, self.random = seed, random.Random(seed)
        self.folder, self.stack = folder, stack
        self.counts = Counter()
        self.story = []
        self.systems = {}
        self.event = ""
        self.planned, self.done = set(), set()
        self._acknowledged = defaultdict(list)
        self._replies = defaultdict(asyncio.Future)
        self._numbers = itertools.count()

    def note(self, event):
        self.counts[event] += 1
        self.story.append(f"{time.strftime('%X')} {event}")

    async def start_process(self, *command, log="servers.log", **options):
        with (self.folder / log).open("ab") as file:
            options = {"stdout": file, "stderr": file, **options}
            process = await asyncio.create_subprocess_exec(*map(str, command), **options)
        self.stack.push_async_callback(process.wait)
        self.stack.callback(kill, process)
        return process

    async def start_systems(self, urls):
        pipes = {"stdin": asyncio.subprocess.PIPE, "stdout": asyncio.subprocess.PIPE, "limit": 1 << 22}
        for name in "abc":
            command = sys.executable, "-m", "tests.actors.bad_days.service", name, *urls
            process = self.systems[name] = await self.start_process(*command, log="systems.log", **pipes)
            self.stack.callback(asyncio.create_task(self._read_reports(process)).cancel)
        async with asyncio.timeout(SETUP_SECONDS):
            await self.call_all("find_holders")

    async def _read_reports(self, process):
        async for line in process.stdout:
            match json.loads(line):
                case "acknowledged", path, position, entry:
                    self._acknowledged[path].append((position, entry))
                case ["paid"]:
                    self.counts["posted transfers"] += 1
                case "done", name:
                    self.done.add(name)
                case "reply", number, value if not self._replies[number].done():
                    self._replies[number].set_result(value)

    async def call(self, name, *command):
        number = next(self._numbers)
        self.systems[name].stdin.write(json.dumps([number, *command]).encode() + b"\n")
        return await self._replies[number]

    async def call_all(self, *command, without=""):
        return await asyncio.gather(*(self.call(name, *command) for name in self.systems if name != without))

    @asynccontextmanager
    async def within_two_leases(self, extra_seconds=0.0):
        began, seconds = time.monotonic(), 2 * LEASE_SECONDS + extra_seconds

        def compute_limit():
            return seconds * max(1.0, os.getloadavg()[0] / len(os.sched_getaffinity(0)))

        async def enforce(timeout):
            await wait_until(lambda: time.monotonic() - began > compute_limit())
            timeout.reschedule(0)

        async with asyncio.timeout(None) as timeout:
            enforcer = asyncio.create_task(enforce(timeout))
            try:
                yield
            finally:
                enforcer.cancel()
        is_late = time.monotonic() - began > seconds
        self.counts[f"checks late after {self.event}" if is_late else "checks within two leases"] += 1

    async def wait_for_holders(self, without=""):
        while len({tuple(holders) for holders in await self.call_all("find_holders", without=without)}) > 1:
            self.counts["keys that moved between two answers"] += 1

    async def check_during_event(self, without=""):
        async with self.within_two_leases():
            await self.wait_for_holders(without)

    async def check_while_frozen(self, name):
        """The others take over from the stopped process of ``name``, which goes on after its lease."""
        await asyncio.gather(self.check_during_event(without=name), asyncio.sleep(OUTAGE_SECONDS))
        self.systems[name].send_signal(signal.SIGCONT)

    async def play(self, events):
        """Play each of ``events`` at least once, and then check that new work still runs."""
        chosen = [*events, *self.random.choices(events, k=EVENTS - len(events))]
        self.random.shuffle(chosen)
        for event in [*chosen, None]:
            self.event = event.__name__ if event else "rest"
            async with asyncio.timeout(SETUP_SECONDS):
                self.planned = {name for names in await self.call_all("plan_work") for name in names}
            due = time.monotonic() + DUE_SECONDS
            await asyncio.sleep(self.random.random())
            self.note(self.event)
            if event:
                await event()
            self.story.append(f"{time.strftime('%X')} check")
            async with self.within_two_leases(max(0.0, due - time.monotonic())):
                await self.wait_for_holders()
                self.story[-1] += f", asks work at {time.strftime('%X')}"
                await wait_until(lambda: self.planned <= self.done)
            await self._check_writes(is_last=not event)
        await self._check_money()
        self._check_log()

    async def _check_money(self):
        async with asyncio.timeout(SETUP_SECONDS):
            await self.call_all("stop_paying")
            audits, previous = await self.call("a", "audit"), None
            while audits != previous or not all(is_clean for _, is_clean in audits):
                await asyncio.sleep(LEASE_SECONDS)
                audits, previous = await self.call("a", "audit"), audits
        assert self.counts["posted transfers"], "no transfer was acknowledged"
        assert sum(balance for balance, _ in audits) == 0, f"the balances are {audits}"

    async def _check_writes(self, is_last):
        acknowledged = {
            path: list(writes) for path, writes in self._acknowledged.items() if is_last or "accounts" in path
        }
        async with asyncio.timeout(SETUP_SECONDS):
            stored = await self.call(self.random.choice("abc"), "read", *acknowledged)
        for path, writes in acknowledged.items():
            lost = [(position, entry) for position, entry in writes if stored[path][position : position + 1] != [entry]]
            assert not lost, f"{path} has lost the acknowledged writes {lost}"
            assert len(set(stored[path])) == len(stored[path]), f"{path} has a write twice"
            self.counts["acknowledged writes"] += is_last * len(writes)

    def _check_log(self):
        log = (self.folder / "systems.log").read_text().replace(DRIVER_NOISE, "")
        self.counts["lost leases"] += log.count("the lease of the store is lost")
        for crash in CRASHES:
            assert crash not in log, log[log.index(crash) - 100 :][:4000]

    def describe(self):
        lines = [*self.story, f"work that has not run: {sorted(self.planned - self.done)}"]
        lines.append(f"exit codes: {[process.returncode for process in self.systems.values()]}")
        for log in sorted(self.folder.glob("*.log")):
            lines += [f"-- {log.name}", *(line[:250] for line in log.read_text().splitlines()[-LOG_LINES:])]
        return "\n".join(lines)


def run_day(seed, set_up):
    """``set_up(day)`` starts the servers, and returns their URLs and the events."""

    async def run(folder):
        async with AsyncExitStack() as stack:
            day = Day(seed, folder, stack)
            try:
                async with asyncio.timeout(SETUP_SECONDS):
                    urls, events = await set_up(day)
                await day.start_systems(urls)
                await day.play(events)
            except Exception as error:
                error.add_note(day.describe())
                raise
            return day.counts

    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(run(Path(folder)))
