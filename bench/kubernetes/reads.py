"""The times of reads, in the forms that kubectl and Go clients ask for. Both systems get the same objects."""

import asyncio
import statistics
import subprocess
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp
import yaml

from bench.api.servers import ApiServerUnderLoad
from bench.kubernetes.objects import build_pod, build_route
from bench.kubernetes.watches import JSON, PROTOBUF, open_session
from bench.kubernetes.workloads import CONNECTIONS, ROOT, SETTLE_SECONDS, build_go_client
from orchestrator.bench.failure import BenchmarkError

OBJECTS = 2000
REPEATS = 5
CHANGED_EVERY = 100
PROGRAM_SECONDS = 300
IDLE_SECONDS = 5.0
AT_ONCE = "first, at once"
CASES = (AT_ONCE, "first, after idling", "repeated", "after changes")
PODS, ROUTES = "/api/v1/namespaces/default/pods", "/apis/bench.example.com/v1/namespaces/default/routes"
BUILDERS = {PODS: build_pod, ROUTES: build_route}
TABLE = f"{JSON};as=Table;v=v1;g=meta.k8s.io"
METADATA = f"{PROTOBUF};as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
STREAM = "?watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan"
STREAM_END = b"k8s.io/initial-events-end"

Read = Callable[[aiohttp.ClientSession], Awaitable[dict[str, float]]]
"""Performs a read, and returns milliseconds by the title of their row."""


async def time_request(title: str, path: str, accept: str, session: aiohttp.ClientSession) -> dict[str, float]:
    """The client decompresses the response, but does not parse it."""
    start, tail = time.perf_counter(), b""
    async with session.get(path, headers={"Accept": accept}) as response:
        async for chunk in response.content.iter_any():
            if STREAM_END in (tail := tail[-len(STREAM_END) :] + chunk[-4096:]):
                break
        if path.endswith(STREAM) and STREAM_END not in tail:
            raise BenchmarkError(f"{title}: the watch ended before its bookmark")
        return {title: (time.perf_counter() - start) * 1000}


async def time_kubectl(folder: Path, count: int, _session: aiohttp.ClientSession) -> dict[str, float]:
    kubectl = ["kubectl", f"--kubeconfig={folder / 'admin.json'}", f"--cache-dir={folder / 'kubectl'}"]
    start = time.perf_counter()
    _require_count((await _run_program(*kubectl, "get", "pods", "-A")).count(b" Running "), count)
    return {"`kubectl get pods -A`": (time.perf_counter() - start) * 1000}


async def time_informer(program: Path, folder: Path, count: int, _session: aiohttp.ClientSession) -> dict[str, float]:
    pods, elapsed, cpu = (await _run_program(program, folder / "admin.json")).split()
    _require_count(int(pods), count)
    return {"client-go's pod informer, until synced": float(elapsed), "that informer's own CPU time": float(cpu)}


async def _run_program(*command: str | Path) -> bytes:
    return await asyncio.to_thread(subprocess.check_output, command, timeout=PROGRAM_SECONDS)


def _require_count(found: int, expected: int) -> None:
    if found != expected:
        raise BenchmarkError(f"a client saw {found} of {expected} pods")


def list_reads(folder: Path, count: int) -> dict[str, list[Read]]:
    """The reads of each collection."""
    reads: dict[str, list[Read]] = {}
    for noun, path, accept in (("pods", PODS, f"{PROTOBUF},{JSON}"), ("custom objects", ROUTES, JSON)):
        reads[path] = [
            partial(time_request, f"{noun} in JSON", path, JSON),
            partial(time_request, f"{noun} as a table", path, TABLE),
            partial(time_request, f"{noun} as metadata", path, METADATA),
            partial(time_request, f"{noun} as a streaming list", path + STREAM, accept),
        ]
    reads[PODS] += [
        partial(time_request, "pods in protobuf", PODS, PROTOBUF),
        partial(time_kubectl, folder, count),
        partial(time_informer, build_go_client("informer"), folder, count),
    ]
    return reads


async def create_objects(session: aiohttp.ClientSession, count: int) -> None:
    definition = yaml.safe_load((ROOT / "examples/bench/templates/route-definition.yaml").read_text())
    await _write(session, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    await asyncio.sleep(SETTLE_SECONDS)

    async def create_share(path: str, numbers: Sequence[int]) -> None:
        for obj in map(BUILDERS[path], numbers):
            status = obj.pop("status", None)
            await _write(session, "POST", path, obj)
            if status is not None:
                await _write(session, "PATCH", f"{path}/{obj['metadata']['name']}/status", {"status": status})

    for path in BUILDERS:
        await asyncio.gather(*(create_share(path, range(first, count, CONNECTIONS)) for first in range(CONNECTIONS)))


async def _write(session: aiohttp.ClientSession, method: str, path: str, body: dict[str, Any]) -> None:
    headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else JSON}
    async with session.request(method, path, json=body, headers=headers) as response:
        await response.read()


async def time_first_read(session: aiohttp.ClientSession, read: Read) -> dict[str, float]:
    await (await session.get("/livez")).read()  # Opens the connection.
    return await read(session)


async def measure_read(
    session: aiohttp.ClientSession, read: Read, path: str, count: int
) -> dict[str, dict[str, float]]:
    """All cases but the first. The read after the changes follows them at once."""
    await asyncio.sleep(IDLE_SECONDS)
    first = await time_first_read(session, read)
    repeated = [await read(session) for _ in range(REPEATS)]
    for obj in map(BUILDERS[path], range(0, count, CHANGED_EVERY)):
        patch = {"metadata": {"labels": {"changed": str(time.time_ns())}}}
        await _write(session, "PATCH", f"{path}/{obj['metadata']['name']}", patch)
    cases = dict(zip(CASES[1:], ([first], repeated, [await read(session)]), strict=True))
    return {
        title: {case: statistics.median(sample[title] for sample in samples) for case, samples in cases.items()}
        for title in first
    }


async def measure_reads(
    start: Callable[[Path], AbstractContextManager[ApiServerUnderLoad]], folder: Path, scale: float, *, restarts: bool
) -> dict[str, dict[str, float]]:
    """Milliseconds by row and case. ``restarts`` empties the caches that the writes or earlier rows have filled."""
    count, rows = max(1, round(OBJECTS * scale)), {}
    reads_by_path = list_reads(folder, count)
    async with AsyncExitStack() as stack:

        async def start_again() -> aiohttp.ClientSession:
            await stack.aclose()
            return await stack.enter_async_context(open_session(stack.enter_context(start(folder))))

        session = await start_again()
        await create_objects(session, count)
        for path, reads in reads_by_path.items():
            for read in reads:
                session = await start_again() if restarts else session
                times_at_once = await time_first_read(session, read)
                session = await start_again() if restarts else session
                for title, cases in (await measure_read(session, read, path, count)).items():
                    rows[title] = {AT_ONCE: times_at_once[title], **cases}
    return rows
