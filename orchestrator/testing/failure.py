"""The report of a failed test: the state of the cluster, its events, recent changes and their causes."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from itertools import pairwise
from typing import Any

from orchestrator.apimachinery.differences import describe_differences
from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import EVENTS, NODES, PODS
from orchestrator.diagnostics.search import ReadLog
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.evidence import explain_state
from orchestrator.embedding.kind_names import find_builtin_kind, title_of_key
from orchestrator.embedding.unmet import Unmet, format_pod_phase, unready_pods
from orchestrator.embedding.verbs import get_runtime
from orchestrator.store.protocol import GetRecentValues, Parts
from orchestrator.terminal.escaping import escape_text

MAX_EVENTS = 15
MAX_PODS = 10
MAX_REQUESTS = 10
MAX_LOGS = 5
LOG_LINES = 10
"""The maximum number of log lines that the report shows for each container."""
MAX_CHANGES = 4
MAX_LINES = 8
"""The maximum number of lines shown for one change of an object. The status of a Deployment has a dozen fields."""
SIMULATION_ADVICE = """No program runs in a simulated container: it has only the output and responses of its behaviour.
For real containers, use the mark cluster(runtime="docker") or `podium test --runtime docker -- COMMAND`."""


async def build_overview(cluster: Cluster) -> list[tuple[str, str]]:
    """The state of the cluster, as titled sections."""
    record = get_runtime(cluster).record
    sessions = dict(record.sessions)
    sections = [
        ("cluster", await _format_summary(cluster)),
        *list_simulation_sections(cluster),
        ("pods that are not ready", await _format_unready_pods(cluster)),
        ("logs of failed containers", "\n".join([line async for line in _iter_failed_container_logs(cluster)])),
        ("logs of running containers", "\n".join([line async for line in _iter_running_container_logs(cluster)])),
        ("faults", "\n".join(cluster.faults.history)),
        ("requests that failed", "\n".join(_list_failed_requests(cluster))),
        ("events", await _format_events(cluster)),
    ]
    record.sessions = sessions  # A later report must not list the log reads of this report.
    return [(title, text) for title, text in sections if text]


async def build_report_sections(cluster: Cluster, failure: BaseException) -> list[tuple[str, str]]:
    """The titles and texts of the report's sections."""
    sections = await build_overview(cluster)
    if isinstance(failure, Unmet) and failure.last is not None:
        sections.append((f"changes of {failure.what}", await _format_changes(cluster, failure)))
        sections.append(("causes", _format_causes(failure)))
    return [(title, text) for title, text in sections if text]


def list_simulation_sections(cluster: Cluster) -> list[tuple[str, str]]:
    """The section about execs, log reads and port-forwards that went to simulated containers, if there were any."""
    sessions = get_runtime(cluster).record.sessions
    return [("requests to simulated containers", "\n".join((*sessions, SIMULATION_ADVICE)))] if sessions else []


async def _format_summary(cluster: Cluster) -> str:
    nodes = (await cluster.client.list(NODES)).objects()
    pods = (await cluster.client.list(PODS)).objects()
    counts: dict[str, int] = {}
    for pod in pods:
        counts[format_pod_phase(pod)] = counts.get(format_pod_phase(pod), 0) + 1
    powered_off = ", ".join(sorted(cluster.off))
    lines = [
        f"{cluster.age():.1f} s of its time; nodes {len(nodes)}"
        + (f", without power {powered_off}" if powered_off else ""),
        "pods " + (", ".join(f"{number} {name}" for name, number in sorted(counts.items())) or "none"),
    ]
    return "\n".join(lines)


async def _format_unready_pods(cluster: Cluster) -> str:
    """A line for each of the first pods that are not ready, with the reason."""
    pods = (await cluster.client.list(PODS)).objects()
    troubled = unready_pods(pods)
    lines = [
        f"{pod['metadata']['namespace']}/{pod['metadata']['name']}  {format_pod_phase(pod)} "
        f" {await explain_state(get_runtime(cluster), PODS, pod)}"
        for pod in troubled[:MAX_PODS]
    ]
    if len(troubled) > MAX_PODS:
        lines.append(f"and {len(troubled) - MAX_PODS} more")
    return "\n".join(lines)


async def _iter_failed_container_logs(cluster: Cluster) -> AsyncIterator[str]:
    """The last lines of the containers that ended with an error, newest first."""
    runs = [run for pod in (await cluster.client.list(PODS)).objects() for run in _iter_failed_runs(pod)]
    runs.sort(key=lambda run: run[0].get("finishedAt") or "", reverse=True)
    for ending, query in runs[:MAX_LOGS]:
        yield f"{query.namespace}/{query.pod}  container {query.container} ended with {ending['exitCode']}"
        for line in await _read_last_lines(cluster, query):
            yield line


async def _iter_running_container_logs(cluster: Cluster) -> AsyncIterator[str]:
    """The last lines of running containers: first those in the test's namespace, and among them the unready ones."""
    running = [
        (
            container.get("ready", False),
            ReadLog(pod["metadata"]["namespace"], pod["metadata"]["name"], container["name"], False),
        )
        for pod in (await cluster.client.list(PODS)).objects()
        for container in (*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ()))
        if "running" in container.get("state", ()) and pod["spec"].get("nodeName") not in cluster.off
    ]
    running.sort(key=lambda run: (run[1].namespace != cluster.namespace, run[0]))
    queries = [query for _, query in running[:MAX_PODS]]
    logs = await asyncio.gather(*(_read_last_lines(cluster, query) for query in queries))
    for query, lines in zip(queries, logs, strict=True):
        if lines:
            yield "\n".join([f"{query.namespace}/{query.pod}  container {query.container}", *lines])
    if any(logs) and len(running) > MAX_PODS:
        yield f"and {len(running) - MAX_PODS} more containers"


async def _read_last_lines(cluster: Cluster, query: ReadLog) -> list[str]:
    from orchestrator.embedding.diagnosis import read_cluster_log  # Only failures need the diagnostics.

    text = await read_cluster_log(cluster.system, get_runtime(cluster).api, query)
    return [f"  {escape_text(line)}" for line in text.splitlines()[-LOG_LINES:]]


def _iter_failed_runs(pod: Object) -> Iterator[tuple[Object, ReadLog]]:
    """The end and the log of each container's latest run that failed."""
    meta, status = pod["metadata"], pod.get("status") or {}
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        for field in ("state", "lastState"):
            ending = (container.get(field) or {}).get("terminated") or {}
            if ending.get("exitCode"):
                yield ending, ReadLog(meta["namespace"], meta["name"], container["name"], field == "lastState")
                break


def _list_failed_requests(cluster: Cluster) -> list[str]:
    """The latest requests of clients over HTTPS that were refused or got no response."""
    return [request.line() for request in cluster.list_requests() if request.code >= 400 or not request.code][
        -MAX_REQUESTS:
    ]


async def _format_events(cluster: Cluster) -> str:
    events = (await cluster.client.list(EVENTS)).objects()
    events.sort(key=lambda event: int(event["metadata"]["resourceVersion"]))
    return "\n".join(_format_event(cluster, event) for event in events[-MAX_EVENTS:])


def _format_event(cluster: Cluster, event: Object) -> str:
    involved = event.get("involvedObject") or {}
    timestamp = event.get("lastTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    age = cluster.system.clock.time() - parse_time(timestamp) if timestamp else 0.0
    name = f"{str(involved.get('kind')).lower()}/{involved.get('name')}"
    return f"{age:6.0f} s ago  {event.get('type', '')}  {event.get('reason', '')}  {name}: {event.get('message', '')}"


async def _format_changes(cluster: Cluster, failure: Unmet) -> str:
    """The latest changes of the object that the test waited for, field by field."""
    last: Any = failure.last
    kind = find_builtin_kind(failure.what.partition("/")[0])
    if kind is None:
        return ""
    meta = last["metadata"]
    namespace_prefix = f"{meta['namespace']}/" if kind.namespaced else ""
    values = await get_runtime(cluster).store.ask(
        GetRecentValues(f"{kind.prefix}{namespace_prefix}{meta['name']}", MAX_CHANGES + 1)
    )
    objects = [(revision, _join_parts(revision, parts)) for revision, parts in values]
    lines: list[str] = []
    for (_, before), (revision, after) in pairwise(objects):
        changed = list(describe_differences(before, after))
        lines.append(f"revision {revision}:")
        lines += [f"  {line}" for line in changed[:MAX_LINES]]
        if len(changed) > MAX_LINES:
            lines.append(f"  and {len(changed) - MAX_LINES} more fields")
    return "\n".join(lines)


def _join_parts(revision: int, parts: Parts) -> Object:
    metadata, status, rest = parts
    return decode_parts(metadata, status, rest, revision)


def _format_causes(failure: Unmet) -> str:
    steps = [*reversed(failure.evidence.steps), *reversed(failure.evidence.trigger)]
    return "\n".join(
        f"revision {step.revision}  {title_of_key(step.key)}{' deleted' if step.deleted else ''}  by {step.actor}"
        + (f", because of revision {step.parent}" if step.parent else "")
        for step in sorted(steps, key=lambda step: step.revision)
    )
