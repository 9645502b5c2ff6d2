"""The pods of a Job: their creation, index and result. Pure."""

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import SUCCEEDED, find_pod_condition, get_pod_info
from orchestrator.controllers.workloads.template import pod_from_template

TRACKING_FINALIZER = "batch.kubernetes.io/job-tracking"
"""The finalizer that keeps an ended pod until it is counted."""
COMPLETION_INDEX_KEY = "batch.kubernetes.io/job-completion-index"
INDEX_FAILURES_ANNOTATION = "batch.kubernetes.io/job-index-failure-count"
INDEX_IGNORED_ANNOTATION = "batch.kubernetes.io/job-index-ignored-failure-count"
INDEX_VARIABLE = "JOB_COMPLETION_INDEX"
MAX_HOSTNAME = 63
MAX_GENERATED_PREFIX = 58
"""The API server truncates a longer ``generateName``, which would cut off the index."""


class JobInfo(msgspec.Struct, frozen=True, kw_only=True):
    """The spec of a Job, with defaults."""

    selector: Selector
    parallelism: int
    completions: int | None
    indexed: bool
    suspended: bool
    backoff_limit: int
    index_limit: int | None
    max_failed_indexes: int | None
    deadline: float | None
    failure_rules: list[Object]
    success_rules: list[Object]
    only_failed: bool
    """Replace a pod when it has ended, not as soon as it is being deleted."""
    restarts_in_place: bool
    managed_elsewhere: bool

    @property
    def member_settings(self) -> tuple[Selector, bool, bool, bool]:
        """The arguments of ``JobMembers``."""
        return self.selector, self.indexed, self.only_failed, self.restarts_in_place


def read_job_info(view: View) -> JobInfo:
    spec = view.spec
    failure = (spec.get("podFailurePolicy") or {}).get("rules") or []
    per_index = spec.get("backoffLimitPerIndex")
    template = (spec.get("template") or {}).get("spec") or {}
    return JobInfo(
        selector=from_label_selector(spec.get("selector")),
        parallelism=spec.get("parallelism", 1),
        completions=spec.get("completions"),
        indexed=spec.get("completionMode") == "Indexed",
        suspended=bool(spec.get("suspend")),
        backoff_limit=spec.get("backoffLimit", 6 if per_index is None else 2**31 - 1),
        index_limit=per_index,
        max_failed_indexes=spec.get("maxFailedIndexes"),
        deadline=spec.get("activeDeadlineSeconds"),
        failure_rules=failure,
        success_rules=(spec.get("successPolicy") or {}).get("rules") or [],
        only_failed=bool(failure) or spec.get("podReplacementPolicy") == "Failed",
        restarts_in_place=template.get("restartPolicy") == "OnFailure",
        managed_elsewhere=spec.get("managedBy", "kubernetes.io/job-controller") != "kubernetes.io/job-controller",
    )


def get_job_selector(view: View) -> Selector:
    return view.memoize(read_job_info).selector


def has_tracking_finalizer(view: View) -> bool:
    """Whether the pod still has the finalizer, which means that it is not counted."""
    return TRACKING_FINALIZER in view.meta.finalizers


def get_completion_index(view: View) -> int | None:
    text = view.annotations.get(COMPLETION_INDEX_KEY, "")
    return int(text) if text.isdigit() else None


def read_count_annotation(view: View, annotation: str) -> int:
    text = view.annotations.get(annotation, "")
    return int(text) if text.isdigit() else 0


def has_pod_succeeded(view: View) -> bool:
    return get_pod_info(view).phase == SUCCEEDED


def has_pod_ended(view: View) -> bool:
    """Whether no container of the pod runs: it has finished, or it is being deleted and no kubelet has to end it.

    A grace period of 0 is set by the kubelet when all containers have ended.
    """
    pod_info = get_pod_info(view)
    return pod_info.finished or (view.deleting and (not pod_info.node or view.meta.deletionGracePeriodSeconds == 0))


def counts_as_failed(view: View, job_info: JobInfo) -> bool:
    """Whether the pod counts as failed. A pod that is being deleted counts as failed at once, unless replacements wait
    for its end."""
    if has_pod_succeeded(view):
        return False
    return has_pod_ended(view) or (view.deleting and not job_info.only_failed)


def get_end_time(view: View, now: float) -> float:
    """When the last container or sidecar ended, or the closest known time."""
    sidecars = {
        entry["name"] for entry in view.spec.get("initContainers") or () if entry.get("restartPolicy") == "Always"
    }
    statuses = [
        *(view.status.get("containerStatuses") or ()),
        *(status for status in view.status.get("initContainerStatuses") or () if status["name"] in sidecars),
    ]
    finish_times = [
        ((status.get("state") or {}).get("terminated") or {}).get("finishedAt") or "" for status in statuses
    ]
    if finish_times and all(finish_times):
        return max(map(parse_time, finish_times))
    ready_condition = find_pod_condition(view, "Ready")
    if ready_condition is not None and ready_condition.status == "False" and ready_condition.lastTransitionTime:
        return parse_time(ready_condition.lastTransitionTime)
    if view.meta.deletionTimestamp:
        return parse_time(view.meta.deletionTimestamp) - (view.meta.deletionGracePeriodSeconds or 0)
    return parse_time(view.meta.creationTimestamp) if view.meta.creationTimestamp else now


def build_job_pod(
    owner: View, job_info: JobInfo, reference: Object, index: int | None, failures: tuple[int, int]
) -> Object:
    """A new pod; ``index`` None without indexes. ``failures``: the counted and ignored failures of the index."""
    template = owner.spec.get("template") or {}
    suffix = "-" if index is None else f"-{index}-"
    prefix = owner.name[: MAX_GENERATED_PREFIX - len(suffix)] + suffix
    manifest = pod_from_template(template, owner.namespace, reference, generate_name=prefix)
    metadata = manifest["metadata"]
    metadata["finalizers"] = [*metadata.get("finalizers", ()), TRACKING_FINALIZER]
    if index is None:
        return manifest
    added = {COMPLETION_INDEX_KEY: str(index)}
    if job_info.index_limit is not None:
        added[INDEX_FAILURES_ANNOTATION] = str(failures[0])
        if failures[1]:
            added[INDEX_IGNORED_ANNOTATION] = str(failures[1])
    metadata["annotations"] = {**metadata.get("annotations", {}), **added}
    metadata["labels"] = {**metadata.get("labels", {}), COMPLETION_INDEX_KEY: str(index)}
    spec = {**manifest["spec"], "hostname": f"{owner.name[: MAX_HOSTNAME - len(str(index)) - 1]}-{index}"}
    for name in ("initContainers", "containers"):
        if spec.get(name):
            spec[name] = [_add_index_variable(container) for container in spec[name]]
    return {**manifest, "spec": spec}


def _add_index_variable(container: Object) -> Object:
    """The container with its index in an environment variable."""
    env = container.get("env") or []
    if any(variable.get("name") == INDEX_VARIABLE for variable in env):
        return container
    source = {"fieldRef": {"apiVersion": "v1", "fieldPath": f"metadata.labels['{COMPLETION_INDEX_KEY}']"}}
    return {**container, "env": [*env, {"name": INDEX_VARIABLE, "valueFrom": source}]}
