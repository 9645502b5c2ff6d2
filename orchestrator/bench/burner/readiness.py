"""Decides which stages an object has reached, and whether a job can stop waiting for the object."""

from collections.abc import Callable, Sequence
from typing import Any

import jq

from orchestrator.apimachinery.conditions import list_conditions, read_observed_generation, read_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.gotemplate.values import format_value
from orchestrator.bench.burner.job_file import StatusPath
from orchestrator.bench.failure import BenchmarkError
from orchestrator.embedding.goal import has_outdated_status

Rule = Callable[[Object], bool]
"""Whether an object is ready. Raises ``BenchmarkError`` if the object can never become ready."""


def list_stages(obj: Object) -> list[str]:
    """The types of the conditions that are true, and ``Succeeded`` for an object in that phase."""
    stages = [str(entry.get("type")) for entry in list_conditions(obj) if entry.get("status") in ("True", True)]
    return [*stages, "Succeeded"] if read_status(obj).get("phase") == "Succeeded" else stages


def read_stage_generations(obj: Object) -> dict[str, int | None]:
    """For each stage that the object is in, the generation that the stage describes, if the object says so."""
    conditions = {str(entry.get("type")): entry for entry in list_conditions(obj)}
    return {stage: read_observed_generation(obj, conditions.get(stage, {})) for stage in list_stages(obj)}


def is_ready_for_generation(obj: Object, rule: Rule, generation: int) -> bool:
    """Whether ``obj`` satisfies ``rule`` by a status that describes ``generation`` or a later generation.

    The test is that of ``cluster.wait``, but for the generation that a request has made. Without a status subresource,
    the operator's own write makes another generation.
    """
    if obj["metadata"].get("generation", 0) < generation or not rule(obj):
        return False
    if has_outdated_status({**obj, "metadata": {**obj["metadata"], "generation": generation}}):
        return False
    listed = list_conditions(obj)
    current = [
        entry if (read_observed_generation(obj, entry) or generation) >= generation else {"type": entry.get("type")}
        for entry in listed
    ]
    return current == listed or rule({**obj, "status": {**read_status(obj), "conditions": current}})


def explain_early_readiness(obj: Object) -> str:
    """The note for an object that was ready in the response to a request, before any controller could react."""
    parts = [read_status(obj), *list_conditions(obj)]
    if any(isinstance(part.get("observedGeneration"), int) for part in parts):
        cause = "The requests did not change their generation"
    else:
        cause = "Their status has no observedGeneration, which would tell a new status from the old"
    return (
        f"{obj['kind']} objects were already ready in the response. {cause}, "
        "so Done, the duration and the rates do not include the work of their controller."
    )


def is_custom_group(group: str) -> bool:
    return "." in group and not group.endswith(".k8s.io")


def describe_object(obj: Object) -> str:
    metadata = obj["metadata"]
    return f"{obj['kind']} {metadata.get('namespace', '')}/{metadata['name']}".replace(" /", " ")


def describe_unschedulable_pods(pods: Sequence[Object]) -> str:
    """The scheduler's reason for the first pod that fits on no node, or "" if there is no such pod."""
    reasons = [
        f"{describe_object(pod)}: {condition.get('message')}"
        for pod in pods
        for condition in list_conditions(pod)
        if condition.get("reason") == "Unschedulable" and condition.get("status") == "False"
    ]
    return f"the scheduler finds no node for {len(reasons)} of the pods, such as {reasons[0]}" if reasons else ""


def compile_status_rule(paths: Sequence[StatusPath]) -> Rule | None:
    """The rule for ``customStatusPaths``: each jq program must yield its value when it is applied to the status."""
    programs = []
    for path in paths:
        try:
            programs.append((jq.compile(f"try ({path.key})"), format_value(path.value)))
        except ValueError as error:
            raise BenchmarkError(f"the key {path.key!r} in customStatusPaths is not a jq program") from error

    def has_all_values(obj: Object) -> bool:
        status = read_status(obj)
        return bool(status) and all(
            value in map(format_value, program.input_value(status).all()) for program, value in programs
        )

    return has_all_values if programs else None


def _is_status_current(obj: Object) -> bool:
    return bool(read_status(obj).get("observedGeneration", 0) >= obj["metadata"].get("generation", 0))


def _has_ready_replicas(obj: Object) -> bool:
    return _is_status_current(obj) and read_status(obj).get("readyReplicas", 0) == obj["spec"].get("replicas", 1)


def _is_deployment_rolled_out(obj: Object) -> bool:
    counts: set[Any] = {read_status(obj).get(name, 0) for name in ("replicas", "updatedReplicas", "readyReplicas")}
    return _has_ready_replicas(obj) and (len(counts) == 1 or bool(obj["spec"].get("paused")))


def _is_daemon_set_ready(obj: Object) -> bool:
    status = read_status(obj)
    desired = status.get("desiredNumberScheduled")
    is_updated = _updates_on_delete(obj) or status.get("updatedNumberScheduled", 0) == desired
    return _is_status_current(obj) and status.get("numberReady") == desired and is_updated


def _is_stateful_set_rolled_out(obj: Object) -> bool:
    spec, status = obj["spec"], read_status(obj)
    replicas = spec.get("replicas", 1)
    partition = spec.get("updateStrategy", {}).get("rollingUpdate", {}).get("partition", 0)
    is_updated = _updates_on_delete(obj) or status.get("updatedReplicas", 0) >= replicas - partition
    return _has_ready_replicas(obj) and status.get("replicas", 0) == replicas and is_updated


def _updates_on_delete(obj: Object) -> bool:
    return bool(obj["spec"].get("updateStrategy", {}).get("type") == "OnDelete")


def _is_job_complete(obj: Object) -> bool:
    stages = list_stages(obj)
    if "Failed" in stages:
        raise BenchmarkError(f"{describe_object(obj)} has failed")
    return "Complete" in stages


def _is_pod_ready(obj: Object) -> bool:
    if read_status(obj).get("phase") == "Failed":
        raise BenchmarkError(f"{describe_object(obj)} has failed")
    return not {"Ready", "Succeeded"}.isdisjoint(list_stages(obj))


RULES: dict[tuple[str, str], Rule] = {
    ("", "PersistentVolumeClaim"): lambda obj: read_status(obj).get("phase") == "Bound",
    ("", "Pod"): _is_pod_ready,
    ("", "ReplicationController"): _has_ready_replicas,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): lambda obj: "Established" in list_stages(obj),
    ("apps", "DaemonSet"): _is_daemon_set_ready,
    ("apps", "Deployment"): _is_deployment_rolled_out,
    ("apps", "ReplicaSet"): _has_ready_replicas,
    ("apps", "StatefulSet"): _is_stateful_set_rolled_out,
    ("batch", "Job"): _is_job_complete,
    ("cdi.kubevirt.io", "DataSource"): lambda obj: "Ready" in list_stages(obj),
    ("cdi.kubevirt.io", "DataVolume"): lambda obj: "Ready" in list_stages(obj),
    ("kubevirt.io", "VirtualMachine"): lambda obj: "Ready" in list_stages(obj),
    ("kubevirt.io", "VirtualMachineInstance"): lambda obj: "Ready" in list_stages(obj),
    ("snapshot.storage.k8s.io", "VolumeSnapshot"): lambda obj: read_status(obj).get("readyToUse") is True,
}
"""The rules by group and kind. A job waits for an object of another kind only if it has ``customStatusPaths``."""
