"""Kills the processes of the example service: ``python -m tests.actors.reservation_kills --kills 50``.

Two uvicorn processes share an etcd while clients reserve and pay. One process at a time is killed with SIGKILL and
replaced. At the end every reminder must fire without a request, and every acknowledged change must be there.
"""

import argparse
import asyncio
import itertools
import os
import random
import socket
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx

from actors.durable.etcd import EtcdStore
from actors.durable.wakeups import PREFIX
from orchestrator.cli.bench.options import parse_count
from tests.store import etcd

ROOT = Path(__file__).parents[2]
CLIENTS = 8
SHOWS = 40
LEASE_SECONDS = 3
WAIT_SECONDS = 180.0
"""The limit for each step, which is far longer than the step takes on a busy machine."""


class Server:
    """One process of the service, on a port of its own."""

    def __init__(self, etcd_url: str, log_path: Path) -> None:
        settings = {"ETCD": etcd_url, "SECRET": "the secret of the test", "LEASE_SECONDS": str(LEASE_SECONDS)}
        with socket.create_server(("127.0.0.1", 0)) as listener, log_path.open("ab") as log:
            self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
            options = ["--fd", str(listener.fileno()), "--no-access-log"]
            self.process = subprocess.Popen(
                [sys.executable, "-m", "uvicorn", "examples.actors.reservations:app", *options],
                cwd=ROOT,
                env=os.environ | settings,
                pass_fds=[listener.fileno()],
                stdout=log,
                stderr=log,
            )
        self.acknowledged_count = 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Workload:
    """Clients of ``servers``, and the statuses that each acknowledged reservation may have in the end."""

    def __init__(self, http: httpx.AsyncClient, servers: list[Server], rng: random.Random) -> None:
        self.http, self.servers, self.rng = http, servers, rng
        self.allowed_statuses: dict[tuple[int, str], set[str]] = {}
        self._ids = itertools.count()

    async def run_client(self) -> None:
        while True:
            with suppress(httpx.HTTPError):
                await self._reserve_and_pay(self.rng.randrange(SHOWS), str(next(self._ids)))
            await asyncio.sleep(0.05)

    async def _reserve_and_pay(self, show: int, id: str) -> None:
        path, server = f"/shows/{show}/reservations/{id}", self.rng.choice(self.servers)
        order = {"seats": 1, "hold_seconds": self.rng.uniform(0.5, 4.0)}
        (await self.http.put(server.url + path, json=order)).raise_for_status()
        server.acknowledged_count += 1
        self.allowed_statuses[show, id] = {"expired"}
        if self.rng.random() < 0.3:
            self.allowed_statuses[show, id] = {"expired", "paid"}
            (await self.http.post(f"{self.rng.choice(self.servers).url}{path}/payment")).raise_for_status()
            self.allowed_statuses[show, id] = {"paid"}

    async def wait_for_progress(self) -> None:
        """Wait until each server has acknowledged further reservations."""
        targets = [server.acknowledged_count + 3 for server in self.servers]
        async with asyncio.timeout(WAIT_SECONDS):
            for server, target in zip(self.servers, targets, strict=True):
                while server.acknowledged_count < target:
                    assert server.process.poll() is None, "a server has ended by itself"
                    await asyncio.sleep(0.05)

    async def check_reservations(self) -> None:
        stored: dict[tuple[int, str], str] = {}
        for show in range(SHOWS):
            stored |= {(show, id): item["status"] for id, item in (await self._read_show(show)).items()}
        wrong = {
            key: stored.get(key) for key, allowed in self.allowed_statuses.items() if stored.get(key) not in allowed
        }
        assert not wrong, f"acknowledged reservations have the wrong status: {wrong}"
        assert "held" not in stored.values(), "a reservation was stored without its reminder"

    async def _read_show(self, show: int) -> Any:
        async with asyncio.timeout(WAIT_SECONDS):
            while True:  # The show may still belong to the process that was killed last.
                response = await self.http.get(f"{self.servers[0].url}/shows/{show}/reservations")
                if response.status_code != httpx.codes.SERVICE_UNAVAILABLE:
                    return response.raise_for_status().json()


async def wait_for_reminders(etcd_url: str) -> None:
    """Wait until the store has no pending reminders, without sending a request that would start a key."""
    session = EtcdStore(etcd_url, "reservations", lease_seconds=WAIT_SECONDS).session("observer")
    await session.open()
    try:
        async with asyncio.timeout(WAIT_SECONDS):
            while await session.scan(PREFIX):  # noqa: ASYNC110 - other processes change the store
                await asyncio.sleep(0.2)
    finally:
        await session.close()


async def kill_servers(etcd_url: str, log_path: Path, kills: int, seed: int) -> int:
    """Run the service and kill a process ``kills`` times. Returns the number of acknowledged reservations."""
    rng, servers = random.Random(seed), [Server(etcd_url, log_path) for _ in range(2)]
    async with httpx.AsyncClient(timeout=WAIT_SECONDS, trust_env=False) as http:
        workload = Workload(http, servers, rng)
        clients = [asyncio.create_task(workload.run_client()) for _ in range(CLIENTS)]
        try:
            for remaining in reversed(range(kills)):
                await workload.wait_for_progress()
                await asyncio.sleep(rng.random())
                servers.pop(rng.randrange(2)).kill()
                if remaining:
                    servers.append(Server(etcd_url, log_path))
            for client in clients:
                client.cancel()
            await asyncio.wait(clients)
            await asyncio.sleep(2 * LEASE_SECONDS)  # Requests that wait for a killed process's shows are handled.
            await wait_for_reminders(etcd_url)
            await workload.check_reservations()
        finally:
            for server in servers:
                server.kill()
    return len(workload.allowed_statuses)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument("--kills", type=parse_count, default=50)
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, etcd.run_etcd(Path(folder, "etcd")) as etcd_url:
        log_path = Path(folder, "servers.log")
        try:
            count = asyncio.run(kill_servers(etcd_url, log_path, options.kills, options.seed))
        except Exception:
            print(log_path.read_text()[-4000:])
            raise
    print(f"{options.kills} kills: all {count} acknowledged reservations were kept, and were paid or have expired")


if __name__ == "__main__":
    main()
