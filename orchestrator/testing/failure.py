"""The report of a failed test: the state of the cluster, its events, recent changes and their causes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from itertools import pairwise
from typing import Any

from orchestrator.apimachinery.differences import differences
from orchestrator.apimachinery.encoded import Object, join
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import EVENTS, NODES, PODS
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.reference import built_in, title_of_key
from orchestrator.embedding.unmet import Unmet, phase, troubled_pods, why_not_ready
from orchestrator.kubelet.runtime.runtime import LogOptions, State
from orchestrator.store.protocol import Changed, Parts

MAX_EVENTS = 15
MAX_PODS = 10
MAX_REQUESTS = 10
MAX_LOGS = 5
LOG_LINES = 10
"""The maximum number of log lines that the report shows for each container."""
MAX_CHANGES = 4
MAX_LINES = 8
"""The maximum number of lines shown for one change of an object. The status of a Deployment has a dozen fields."""


async def overview(cluster: Cluster) -> list[tuple[str, str]]:
    """The state of the cluster, as titled sections."""
    found = [
        ("cluster", await _summary(cluster)),
        ("pods that are not ready", await _troubled(cluster)),
        ("logs of failed containers", "\n".join([line async for line in _logs(cluster)])),
        ("faults", "\n".join(cluster.suffered)),
        ("requests that failed", "\n".join(_failed_requests(cluster))),
        ("events", await _events(cluster)),
    ]
    return [(title, text) for title, text in found if text]


async def sections(cluster: Cluster, failure: BaseException) -> list[tuple[str, str]]:
    """The titles and texts of the report's sections."""
    found = await overview(cluster)
    if isinstance(failure, Unmet) and failure.last is not None:
        found.append((f"changes of {failure.what}", await _changes(cluster, failure)))
        found.append(("causes", _causes(failure)))
    return [(title, text) for title, text in found if text]


async def _summary(cluster: Cluster) -> str:
    nodes = (await cluster.client.list(NODES)).objects()
    pods = (await cluster.client.list(PODS)).objects()
    counts: dict[str, int] = {}
    for pod in pods:
        counts[phase(pod)] = counts.get(phase(pod), 0) + 1
    off = ", ".join(sorted(cluster.off))
    lines = [
        f"{cluster.age():.1f} s of its time; nodes {len(nodes)}" + (f", without power {off}" if off else ""),
        "pods " + (", ".join(f"{number} {name}" for name, number in sorted(counts.items())) or "none"),
    ]
    return "\n".join(lines)


async def _troubled(cluster: Cluster) -> str:
    """A line for each of the first pods that are not ready, with the reason."""
    nodes = (await cluster.client.list(NODES)).objects()
    pods = (await cluster.client.list(PODS)).objects()
    troubled = troubled_pods(pods)
    lines = [
        f"{pod['metadata']['namespace']}/{pod['metadata']['name']}  {phase(pod)}  {why_not_ready(pod, nodes, pods)}"
        for pod in troubled[:MAX_PODS]
    ]
    if len(troubled) > MAX_PODS:
        lines.append(f"and {len(troubled) - MAX_PODS} more")
    return "\n".join(lines)


async def _logs(cluster: Cluster) -> AsyncIterator[str]:
    """The last lines of simulated containers that ended with an error, newest first."""
    found = [
        (container.finished_at, runtime, pod, container)
        for runtime in cluster.node_factory.simulated.values()
        for pod in runtime.held()
        for container in pod.containers
        if container.state is State.EXITED and container.exit_code
    ]
    found.sort(key=lambda one: one[0], reverse=True)
    for _, runtime, pod, container in found[:MAX_LOGS]:
        yield f"{pod.namespace}/{pod.name}  container {container.name} ended with {container.exit_code}"
        async for data in runtime.logs(container.id, LogOptions(tail_lines=LOG_LINES)):
            for line in data.decode(errors="replace").splitlines():
                yield f"  {line}"


def _failed_requests(cluster: Cluster) -> list[str]:
    """The latest requests of clients over HTTPS that were refused or got no answer."""
    return [asked.line() for asked in cluster.asked() if asked.code >= 400 or not asked.code][-MAX_REQUESTS:]


async def _events(cluster: Cluster) -> str:
    found = (await cluster.client.list(EVENTS)).objects()
    found.sort(key=lambda event: int(event["metadata"]["resourceVersion"]))
    return "\n".join(_event_line(cluster, event) for event in found[-MAX_EVENTS:])


def _event_line(cluster: Cluster, event: Object) -> str:
    about = event.get("involvedObject") or {}
    seen = event.get("lastTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    age = cluster.system.clock.time() - parse_time(seen) if seen else 0.0
    name = f"{str(about.get('kind')).lower()}/{about.get('name')}"
    return f"{age:6.0f} s ago  {event.get('type', '')}  {event.get('reason', '')}  {name}: {event.get('message', '')}"


async def _changes(cluster: Cluster, failure: Unmet) -> str:
    """The latest changes of the object that the test waited for, field by field."""
    last: Any = failure.last
    kind = built_in(failure.what.partition("/")[0])
    if kind is None:
        return ""
    meta = last["metadata"]
    place = f"{meta['namespace']}/" if kind.namespaced else ""
    values = await cluster.store.ask(Changed(f"{kind.prefix}{place}{meta['name']}", MAX_CHANGES + 1))
    objects = [(revision, _joined(revision, parts)) for revision, parts in values]
    lines: list[str] = []
    for (_, before), (revision, after) in pairwise(objects):
        changed = list(differences(before, after))
        lines.append(f"revision {revision}:")
        lines += [f"  {line}" for line in changed[:MAX_LINES]]
        if len(changed) > MAX_LINES:
            lines.append(f"  and {len(changed) - MAX_LINES} more fields")
    return "\n".join(lines)


def _joined(revision: int, parts: Parts) -> Object:
    metadata, status, rest = parts
    return join(metadata, status, rest, revision)


def _causes(failure: Unmet) -> str:
    steps = [*reversed(failure.evidence.steps), *reversed(failure.evidence.trigger)]
    return "\n".join(
        f"revision {step.revision}  {title_of_key(step.key)}{' deleted' if step.deleted else ''}  by {step.actor}"
        + (f", because of revision {step.parent}" if step.parent else "")
        for step in sorted(steps, key=lambda step: step.revision)
    )
