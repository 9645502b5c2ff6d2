"""The phases of a round: create all pods until they are Ready, run the scenario, delete all pods."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.objects import deployment, pod, service
from orchestrator.bench.recount import recount
from orchestrator.bench.session import TICK_SECONDS, Session, tell
from orchestrator.client.kinds import DEPLOYMENTS, ENDPOINTSLICES, NODES, PODS, SERVICES
from orchestrator.client.protocol import PatchType, Request, Verb

MAX_POSTS = 32
"""The maximum number of requests that the client has in flight."""
ALIVE_SECONDS = 5.0
"""How long a pod of the churn scenario exists after it is Ready."""
IDLE_SECONDS = 30.0
"""How long an idle cluster is measured: each node sends three heartbeats."""
POLL_SECONDS = 0.25
"""The interval between two checks of the endpoints of thousands of Services."""


async def rounds(session: Session) -> None:
    for number in range(session.cell.rounds):
        names = [f"web-{number}-{index}" for index in range(session.cell.deployments)]
        await phase(session, number, "ready", partial(_ready, session, names))
        if session.cell.scenario != "ready":
            made = SCENARIOS[session.cell.scenario]
            for name, step in made(session, names):
                await phase(session, number, name, step)
        await phase(session, number, "deleted", partial(_deleted, session, names))


Step = Callable[[], Awaitable[Object]]
"""Runs a phase and returns its figures. The phase's costs are divided by the entry ``pods`` of that result."""


async def phase(session: Session, number: int, name: str, step: Step) -> None:
    """Run one phase between two readings of the cluster's counters, then check the state."""
    session.take_starts()
    session.take_latencies()
    await tell({"begin": name, "round": number})
    began = time.perf_counter()
    figures = await step()
    seconds = time.perf_counter() - began
    figures["seconds"] = round(figures.get("seconds", seconds), 4)
    figures["pods_per_second"] = round(figures["pods"] / figures["seconds"], 1)
    figures["created_to_ready_seconds"] = session.take_starts()
    figures["api_seconds"] = session.take_latencies()
    await tell({"end": name, "round": number, "figures": figures})
    faults = await recount(session.client)
    tracker = session.tracker
    if name != "deleted":
        figures["memory"] = (await tell({"need": "census"}))["memory"]
    figures["recount_errors"] = len(faults) + tracker.fault_count
    figures["faults"] = [*faults[:20], *tracker.faults[:20]]
    await tell({"recounted": name, "round": number, "figures": figures})


async def _each(asked: Sequence[Callable[[], Awaitable[Any]]]) -> None:
    limit = asyncio.Semaphore(MAX_POSTS)

    async def one(make: Callable[[], Awaitable[Any]]) -> None:
        async with limit:
            await make()

    await asyncio.gather(*(one(make) for make in asked))


async def _ready(session: Session, names: list[str]) -> Object:
    """Ends when the watcher has seen every pod Ready, and the status of every Deployment counts them all."""
    cell, client = session.cell, session.client
    each = cell.pods // cell.deployments
    impatient = cell.scenario == "failure"
    made = [deployment(name, each, impatient=impatient) for name in names]
    await _each([partial(client.create, DEPLOYMENTS, obj, "default") for obj in made])
    curve = await session.until(lambda: session.tracker.ready >= cell.pods, "pods become Ready")
    await _counted(session, names, each)
    return {"pods": cell.pods, "curve": curve}


async def _counted(session: Session, names: list[str], each: int) -> None:
    for name in names:
        await poll(partial(_is_counted, session, name, each), TICK_SECONDS)


async def _is_counted(session: Session, name: str, each: int) -> bool:
    status = (await session.client.get(DEPLOYMENTS, name, "default")).get("status", {})
    return bool(status.get("readyReplicas", 0) == each)


async def poll(done: Callable[[], Awaitable[bool]], seconds: float) -> None:
    while True:
        if await done():
            return
        await asyncio.sleep(seconds)


async def _deleted(session: Session, names: list[str]) -> Object:
    count = len(session.tracker.pods)
    asked = [partial(session.client.delete, DEPLOYMENTS, name, "default") for name in names]
    await _each(asked)
    curve = await session.until(lambda: not session.tracker.pods, "pods are deleted")
    return {"pods": count, "curve": curve}


def _rolling(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    return [("rolling", lambda: _roll(session, names))]


async def _roll(session: Session, names: list[str]) -> Object:
    """Change an environment variable of all pods. Ends when every pod has the new template and is Ready."""
    tracker, total = session.tracker, len(session.tracker.pods)
    old = {seen.template for seen in tracker.pods.values()}
    env = [{"name": "web", "env": [{"name": "LOG_LEVEL", "value": "debug"}]}]
    patch = {"spec": {"template": {"spec": {"containers": env}}}}
    await _each([partial(_patch, session, name, patch) for name in names])

    def done() -> bool:
        held = tracker.pods
        return len(held) == total == tracker.ready and not any(seen.template in old for seen in held.values())

    curve = await session.until(done, "pods are replaced")
    return {"pods": total, "curve": curve}


async def _patch(session: Session, name: str, patch: Object) -> None:
    target = DEPLOYMENTS.target("default", name)
    await session.client.request(Request(Verb.PATCH, target, encode_part(patch), PatchType.STRATEGIC))


def _scale(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    each = session.cell.pods // session.cell.deployments
    return [
        ("scaled_to_zero", lambda: _scaled(session, names, 0)),
        ("scaled_back", lambda: _scaled(session, names, each)),
    ]


async def _scaled(session: Session, names: list[str], each: int) -> Object:
    tracker = session.tracker
    total = each * len(names)
    moved = abs(total - len(tracker.pods))
    patch = {"spec": {"replicas": each}}
    await _each([partial(_patch, session, name, patch) for name in names])
    curve = await session.until(lambda: len(tracker.pods) == total == tracker.ready, "pods are as many as wanted")
    await _counted(session, names, each)
    return {"pods": moved, "curve": curve}


def _failure(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    return [("failure", lambda: _failed(session)), ("lost_nodes_deleted", lambda: _forgotten(session))]


async def _failed(session: Session) -> Object:
    """Stop some nodes. Ends when as many pods as before are Ready on the remaining nodes."""
    tracker, total = session.tracker, len(session.tracker.pods)
    answer = await tell({"need": "fail", "share": session.cell.share})
    lost = set(answer["nodes"])
    victims = {uid for uid, seen in tracker.pods.items() if seen.node in lost}

    def done() -> bool:
        well = sum(seen.is_ready and seen.node not in lost for seen in tracker.pods.values())
        return well >= total

    curve = await session.until(done, "pods move from lost nodes")
    return {"pods": len(victims), "nodes_lost": len(lost), "curve": curve}


async def _forgotten(session: Session) -> Object:
    """Delete the stopped nodes. Ends when their pods are deleted too."""
    client, cell, tracker = session.client, session.cell, session.tracker
    lost = [f"node-{number + 1}" for number in range(round(cell.nodes * cell.share))]
    left = len(tracker.pods) - cell.pods
    await _each([partial(client.delete, NODES, name) for name in lost])
    curve = await session.until(lambda: len(tracker.pods) == cell.pods, "pods of lost nodes are collected")
    return {"pods": left, "curve": curve}


def _standing(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    return [("idle", lambda: _idle(session)), ("churn", lambda: _churned(session))]


async def _idle(session: Session) -> Object:
    """Measure an idle cluster, in which only heartbeats and probes continue."""
    async with session.silence:
        await asyncio.sleep(IDLE_SECONDS)
    return {"pods": len(session.tracker.pods)}


def _churn(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    return [("churn", lambda: _churned(session))]


async def _churned(session: Session) -> Object:
    """Create pods at a steady rate, and delete each some time after it is Ready."""
    cell, client = session.cell, session.client
    tasks: set[asyncio.Task[None]] = set()
    began, made = time.perf_counter(), 0
    late = 0.0

    async def was_ready(uid: str) -> bool:
        seen = session.tracker.pods.get(uid)
        return seen is not None and bool(seen.ready)

    async def life(name: str) -> None:
        uid = (await session.timed("create", client.create(PODS, pod(name), "default")))["metadata"]["uid"]
        await poll(partial(was_ready, uid), POLL_SECONDS)
        await asyncio.sleep(ALIVE_SECONDS)
        await session.timed("delete", client.delete(PODS, name, "default"))

    while (passed := time.perf_counter() - began) < cell.seconds:
        while made < passed * cell.rate:
            made += 1
            task = asyncio.create_task(life(f"churn-{made}"))
            tasks.add(task)
            task.add_done_callback(tasks.discard)
        late = max(late, passed - made / cell.rate)
        await asyncio.sleep(1 / cell.rate)
    await asyncio.gather(*tasks)
    curve = await session.until(lambda: len(session.tracker.pods) == cell.pods, "the churn ends")
    return {"pods": made, "rate": cell.rate, "late_seconds": round(late, 3), "curve": curve}


def _services(session: Session, names: list[str]) -> list[tuple[str, Step]]:
    return [("services", lambda: _served(session, names)), ("services_deleted", lambda: _unserved(session))]


async def _served(session: Session, names: list[str]) -> Object:
    """Create Services for the existing pods. Ends when the EndpointSlices list every pod of each."""
    client, cell = session.client, session.cell
    made = [service(f"svc-{number}", names[number % len(names)]) for number in range(cell.services)]
    await _each([partial(client.create, SERVICES, obj, "default") for obj in made])
    wanted = cell.services * (cell.pods // cell.deployments)
    await poll(partial(_are_served, session, wanted), POLL_SECONDS)
    return {"pods": cell.services, "addresses": wanted}


async def _are_served(session: Session, addresses: int) -> bool:
    slices = (await session.client.list(ENDPOINTSLICES, "default")).objects()
    ours = [one for one in slices if one["metadata"]["name"].startswith("svc-")]
    return sum(len(one.get("endpoints") or ()) for one in ours) == addresses


async def _unserved(session: Session) -> Object:
    client, count = session.client, session.cell.services
    asked = [partial(client.delete, SERVICES, f"svc-{n}", "default") for n in range(count)]
    await _each(asked)
    await poll(partial(_are_served, session, 0), POLL_SECONDS)
    return {"pods": count}


SCENARIOS: dict[str, Callable[[Session, list[str]], list[tuple[str, Step]]]] = {
    "rolling": _rolling,
    "scale": _scale,
    "failure": _failure,
    "churn": _churn,
    "standing": _standing,
    "services": _services,
}
