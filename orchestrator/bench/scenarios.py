"""The phases of a round: create all pods until they are Ready, run the scenario, delete all pods."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.failure import open_task_group
from orchestrator.bench.objects import build_deployment, build_pod, build_service
from orchestrator.bench.recount import check_final_state
from orchestrator.bench.session import TICK_SECONDS, BenchmarkSession, ask_cluster_process
from orchestrator.client.kinds import DEPLOYMENTS, ENDPOINTSLICES, NODES, PODS, SERVICES
from orchestrator.client.protocol import PatchType, Request, Verb

MAX_REQUESTS_IN_FLIGHT = 32
"""The maximum number of requests that the client has in flight."""
ALIVE_SECONDS = 5.0
"""How long a pod of the churn scenario exists after it is Ready."""
IDLE_SECONDS = 30.0
"""How long an idle cluster is measured: each node sends three heartbeats."""
POLL_SECONDS = 0.25
"""The interval between two checks of the endpoints of thousands of Services."""


async def run_rounds(session: BenchmarkSession) -> None:
    for number in range(session.cell.rounds):
        names = [f"web-{number}-{index}" for index in range(session.cell.deployments)]
        await run_phase(session, number, "ready", partial(_create_deployments, session, names))
        if session.cell.scenario != "ready":
            build_phases = SCENARIOS[session.cell.scenario]
            for name, step in build_phases(session, names):
                await run_phase(session, number, name, step)
        await run_phase(session, number, "deleted", partial(_delete_deployments, session, names))


PhaseStep = Callable[[], Awaitable[Object]]
"""Runs a phase and returns its metrics. The phase's costs are divided by the entry ``pods`` of that result."""


async def run_phase(session: BenchmarkSession, number: int, name: str, step: PhaseStep) -> None:
    """Run one phase between two readings of the cluster's counters, then check the state."""
    session.take_startup_latencies()
    session.take_latencies()
    await ask_cluster_process({"begin": name, "round": number})
    began = time.perf_counter()
    metrics = await step()
    seconds = time.perf_counter() - began
    metrics["seconds"] = round(metrics.get("seconds", seconds), 4)
    if metrics["pods"] and name != "idle":
        unit = "services" if name.startswith("services") else "pods"
        metrics[f"{unit}_per_second"] = round(metrics["pods"] / metrics["seconds"], 1)
    metrics["created_to_ready_seconds"] = session.take_startup_latencies()
    metrics["api_seconds"] = session.take_latencies()
    await ask_cluster_process({"end": name, "round": number, "figures": metrics})
    errors = await check_final_state(session.client)
    tracker = session.tracker
    if name != "deleted":
        metrics["memory"] = (await ask_cluster_process({"need": "census"}))["memory"]
    metrics["recount_errors"] = len(errors) + tracker.violation_count
    metrics["faults"] = [*errors[:20], *tracker.violations[:20]]
    await ask_cluster_process({"recounted": name, "round": number, "figures": metrics})


async def _run_concurrently(calls: Sequence[Callable[[], Awaitable[Any]]]) -> None:
    limit = asyncio.Semaphore(MAX_REQUESTS_IN_FLIGHT)

    async def run_with_limit(call: Callable[[], Awaitable[Any]]) -> None:
        async with limit:
            await call()

    await asyncio.gather(*(run_with_limit(call) for call in calls))


async def _create_deployments(session: BenchmarkSession, names: list[str]) -> Object:
    """Create the Deployments. Ends when the watcher has seen every pod Ready, and the status of every Deployment counts
    them all."""
    cell, client = session.cell, session.client
    replicas = cell.pods // cell.deployments
    fast_eviction = cell.scenario == "failure"
    manifests = [build_deployment(name, replicas, fast_eviction=fast_eviction) for name in names]
    await _run_concurrently([partial(client.create, DEPLOYMENTS, obj, "default") for obj in manifests])
    curve = await session.wait_until(lambda: session.tracker.ready >= cell.pods, "pods become Ready")
    await _wait_for_ready_replicas(session, names, replicas)
    return {"pods": cell.pods, "curve": curve}


async def _wait_for_ready_replicas(session: BenchmarkSession, names: list[str], replicas: int) -> None:
    for name in names:
        await poll_until(partial(_has_ready_replicas, session, name, replicas), TICK_SECONDS)


async def _has_ready_replicas(session: BenchmarkSession, name: str, replicas: int) -> bool:
    status = (await session.client.get(DEPLOYMENTS, name, "default")).get("status", {})
    return bool(status.get("readyReplicas", 0) == replicas)


async def poll_until(done: Callable[[], Awaitable[bool]], seconds: float) -> None:
    while True:
        if await done():
            return
        await asyncio.sleep(seconds)


async def _delete_deployments(session: BenchmarkSession, names: list[str]) -> Object:
    count = len(session.tracker.pods)
    calls = [partial(session.client.delete, DEPLOYMENTS, name, "default") for name in names]
    await _run_concurrently(calls)
    curve = await session.wait_until(lambda: not session.tracker.pods, "pods are deleted")
    return {"pods": count, "curve": curve}


def _build_rolling_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    return [("rolling", lambda: _roll_out_update(session, names))]


async def _roll_out_update(session: BenchmarkSession, names: list[str]) -> Object:
    """Change an environment variable of all pods. Ends when every pod has the new template and is Ready."""
    tracker, total = session.tracker, len(session.tracker.pods)
    old_templates = {tracked.template for tracked in tracker.pods.values()}
    env = [{"name": "web", "env": [{"name": "LOG_LEVEL", "value": "debug"}]}]
    patch = {"spec": {"template": {"spec": {"containers": env}}}}
    await _run_concurrently([partial(_patch_deployment, session, name, patch) for name in names])

    def is_rolled_out() -> bool:
        pods = tracker.pods
        return len(pods) == total == tracker.ready and not any(
            tracked.template in old_templates for tracked in pods.values()
        )

    curve = await session.wait_until(is_rolled_out, "pods are replaced")
    return {"pods": total, "curve": curve}


async def _patch_deployment(session: BenchmarkSession, name: str, patch: Object) -> None:
    target = DEPLOYMENTS.target("default", name)
    await session.client.request(Request(Verb.PATCH, target, encode_part(patch), PatchType.STRATEGIC))


def _build_scale_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    replicas = session.cell.pods // session.cell.deployments
    return [
        ("scaled_to_zero", lambda: _scale_deployments(session, names, 0)),
        ("scaled_back", lambda: _scale_deployments(session, names, replicas)),
    ]


async def _scale_deployments(session: BenchmarkSession, names: list[str], replicas: int) -> Object:
    tracker = session.tracker
    total = replicas * len(names)
    changed_pods = abs(total - len(tracker.pods))
    patch = {"spec": {"replicas": replicas}}
    await _run_concurrently([partial(_patch_deployment, session, name, patch) for name in names])
    curve = await session.wait_until(lambda: len(tracker.pods) == total == tracker.ready, "pods are as many as wanted")
    await _wait_for_ready_replicas(session, names, replicas)
    return {"pods": changed_pods, "curve": curve}


def _build_failure_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    return [("failure", lambda: _fail_nodes(session)), ("lost_nodes_deleted", lambda: _delete_lost_nodes(session))]


async def _fail_nodes(session: BenchmarkSession) -> Object:
    """Stop some nodes. Ends when as many pods as before are Ready on the remaining nodes."""
    tracker, total = session.tracker, len(session.tracker.pods)
    reply = await ask_cluster_process({"need": "fail", "share": session.cell.share})
    lost = set(reply["nodes"])
    victims = {uid for uid, tracked in tracker.pods.items() if tracked.node in lost}

    def has_recovered() -> bool:
        healthy = sum(tracked.is_ready and tracked.node not in lost for tracked in tracker.pods.values())
        return healthy >= total

    curve = await session.wait_until(has_recovered, "pods move from lost nodes")
    return {"pods": len(victims), "nodes_lost": len(lost), "curve": curve}


async def _delete_lost_nodes(session: BenchmarkSession) -> Object:
    """Delete the stopped nodes. Ends when their pods are deleted too."""
    client, cell, tracker = session.client, session.cell, session.tracker
    lost = [f"node-{number + 1}" for number in range(round(cell.nodes * cell.share))]
    orphaned_pods = len(tracker.pods) - cell.pods
    await _run_concurrently([partial(client.delete, NODES, name) for name in lost])
    curve = await session.wait_until(lambda: len(tracker.pods) == cell.pods, "pods of lost nodes are collected")
    return {"pods": orphaned_pods, "curve": curve}


def _build_standing_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    return [("idle", lambda: _stay_idle(session)), ("churn", lambda: _churn_pods(session))]


async def _stay_idle(session: BenchmarkSession) -> Object:
    """Measure an idle cluster, in which only heartbeats and probes continue."""
    async with session.probe_lock:
        await asyncio.sleep(IDLE_SECONDS)
    return {"pods": len(session.tracker.pods)}


def _build_churn_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    return [("churn", lambda: _churn_pods(session))]


async def _churn_pods(session: BenchmarkSession) -> Object:
    """Create pods at a steady rate, and delete each some time after it is Ready. The phase's ``seconds`` end when the
    last pod is Ready, and ``late_seconds`` is the longest delay of the client behind its schedule."""
    cell, client = session.cell, session.client
    count, began = round(cell.seconds * cell.rate), time.perf_counter()
    max_lag, last_ready_at = 0.0, began

    async def was_ready(uid: str) -> bool:
        tracked = session.tracker.pods.get(uid)
        return tracked is not None and bool(tracked.ready)

    async def run_pod_lifecycle(name: str) -> None:
        nonlocal last_ready_at
        uid = (await session.time_request("create", client.create(PODS, build_pod(name), "default")))["metadata"]["uid"]
        await poll_until(partial(was_ready, uid), POLL_SECONDS)
        last_ready_at = max(last_ready_at, session.tracker.pods[uid].ready_at)
        await asyncio.sleep(ALIVE_SECONDS)
        await session.time_request("delete", client.delete(PODS, name, "default"))

    async with open_task_group() as group:
        for number in range(1, count + 1):
            due_at = began + number / cell.rate
            if (delay := due_at - time.perf_counter()) > 0:
                await asyncio.sleep(delay)
            max_lag = max(max_lag, time.perf_counter() - due_at)
            group.create_task(run_pod_lifecycle(f"churn-{number}"))
    curve = await session.wait_until(lambda: len(session.tracker.pods) == cell.pods, "the churn ends")
    seconds = last_ready_at - began
    return {"pods": count, "seconds": seconds, "rate": cell.rate, "late_seconds": round(max_lag, 3), "curve": curve}


def _build_service_phases(session: BenchmarkSession, names: list[str]) -> list[tuple[str, PhaseStep]]:
    return [
        ("services", lambda: _create_services(session, names)),
        ("services_deleted", lambda: _delete_services(session)),
    ]


async def _create_services(session: BenchmarkSession, names: list[str]) -> Object:
    """Create Services for the existing pods. Ends when the EndpointSlices list every pod of each."""
    client, cell = session.client, session.cell
    manifests = [build_service(f"svc-{number}", names[number % len(names)]) for number in range(cell.services)]
    await _run_concurrently([partial(client.create, SERVICES, obj, "default") for obj in manifests])
    wanted = cell.services * (cell.pods // cell.deployments)
    await poll_until(partial(_has_endpoint_count, session, wanted), POLL_SECONDS)
    return {"pods": cell.services, "addresses": wanted}


async def _has_endpoint_count(session: BenchmarkSession, addresses: int) -> bool:
    slices = (await session.client.list(ENDPOINTSLICES, "default")).objects()
    benchmark_slices = [
        endpoint_slice for endpoint_slice in slices if endpoint_slice["metadata"]["name"].startswith("svc-")
    ]
    return sum(len(endpoint_slice.get("endpoints") or ()) for endpoint_slice in benchmark_slices) == addresses


async def _delete_services(session: BenchmarkSession) -> Object:
    client, count = session.client, session.cell.services
    calls = [partial(client.delete, SERVICES, f"svc-{n}", "default") for n in range(count)]
    await _run_concurrently(calls)
    await poll_until(partial(_has_endpoint_count, session, 0), POLL_SECONDS)
    return {"pods": count}


SCENARIOS: dict[str, Callable[[BenchmarkSession, list[str]], list[tuple[str, PhaseStep]]]] = {
    "rolling": _build_rolling_phases,
    "scale": _build_scale_phases,
    "failure": _build_failure_phases,
    "churn": _build_churn_phases,
    "standing": _build_standing_phases,
    "services": _build_service_phases,
}
