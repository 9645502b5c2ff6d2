"""A one-node cluster on this machine that runs real containers: Kubernetes, or a daemon of Podium."""

import asyncio
import os
import shutil
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import aiohttp
import orjson

from orchestrator.client.client import Client
from orchestrator.client.credentials import list_identity_headers
from orchestrator.client.https import HttpTransport
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.kubeconfig.connector import create_connector
from tests.differential.pods.observation import (
    CONTAINER_ID,
    STATUS_LISTS,
    is_repeating,
    mask_text,
    summarize_environment,
    summarize_journal,
)
from tests.differential.pods.scenario import MISSING_PROGRAM, Object, Scenario

PREFIX = "/api/v1/namespaces/default"
STDOUT, STDERR, RESULT = 1, 2, 3


@asynccontextmanager
async def connect_real_node(kubeconfig: Path, folder: Path, runtime: str = "") -> AsyncIterator[RealNode]:
    """``folder`` gets a subfolder for each pod, which the pod mounts."""
    access = load_kubeconfig(kubeconfig)
    transport = HttpTransport(access)
    session = aiohttp.ClientSession(
        access.server,
        connector=create_connector(access),
        headers=list_identity_headers(access),
        timeout=aiohttp.ClientTimeout(),
        read_bufsize=2**20,
    )
    node = RealNode(Client(transport), session, folder, runtime)
    try:
        async with session, asyncio.TaskGroup() as tasks:
            watches = [tasks.create_task(node.watch_objects(resource)) for resource in ("pods", "events")]
            yield node
            for watch in watches:
                watch.cancel()
    finally:
        await transport.close()


def write_to_fifo(path: Path, text: str) -> bool:
    """Returns False if no process has the FIFO open."""
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
    except OSError:
        return False
    with os.fdopen(descriptor, "w") as fifo:
        fifo.write(text)
    return True


class RealNode:
    def __init__(self, client: Client, session: aiohttp.ClientSession, folder: Path, runtime: str) -> None:
        self.runtime = runtime
        self.client = client
        self.session = session
        self.folder = folder
        self.objects: defaultdict[tuple[str, str], dict[str, Object]] = defaultdict(dict)
        """By resource and name of the pod, then by the object's own name."""

    async def watch_objects(self, resource: str) -> None:
        query = {"watch": "true", "timeoutSeconds": "86400"}
        async with AsyncExitStack() as stack:
            response = await stack.enter_async_context(
                self.session.get(f"{PREFIX}/{resource}", params=query, raise_for_status=True)
            )
            # An orderly end of TLS waits for the server, and the event loop could end first.
            stack.callback(response.connection.transport.abort)
            async for line in response.content:
                change = orjson.loads(line)
                obj = change["object"]
                objects = self.objects[resource, obj.get("involvedObject", obj["metadata"])["name"]]
                objects[obj["metadata"]["name"]] = obj
                if change["type"] == "DELETED":
                    del objects[obj["metadata"]["name"]]
        raise RuntimeError(f"the watch of {resource} ended")

    async def read_objects(self, scenario: Scenario) -> tuple[Object | None, list[Object]]:
        pod = self.objects["pods", scenario.name].get(scenario.name)
        return pod, list(self.objects["events", scenario.name].values())

    def prepare_volume(self, scenario: Scenario) -> Object:
        folder = self.folder / scenario.name
        folder.mkdir()
        shutil.copy(Path(__file__).with_name("program.sh"), folder)
        (folder / "journal").touch()
        for name in (*scenario.containers, "debugger"):
            os.mkfifo(folder / f"{name}.control")
            os.mkfifo(folder / f"{name}.child")
        return {"hostPath": {"path": str(folder)}}

    def end_program(self, scenario: Scenario, container: str, code: int) -> None:
        write_to_fifo(self.folder / scenario.name / f"{container}.control", f"{code}\n")

    def fail_probe(self, scenario: Scenario, container: str, kind: str) -> None:
        (self.folder / scenario.name / f"{container}.{kind}").touch()

    def observe_programs(self, scenario: Scenario) -> Object:
        folder = self.folder / scenario.name
        fifos = [*folder.glob("*.control"), *folder.glob("*.child")]
        return summarize_journal(scenario, (folder / "journal").read_text()) | {
            "environment": {file.stem: summarize_environment(file.read_text()) for file in folder.glob("*.env")},
            "processes": sorted(fifo.name for fifo in fifos if write_to_fifo(fifo, "")),
        }

    async def read_logs(self, scenario: Scenario, pod: Object) -> Object:
        logs = {}
        for status in (status for field in STATUS_LISTS for status in pod["status"].get(field, ())):
            logs[status["name"]] = await self.read_log(scenario, status["name"], previous="false")
            if not is_repeating(scenario, status):
                logs[f"previous {status['name']}"] = await self.read_log(scenario, status["name"], previous="true")
        return {"logs": logs}

    async def read_log(self, scenario: Scenario, container: str, previous: str) -> str:
        query = {"container": container, "previous": previous}
        async with self.session.get(f"{PREFIX}/pods/{scenario.name}/log", params=query) as response:
            text = await response.text() if response.ok else f"{response.status} {(await response.json())['message']}"
        return CONTAINER_ID.sub("<id>", mask_text(text))

    async def run_command(self, scenario: Scenario, container: str, script: str) -> Object:
        command = [script] if script == MISSING_PROGRAM else ["busybox", "sh", "-c", script]
        query = [("container", container), ("stdout", "1"), ("stderr", "1"), *(("command", word) for word in command)]
        streams: defaultdict[int, bytes] = defaultdict(bytes)
        url = f"{PREFIX}/pods/{scenario.name}/exec"
        try:
            async with self.session.ws_connect(url, params=query, protocols=["v5.channel.k8s.io"]) as socket:
                async for message in socket:
                    streams[message.data[0]] += message.data[1:]
        except aiohttp.WSServerHandshakeError:
            return {"exec": {"result": "did not run"}}
        result = orjson.loads(streams[RESULT])
        if result.get("reason", "NonZeroExitCode") != "NonZeroExitCode":  # The message is the engine's.
            return {"exec": {"result": "did not run"}}
        code = result["details"]["causes"][0]["message"] if "details" in result else "0"
        output = mask_text(streams[STDOUT].decode())
        return {"exec": {"result": code, "stdout": output, "stderr": streams[STDERR].decode()}}
