"""A rollout while many clients watch its pods."""

import asyncio
import json
import re
import time

import aiohttp

from bench.api.servers import ApiServerUnderLoad
from orchestrator.bench.failure import BenchmarkError

JSON, PROTOBUF = "application/json", "application/vnd.kubernetes.protobuf"
WATCHES = 50
PODS, DEPLOYMENTS = "/api/v1/namespaces/default/pods", "/apis/apps/v1/namespaces/default/deployments"
LAST_POD = "end-of-the-rollout"
TAIL_BYTES = 8192
"""More than one event."""

_find_versions = re.compile(rb'(?:"resourceVersion":"|\x32[\x01-\x09])(\d+)(?:"|\x38[\x00-\x09])').findall
"""In protobuf, the resourceVersion is field 6 of the metadata, and the generation follows as field 7."""


def open_session(server: ApiServerUnderLoad) -> aiohttp.ClientSession:
    """A session that accepts gzip, as Go's HTTP client does."""
    headers, connector = server.headers | {"Accept-Encoding": "gzip"}, aiohttp.TCPConnector(ssl=server.context)
    return aiohttp.ClientSession(server.url, headers=headers, connector=connector, raise_for_status=True)


async def roll_out_under_watches(server: ApiServerUnderLoad, replicas: int) -> tuple[float, float]:
    """The seconds and the servers' CPU seconds until all pods are ready and every watch has received their events."""
    pod = {"containers": [{"name": "main", "image": "web:1"}], "automountServiceAccountToken": False}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    async with open_session(server) as session, asyncio.TaskGroup() as tasks:
        for _ in range(WATCHES):
            tasks.create_task(_read_until_last_pod(session, await _watch_pods(session, "0")))
        start, start_cpu = time.perf_counter(), server.cpu_seconds()
        await (await session.post(DEPLOYMENTS, json={"metadata": {"name": "web"}, "spec": spec})).read()
        async with session.get(f"{DEPLOYMENTS}?watch=1") as watch:
            while json.loads(await watch.content.readline())["object"]["status"].get("readyReplicas") != replicas:
                pass
        await (await session.post(PODS, json={"metadata": {"name": LAST_POD}, "spec": pod})).read()
    return time.perf_counter() - start, server.cpu_seconds() - start_cpu


async def _watch_pods(session: aiohttp.ClientSession, version: str) -> aiohttp.ClientResponse:
    return await session.get(f"{PODS}?watch=1&resourceVersion={version}", headers={"Accept": f"{PROTOBUF},{JSON}"})


async def _read_until_last_pod(session: aiohttp.ClientSession, watch: aiohttp.ClientResponse) -> None:
    """kube-apiserver ends a watch that falls behind. Like an informer, the client then resumes after its last event."""
    version = b"0"
    while True:
        text = b""
        async with watch:
            async for chunk in watch.content.iter_any():
                if LAST_POD.encode() in (text := text[-TAIL_BYTES:] + chunk):
                    return
        if b"ERROR" in text:
            raise BenchmarkError(f"a watch failed: {text[-300:]!r}")
        *_, version = version, *_find_versions(text)
        watch = await _watch_pods(session, version.decode())
