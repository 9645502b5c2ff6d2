"""Starts a pod, lets something end it, and reads its last status and its Events."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from pathlib import Path

from orchestrator.client.client import Client
from orchestrator.client.kinds import EVENTS, PODS
from tests.differential.pods.observation import mask_text, mask_values
from tests.differential.pods.scenario import Object
from tests.e2e.images import IMAGE

RECORDING = Path(__file__).with_name("recording.json")
PROGRAM = "trap 'exit 143' TERM; until test -e /tmp/grow; do sleep 1; done; a=a; while true; do a=$a$a; done"
POLL_SECONDS, SETTLE_SECONDS, WAIT_SECONDS = 1.0, 12.0, 600.0
MEASUREMENT = re.compile(r"(?<=quantity: )\w+|(?<=available: )\w+|(?<=was using )\w+|(?<=on node )\S+")


def build_pod(name: str) -> Object:
    """The finalizer keeps the last status of a deleted pod."""
    resources = {"requests": {"cpu": "1", "memory": "1Ki"}, "limits": {"memory": "32Mi"}}
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", PROGRAM], "resources": resources}
    metadata = {"name": name, "finalizers": ["example.com/keep"]}
    spec = {"restartPolicy": "Never", "automountServiceAccountToken": False, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


async def play_ending(client: Client, name: str, end_pod: Callable[[], Awaitable[object]]) -> Object:
    await client.create(PODS, build_pod(name), "default")
    await wait_for_phase(client, name, "Running")
    await asyncio.sleep(SETTLE_SECONDS / 4)
    earlier_events = await read_events(client, name)
    await end_pod()
    await wait_for_phase(client, name, "Failed")
    await asyncio.sleep(SETTLE_SECONDS)
    pod = await client.get(PODS, name, "default")
    status = mask_values(pod["status"])
    status["conditions"] = {condition.pop("type"): condition for condition in status["conditions"]}
    (status["containerStatuses"],) = status["containerStatuses"]
    for entry in status, *status["conditions"].values():
        if "message" in entry:
            entry["message"] = MEASUREMENT.sub("<measured>", entry["message"])
    events = dict.fromkeys(sorted(await read_events(client, name) - earlier_events), True)
    return {"deleted": "deletionTimestamp" in pod["metadata"], "status": status, "events": events}


async def wait_for_phase(client: Client, name: str, phase: str) -> None:
    async with asyncio.timeout(WAIT_SECONDS):
        while True:
            if (await client.get(PODS, name, "default"))["status"]["phase"] == phase:
                return
            await asyncio.sleep(POLL_SECONDS)


async def read_events(client: Client, name: str) -> set[str]:
    events = (await client.list(EVENTS, "default", fields=f"involvedObject.name={name}")).objects()
    texts = (f"{event['type']} {event['reason']}: {mask_text(event['message'])}" for event in events)
    return {MEASUREMENT.sub("<measured>", text) for text in texts}
