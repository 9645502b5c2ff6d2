"""Runs the cases on a cluster with one node, and reads what has become of each pod."""

import asyncio
import re
from pathlib import Path

from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import (
    CONFIGMAPS,
    EVENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SECRETS,
)
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.differential.pods.observation import mask_text
from tests.differential.pods.scenario import Object
from tests.differential.refusals.cases import CASES, OBJECTS

RECORDING = Path(__file__).with_name("recording.json")
KINDS = {kind.kind: kind for kind in (CONFIGMAPS, SECRETS, PERSISTENTVOLUMES, PERSISTENTVOLUMECLAIMS)}
RUNS, UNDECIDED = "runs", "undecided"
BLOCKING_EVENTS = ("FailedPostStartHook", "FailedMount", "FailedMapVolume", "FailedCreatePodSandBox")
BATCH_PODS = 50
"""A node has room for 110 pods."""
POLL_SECONDS, SETTLE_SECONDS, BATCH_SECONDS = 1.0, 6.0, 300.0
CONTAINER_ID = re.compile(r"[0-9a-f]{64}")
REPEATED = re.compile(r"x{20,}")


async def play_cases(client: Client, names: list[str]) -> dict[str, Object]:
    """The outcome and its message for each case."""
    await create_objects(client)
    (node,) = (await client.list(NODES)).objects()
    outcomes: dict[str, Object] = {}
    for first in range(0, len(names), BATCH_PODS):
        batch = names[first : first + BATCH_PODS]
        for name in batch:
            await client.create(PODS, build_pod(name, node["metadata"]["name"]), "default")
        outcomes |= await wait_for_outcomes(client, batch)
        for name in batch:
            await client.delete(PODS, name, "default", grace_seconds=0)
    return outcomes


async def play_on_cluster(kubeconfig: Path) -> dict[str, Object]:
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    try:
        return await play_cases(Client(transport), list(CASES))
    finally:
        await transport.close()


async def create_objects(client: Client) -> None:
    for obj in OBJECTS:
        await client.create(KINDS[obj["kind"]], obj, "" if obj["kind"] == "PersistentVolume" else "default")
    async with asyncio.timeout(BATCH_SECONDS):
        while True:
            claims = (await client.list(PERSISTENTVOLUMECLAIMS, "default")).objects()
            if all(claim["status"]["phase"] == "Bound" for claim in claims if claim["spec"].get("volumeName")):
                return
            await asyncio.sleep(POLL_SECONDS)


def build_pod(name: str, node: str) -> Object:
    """The pod names its node, so that the scheduler refuses nothing in the kubelet's place."""
    spec = {"nodeName": node, "restartPolicy": "Never", "automountServiceAccountToken": False}
    spec |= {"terminationGracePeriodSeconds": 0} | CASES[name].spec
    metadata = {"name": name, "labels": CASES[name].labels or {}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


async def wait_for_outcomes(client: Client, names: list[str]) -> dict[str, Object]:
    clock = asyncio.get_running_loop().time
    began = changed_at = clock()
    summary: list[str] = []
    while True:
        await asyncio.sleep(POLL_SECONDS)
        pods = {pod["metadata"]["name"]: pod for pod in (await client.list(PODS, "default")).objects()}
        events = (await client.list(EVENTS, "default", fields="type=Warning")).objects()
        outcomes = {name: read_outcome(pods[name], events) for name in names}
        previous, summary = summary, [outcome["outcome"] for outcome in outcomes.values()]
        if summary != previous or UNDECIDED in summary:
            changed_at = clock()
        if clock() >= min(changed_at + SETTLE_SECONDS, began + BATCH_SECONDS):
            return outcomes


def read_outcome(pod: Object, events: list[Object]) -> Object:
    own_events = [event for event in events if event["involvedObject"].get("uid") == pod["metadata"]["uid"]]
    outcome, message = _classify_pod(pod["status"], own_events)
    return {"outcome": outcome, "message": REPEATED.sub("<long>", CONTAINER_ID.sub("<id>", mask_text(message)))}


def _classify_pod(status: Object, events: list[Object]) -> tuple[str, str]:
    if status.get("reason"):
        return f"rejected: {status['reason']}", status["message"]
    state = status["containerStatuses"][0]["state"] if status.get("containerStatuses") else {}
    blocking = next((event for reason in BLOCKING_EVENTS for event in events if event["reason"] == reason), None)
    if "running" in state:
        return RUNS, ""
    if blocking is not None and ("terminated" not in state or blocking["reason"] == "FailedPostStartHook"):
        return f"event: {blocking['reason']}", blocking["message"]
    if ended := state.get("terminated"):
        return f"terminated: {ended['reason']} {ended['exitCode']}", ended.get("message", "")
    if (waiting := state.get("waiting")) and waiting["reason"] != "ContainerCreating":
        return f"waiting: {waiting['reason']}", waiting.get("message", "")
    return UNDECIDED, ""
