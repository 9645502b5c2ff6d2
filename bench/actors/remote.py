"""Measures messages to an actor in another process, over TCP on loopback with authentication by a shared secret.

``python -m bench.actors.remote [--runs N] [--loop uvloop]`` prints rates by the wall clock, and the CPU time of both
processes per message. ``bench.actors`` runs ``CASES`` for the comparison.
"""

import argparse
import asyncio
import resource
import statistics
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

from actors import Actor, Ask, Ref, Secret, System, Tell
from bench.actors.peers.measure import MESSAGE
from orchestrator.cli.bench.options import parse_count

SECRET = Secret(b"known to both processes of the bench")
TELLS = 100_000
ASKS = 5_000
ASKS_AT_ONCE = 20_000
CONCURRENT_ASKS = 64
"""Number of concurrent asks."""


class Parcel(Tell):
    body: dict[str, Any]


class Place(Ask[dict[str, Any]]):
    body: dict[str, Any]


class Count(Ask[int]):
    pass


class CpuSeconds(Ask[float]):
    pass


class EchoCounter(Actor):
    """Counts tells, and answers an ask with its own message."""

    def __init__(self) -> None:
        self.count = 0

    async def receive(self, message: Any) -> Any:
        match message:
            case Parcel():
                self.count += 1
            case Place(body):
                return body
            case Count():
                return self.count
            case CpuSeconds():
                return time.process_time()
        return None


@asynccontextmanager
async def start_remote_actor() -> AsyncIterator[Ref[Any]]:
    """A ``EchoCounter`` in another process with the same type of event loop."""
    loop = "uvloop" if "uvloop" in type(asyncio.get_running_loop()).__module__ else "asyncio"
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "bench.actors.remote", "--serve", "--loop", loop),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None
    assert process.stdin is not None
    try:
        address = (await process.stdout.readline()).decode().strip()
        async with System("bench") as system:
            await system.connect(address, SECRET)
            yield system.ref("clerk", "clerk")
    finally:
        process.stdin.close()
        await process.wait()


async def serve() -> None:
    """Run as the other process until standard input ends."""
    async with System("clerk") as system:
        await system.spawn(EchoCounter, name="clerk")
        print(await system.listen("tcp://127.0.0.1:0", SECRET), flush=True)
        await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


async def tell_many(ref: Ref[Any]) -> int:
    message = Parcel(MESSAGE)
    before = await ref.ask(Count())
    for _ in range(TELLS):
        await ref.tell(message)
    assert await ref.ask(Count(), timeout=60.0) - before == TELLS
    return TELLS


async def ask_sequentially(ref: Ref[Any]) -> int:
    message = Place(MESSAGE)
    for _ in range(ASKS):
        await ref.ask(message)
    return ASKS


async def ask_concurrently(ref: Ref[Any]) -> int:
    message = Place(MESSAGE)

    async def ask_repeatedly(share: int) -> None:
        for _ in range(share):
            await ref.ask(message)

    await asyncio.gather(*(ask_repeatedly(ASKS_AT_ONCE // CONCURRENT_ASKS) for _ in range(CONCURRENT_ASKS)))
    return ASKS_AT_ONCE // CONCURRENT_ASKS * CONCURRENT_ASKS


WORK: dict[str, tuple[Callable[[Ref[Any]], Awaitable[int]], int]] = {
    "remote_tell": (tell_many, TELLS),
    "remote_ask": (ask_sequentially, ASKS),
    "remote_ask_64": (ask_concurrently, ASKS_AT_ONCE // CONCURRENT_ASKS * CONCURRENT_ASKS),
}


def _build_case(name: str) -> Callable[[Any], Awaitable[None]]:
    work, count = WORK[name]

    async def case(watch: Any) -> None:
        async with start_remote_actor() as ref:
            await work(ref)  # warm up
            with watch(count):
                await work(ref)

    return case


CASES = {name: _build_case(name) for name in WORK}
"""The cases of ``bench.actors``; each function gets a ``Watch``."""


async def measure(runs: int) -> None:
    print(f"{'case':<15}{'median/s':>10}{'low':>10}{'high':>10}{'CPU us here':>13}{'there':>8}")
    async with start_remote_actor() as ref:
        for name, (work, _) in WORK.items():
            await work(ref)
            rates, local_micros, remote_micros = [], [], []
            for _ in range(runs):
                cpu, remote_cpu = time.process_time(), await ref.ask(CpuSeconds())
                begun = time.perf_counter()
                count = await work(ref)
                rates.append(count / (time.perf_counter() - begun))
                local_micros.append((time.process_time() - cpu) / count * 1e6)
                remote_micros.append((await ref.ask(CpuSeconds()) - remote_cpu) / count * 1e6)
            low, median, high = min(rates), statistics.median(rates), max(rates)
            cpus = f"{statistics.median(local_micros):>13.1f}{statistics.median(remote_micros):>8.1f}"
            print(f"{name:<15}{median:>10,.0f}{low:>10,.0f}{high:>10,.0f}{cpus}")
    print(f"largest resident size here: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024} MiB")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.actors.remote", description=__doc__)
    parser.add_argument("--runs", type=parse_count, default=5)
    parser.add_argument("--loop", choices=("asyncio", "uvloop"), default="asyncio")
    parser.add_argument("--serve", action="store_true", help="be the other process")
    options = parser.parse_args()
    factory = None
    if options.loop == "uvloop":
        import uvloop

        factory = uvloop.new_event_loop
    with asyncio.Runner(loop_factory=factory) as runner:
        runner.run(serve() if options.serve else measure(options.runs))
    return 0


if __name__ == "__main__":
    from bench.actors.remote import main as run  # not __main__: it is part of the message types

    sys.exit(run())
