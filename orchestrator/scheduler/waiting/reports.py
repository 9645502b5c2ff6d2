"""Reports unschedulable pods and preempts their victims. A pod whose writes have failed gets another attempt."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice

from orchestrator.apimachinery import conditions
from orchestrator.client import requests
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request, Response
from orchestrator.client.recorder import NORMAL, EventRecord, EventRecorder, InvolvedObject
from orchestrator.scheduler.outcome import UnschedulablePod
from orchestrator.scheduler.pod_info import POD_PREEMPTED
from orchestrator.scheduler.snapshot import Placed
from orchestrator.scheduler.writes import (
    build_condition,
    build_unschedulable_status,
    has_succeeded,
    send_batch,
)


@dataclass(frozen=True, slots=True)
class PodReport:
    pod: UnschedulablePod
    revision: int
    victims: list[Placed]
    """The victims that are not terminating yet."""
    writes: list[Request]
    """The patches of pending pods, followed by the condition ``DisruptionTarget`` for each victim."""


def build_report(pod: UnschedulablePod, pods: Cache, now: str) -> PodReport:
    view = pods.get_key(pod.key)
    writes: list[Request] = []
    if view is not None and view.uid == pod.uid:
        status = build_unschedulable_status(view.status, view.generation, pod, now)
        if status is not None:
            writes.append(requests.patch_status(PODS, view.name, view.namespace, pod.uid, status))
    for other in pod.displaced:
        writes.append(requests.patch_status(PODS, other.name, other.namespace, other.uid, {"nominatedNodeName": None}))
    victims = [victim for victim in pod.victims if not victim.terminating]
    for victim in victims:
        text = f"{pod.profile}: preempting to accommodate a higher priority pod"
        victim_view = pods.get(victim.namespace, victim.name)
        generation, victim_status = (0, {}) if victim_view is None else (victim_view.generation, victim_view.status)
        condition = build_condition("DisruptionTarget", "True", POD_PREEMPTED, text, now, generation)
        change = conditions.build_patch(victim_status.get("conditions") or (), condition)
        writes.append(requests.patch_status(PODS, victim.name, victim.namespace, victim.uid, change))
    revision = 0 if view is None else view.revision
    return PodReport(pod, revision, victims, [requests.attach_cause(write, pod.key, revision) for write in writes])


async def finish_reports(
    client: Client, recorder: EventRecorder, reports: Sequence[PodReport], responses: Sequence[Response]
) -> list[UnschedulablePod]:
    """Takes the responses to the reports' writes, deletes the victims, and returns the pods with a failed write.

    A victim is deleted only after it has its condition, by which a Job tells a preemption from a failure.
    """
    failed: dict[str, UnschedulablePod] = {}
    marked: list[tuple[PodReport, Placed]] = []
    remaining = map(has_succeeded, responses)
    for report in reports:
        results = list(islice(remaining, len(report.writes)))
        if not all(results):
            failed[report.pod.uid] = report.pod
        victim_results = zip(report.victims, results[len(results) - len(report.victims) :], strict=True)
        marked += [(report, victim) for victim, is_marked in victim_results if is_marked]
    if not marked:
        return list(failed.values())
    event_time = recorder.take_timestamp()
    deletions = [_build_deletion(report, victim) for report, victim in marked]
    for (report, victim), response in zip(marked, await send_batch(client, deletions), strict=True):
        if has_succeeded(response):
            reference = InvolvedObject("v1", "Pod", victim.namespace, victim.name, victim.uid)
            text = f"Preempted by pod {report.pod.uid} on node {victim.node}"
            recorder.events([EventRecord(reference, NORMAL, "Preempted", text, time=event_time)])
        else:
            failed[report.pod.uid] = report.pod
    return list(failed.values())


def _build_deletion(report: PodReport, victim: Placed) -> Request:
    deletion = requests.delete(PODS, victim.name, victim.namespace, uid=victim.uid)
    return requests.attach_cause(deletion, report.pod.key, report.revision)
