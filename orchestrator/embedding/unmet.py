"""The error of a failed ``wait``: what was missing, why, and the command that repeats the run. Pure."""

from collections.abc import Mapping, Sequence

import msgspec

from orchestrator.apimachinery.conditions import (
    describe_condition,
    find_condition,
    has_true_condition,
    list_conditions,
    read_status,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.kind_names import title_of_key
from orchestrator.store.protocol import CauseStep

MAX_LISTED_PODS = 3
"""The maximum number of pods that get their own line in the message."""
EMBEDDER_NAME = "you"
"""How a failure message names the program that embeds the cluster, when it lists who caused a change."""


class Evidence(msgspec.Struct, frozen=True):
    """The cluster's state when the wait ended. ``pods`` belong to the object, ``all_pods`` are all of the cluster."""

    found: Object | None
    pods: Sequence[Object] = ()
    nodes: Sequence[Object] = ()
    all_pods: Sequence[Object] = ()
    steps: Sequence[CauseStep] = ()
    """The chain of causes that explains why the first unready pod should exist, newest first."""
    trigger: Sequence[CauseStep] = ()
    """The chain of causes that created this pod, newest first, as far as it differs from ``steps``."""
    obstacle: str = ""
    """Why the wait could not succeed, if ``found`` does not show the reason."""
    pod_reasons: Mapping[str, str] = {}
    """What ``why`` says about the first unready pods, by their names."""
    reason: str = ""
    """What ``why`` says about an object that has no unready pods."""
    controllers: Sequence[str] = ()
    """What keeps controllers from doing their work."""
    handlers: Sequence[str] = ()
    """The program's handlers that were still running when virtual time had used up the wait."""


class Unmet(AssertionError):
    """A goal was not met in time. ``last`` is the last known state of the object."""

    def __init__(self, what: str, goal: str, seconds: float, evidence: Evidence, replay: str = "") -> None:
        self.what = what
        self.goal = goal
        self.seconds = seconds
        self.evidence = evidence
        self.last = evidence.found
        self.replay = replay
        super().__init__(self.text())

    def text(self) -> str:
        lines = [f"waited for {self.what} {self.goal}: {describe_shortfall(self.evidence, self.goal)}"]
        if self.goal != "deleted" and (ending := describe_ending(self.last)):
            lines[0] += f"; {ending}, so the wait can no longer succeed"
        lines += format_unready_pod_lines(self.evidence)
        if self.evidence.reason:
            lines.append(f"  why: {self.evidence.reason}")
        lines += [f"  controller {problem}" for problem in self.evidence.controllers]
        lines += [f"  {handler}" for handler in self.evidence.handlers]
        if self.evidence.handlers:
            lines.append('  Virtual time does not wait for slow work. If that work should finish, use clock="real".')
        if self.evidence.steps:
            lines.append(f"  because: {format_cause_chain(self.evidence.steps)}")
        if self.evidence.trigger:
            lines.append(f"  after: {format_cause_chain(self.evidence.trigger)}")
        if self.replay:
            lines.append(f"replay: {self.replay}")
        return "\n".join(lines)


def describe_ending(obj: Object | None) -> str:
    """How a Job or a pod has ended for good; "" if its status may still change."""
    if obj is None:
        return ""
    kind, phase = (obj.get("apiVersion"), obj.get("kind")), read_status(obj).get("phase")
    if kind == ("v1", "Pod") and phase in ("Succeeded", "Failed"):
        return f"the pod has {phase.lower()}"
    if kind == ("batch/v1", "Job"):
        for name, verb in (("Failed", "failed"), ("Complete", "completed")):
            if (condition := find_condition(obj, name)) and condition.get("status") == "True":
                return f"the Job has {verb} ({condition.get('reason') or name})"
    return ""


def describe_shortfall(evidence: Evidence, goal: str) -> str:
    """What was missing: ``2 of 3 pods ready``, or the current condition."""
    obj = evidence.found
    if evidence.obstacle:
        return evidence.obstacle
    if obj is None:
        return "it is not there"
    wanted = (obj.get("spec") or {}).get("replicas", len(evidence.pods))
    ready = sum(is_ready(pod) for pod in evidence.pods)
    parts = []
    if evidence.pods or isinstance((obj.get("spec") or {}).get("replicas"), int):
        parts.append(f"{ready} of {wanted} pods ready")
    if not parts or ready >= wanted or not evidence.pods:
        parts += _format_condition_lines(obj, goal)
    return "; ".join(parts)


def _format_condition_lines(obj: Object, goal: str) -> list[str]:
    name = goal.partition("=")[0]
    status = read_status(obj)
    failed = find_condition(obj, "ReplicaFailure")
    if failed is not None:
        return [f"pods cannot be made: {failed.get('message', failed.get('reason', ''))}"]
    current = find_condition(obj, name)
    if current is not None:
        return [describe_condition(current)]
    if "phase" in status:
        return [f"its phase is {status['phase']}"]
    known = ", ".join(f"{entry.get('type')}={entry.get('status')}" for entry in list_conditions(obj))
    return [f"it has the conditions {known}" if known else "it has no condition yet"]


def format_unready_pod_lines(evidence: Evidence) -> list[str]:
    """One line for each of the first ``MAX_LISTED_PODS`` pods that are not ready."""
    troubled = unready_pods(evidence.pods)
    lines = [
        f"  pod/{pod['metadata']['name']}  {format_pod_phase(pod)}  "
        f"{evidence.pod_reasons.get(pod['metadata']['name'], '')}"
        for pod in troubled[:MAX_LISTED_PODS]
    ]
    if len(troubled) > MAX_LISTED_PODS:
        lines.append(f"  and {len(troubled) - MAX_LISTED_PODS} more pods that are not ready")
    return lines


def unready_pods(pods: Sequence[Object]) -> list[Object]:
    """The pods that are neither ready nor succeeded, without terminating ones unless there are no others."""
    unready = [pod for pod in pods if not is_ready(pod) and format_pod_phase(pod) != "Succeeded"]
    return [pod for pod in unready if "deletionTimestamp" not in pod["metadata"]] or unready


def format_pod_phase(pod: Object) -> str:
    if "deletionTimestamp" in pod["metadata"]:
        return "Terminating"
    return str((pod.get("status") or {}).get("phase", "Pending"))


def is_ready(pod: Object) -> bool:
    return has_true_condition(pod, "Ready") and "deletionTimestamp" not in pod["metadata"]


def format_cause_chain(steps: Sequence[CauseStep]) -> str:
    """The chain from its first cause: ``deployment/web (you, revision 12) -> replicaset/web-7d4 (revision 13)``."""
    parts = []
    for number, step in enumerate(reversed(steps)):
        author = EMBEDDER_NAME if step.actor == ADMIN_IDENTITY.user else step.actor.rpartition("/")[2]
        author_prefix = f"{author}, " if number == 0 and author else ""
        title = f"{title_of_key(step.key)} deleted" if step.deleted else title_of_key(step.key)
        parts.append(f"{title} ({author_prefix}revision {step.revision})")
    return " -> ".join(parts)
