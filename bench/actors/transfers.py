"""Durable transfers between accounts over HTTP, beside Restate and DBOS: ``python -m bench.actors.transfers``.

A transfer counts when its credit can be read. The peers get their environments under ``.cache/``, and Restate's server
comes from npm. The servers listen on the loopback ports 5122, 8080, 9070 and 9080. Restate asks GitHub for its
latest version, unless you run this program in a network namespace.
"""

import argparse
import asyncio
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import aiohttp

from bench.actors.environment import CACHE, _ensure_environment, _run_setup_command
from bench.actors.libraries import PEERS, Library
from tests.actors.durable.postgres import run_postgres

SERVERS = ("podium-sqlite", "podium-postgresql", "restate", "dbos")
URL = "http://127.0.0.1:8080"
START_SECONDS = 120.0


@contextmanager
def run_program(folder: str, *command: str | Path) -> Iterator[None]:
    environment = {**os.environ, "HOME": folder, "PYTHONPATH": f"{PEERS}{os.pathsep}{PEERS.parents[2]}"}
    environment |= {"DO_NOT_TRACK": "1", "RESTATE_DISABLE_TELEMETRY": "true"}
    with subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.DEVNULL, process_group=0) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def install_restate_server() -> Path:
    home = CACHE / "restate-server"
    if not home.exists():
        _run_setup_command(["npm", "install", "--ignore-scripts", "--prefix", str(home), "@restatedev/restate-server"])
    return next(home.glob("node_modules/@restatedev/restate-server-*/bin/restate-server"))


def start_server(name: str, stack: ExitStack) -> str:
    """Returns the server's name with its version."""
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    if name == "restate":
        python, server = _ensure_environment(Library(name, "", "restate-sdk granian")), install_restate_server()
        stack.enter_context(run_program(folder, server, "--bind-ip", "127.0.0.1", "--log-filter", "error"))
        options = "--interface asgi --http 2 --host 127.0.0.1 --port 9080 --no-log restate_bank:app"
        stack.enter_context(run_program(folder, python, "-m", "granian", *options.split()))
        return subprocess.check_output([server, "--version"], text=True).strip()
    store = "bank.db" if name == "podium-sqlite" else stack.enter_context(run_postgres(Path(folder)))
    if name != "dbos":
        stack.enter_context(run_program(folder, sys.executable, PEERS / "podium_bank.py", store))
        return name
    python = _ensure_environment(Library(name, "", "dbos aiohttp sqlalchemy[asyncio]"))
    stack.enter_context(run_program(folder, python, PEERS / "dbos_bank.py", store))
    program = "import importlib.metadata as m; print('dbos', m.version('dbos'))"
    return subprocess.check_output([python, "-c", program], text=True).strip()


def read_busy_seconds() -> float:
    """The CPU time of the whole machine, without that of the clients."""
    user, nice, system, _, _, interrupts, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + interrupts + soft) / os.sysconf("SC_CLK_TCK") - time.process_time()


class Bank:
    def __init__(self, session: aiohttp.ClientSession) -> None:
        self._session = session

    async def call(self, account: str, operation: str, argument: object = None) -> int:
        headers = ["Content-Type"] if argument is None else []
        url = f"{URL}/Account/{account}/{operation}"
        async with self._session.post(url, json=argument, skip_auto_headers=headers) as response:
            return int(await response.text())

    async def wait_until_ready(self, is_restate: bool) -> None:
        async with asyncio.timeout(START_SECONDS):
            while True:
                with suppress(aiohttp.ClientError):
                    if is_restate:
                        deployment = {"uri": "http://127.0.0.1:9080"}
                        (await self._session.post("http://127.0.0.1:9070/deployments", json=deployment)).release()
                    await self.call("ready", "get")
                    return
                await asyncio.sleep(0.5)

    async def transfer(self, prefix: str, clients: int, each: int, receivers: int) -> tuple[float, float]:
        """Returns the transfers per second, and the milliseconds of CPU time for each."""

        async def run_client(client: int) -> None:
            for number in range(each):
                await self.call(f"{prefix}-from-{client}", "transfer", f"{prefix}-to-{(client + number) % receivers}")

        async def read_total(side: str, count: int) -> int:
            return sum(await asyncio.gather(*(self.call(f"{prefix}-{side}-{key}", "get") for key in range(count))))

        started_at, busy_seconds, total = time.monotonic(), read_busy_seconds(), clients * each
        await asyncio.gather(*map(run_client, range(clients)))
        while await read_total("to", receivers) < total:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        result = total / (time.monotonic() - started_at), 1000 * (read_busy_seconds() - busy_seconds) / total
        assert (await read_total("from", clients), await read_total("to", receivers)) == (-total, total)
        return result


async def measure(name: str, clients: int, each: int) -> tuple[float, float]:
    async with aiohttp.ClientSession(raise_for_status=True) as session:
        bank = Bank(session)
        await bank.wait_until_ready(name == "restate")
        await bank.transfer("warm", clients, max(1, each // 10), clients)
        return await bank.transfer("timed", clients, each, clients)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.actors.transfers", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=SERVERS, default=SERVERS)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--clients", type=int, default=32, help="each has an account, and pays as many others in turn")
    parser.add_argument("--transfers", type=int, default=60, help="of each client")
    options = parser.parse_args()
    results: dict[str, list[tuple[float, float]]] = defaultdict(list)
    for _ in range(options.rounds):
        for name in options.only:
            with ExitStack() as stack:
                title = start_server(name, stack)
                results[title].append(asyncio.run(measure(name, options.clients, options.transfers)))
    print(f"Median (lowest to highest) of {options.rounds} alternating rounds with {options.clients} clients:\n")
    print("| server | transfers/s | CPU ms for each |\n|---|---|---|")
    for title, rounds in results.items():
        rates, costs = zip(*rounds, strict=True)
        spread = f"{statistics.median(rates):,.0f} ({min(rates):,.0f} to {max(rates):,.0f})"
        print(f"| {title} | {spread} | {statistics.median(costs):.2f} |")


if __name__ == "__main__":
    main()
