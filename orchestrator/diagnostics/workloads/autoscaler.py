"""What an autoscaler decided. Its conditions are the result of its last plan, which is at most one period old."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    HORIZONTALPODAUTOSCALERS,
)
from orchestrator.controllers.workloads.autoscaler_behavior import explain_limit
from orchestrator.diagnostics.indexes import compute_once, group_by_keys
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    get_object,
    list_objects,
)
from orchestrator.diagnostics.text import (
    find_condition,
    format_namespace_flag,
    judge_wait,
    object_title,
    to_clause,
)
from orchestrator.diagnostics.workloads.replicas import WORKLOAD_KINDS, explain_workload

FAILURE_REASONS = (
    ("FailedGetScale", "spec.scaleTargetRef", "Check that the target exists and can be scaled."),
    ("FailedUpdateScale", "spec.scaleTargetRef", "Correct what the message names."),
    ("ScalingDisabled", "spec.replicas of the target", "Scale the target to 1 or more."),
    ("Selector", "spec.selector of the target", "Give the target a selector that matches only its own pods."),
    ("request for", "resources.requests", "Set resources.requests of that container in the pod template."),
    ("custom metrics", "spec.metrics", "Install an adapter that serves these metrics, or scale by cpu or memory."),
    ("external metrics", "spec.metrics", "Install an adapter that serves these metrics, or scale by cpu or memory."),
    ("Metric", "spec.metrics", "Correct the metric, or check that the pods are measured: kubectl top pods"),
)
"""A part of the reason or message of a false condition, the deciding field, and the remedy."""
SAMPLING_SECONDS = 90.0
"""How long new pods may lack samples of their usage."""


def explain_autoscaler(scaler: Object) -> Search[RootCause | None]:
    name, target = object_title(HORIZONTALPODAUTOSCALERS, scaler), _scale_target_title(scaler)
    scalers = yield from list_objects(HORIZONTALPODAUTOSCALERS, scaler["metadata"]["namespace"])
    for other in compute_once(group_by_keys, scalers, _list_scale_targets).get(target, ()):
        if other["metadata"]["name"] != scaler["metadata"]["name"]:
            return RootCause(
                f"{name} and {object_title(HORIZONTALPODAUTOSCALERS, other)} both have {target} as spec.scaleTargetRef",
                "Delete one of them, and give the other all metrics.",
            )
    for condition_type in ("AbleToScale", "ScalingActive"):
        condition = find_condition(scaler, condition_type)
        if condition is not None and condition["status"] == "False":
            return (yield from _explain_failure(scaler, condition))
    if find_condition(scaler, "AbleToScale") is None:
        return explain_unknown(HORIZONTALPODAUTOSCALERS, scaler, "has not been evaluated by its controller")
    return _explain_limits(scaler) or _explain_scaling(scaler)


def _explain_failure(scaler: Object, condition: Object) -> Search[RootCause]:
    name, message = object_title(HORIZONTALPODAUTOSCALERS, scaler), to_clause(condition.get("message", ""))
    prefix = f"{name} does not scale {_scale_target_title(scaler)}"
    lacks_samples = "no metrics returned" in message or "did not receive metrics" in message
    if lacks_samples and (cause := (yield from _explain_broken_target(scaler))):
        return cause.explain(name, f"{prefix}, because ")
    since = condition.get("lastTransitionTime")
    state = (yield from judge_wait(since, SAMPLING_SECONDS)) if lacks_samples else State.FAILING
    for keyword, field, remedy in FAILURE_REASONS:
        if keyword in f"{condition.get('reason')} {message}":
            return RootCause(f"{prefix}: {message} ({field})", remedy, state=state)
    return explain_unknown(HORIZONTALPODAUTOSCALERS, scaler, "does not scale its target")


def _explain_limits(scaler: Object) -> RootCause | None:
    spec, desired = scaler["spec"], scaler["status"].get("desiredReplicas", 0)
    for condition_type in ("ScalingLimited", "AbleToScale"):
        limit = (find_condition(scaler, condition_type) or {}).get("reason", "")
        reason, is_at_minimum = explain_limit(spec, limit), desired == spec.get("minReplicas", 1)
        is_current = {
            "TooManyReplicas": desired == spec["maxReplicas"],
            "TooFewReplicas": is_at_minimum and desired > 1,
            "ScaleDownStabilized": not is_at_minimum,
        }.get(limit, True)
        if reason is not None and is_current:
            name, target = object_title(HORIZONTALPODAUTOSCALERS, scaler), _scale_target_title(scaler)
            metric = _format_metric_suffix(scaler) if limit != "TooFewReplicas" else ""
            sentence = f"{name} holds {target} at {desired} replicas, {reason.clause}{metric}"
            return RootCause(sentence, reason.remedy, state=State.INTENDED)
    return None


def _explain_scaling(scaler: Object) -> RootCause | None:
    status, target = scaler["status"], _scale_target_title(scaler)
    desired, current = status.get("desiredReplicas", 0), status.get("currentReplicas", 0)
    if desired == current:
        return None
    measured = "".join(
        f"; {metric['resource']['name']} is at {utilization} %"
        for metric in status.get("currentMetrics") or ()
        if (utilization := (metric.get("resource") or {}).get("current", {}).get("averageUtilization")) is not None
    ) + _format_metric_suffix(scaler)
    return RootCause(
        f"{object_title(HORIZONTALPODAUTOSCALERS, scaler)} scales {target} from {current} to {desired}{measured}",
        f"See how far it is: podium why{format_namespace_flag(scaler)} {target}",
        state=State.IN_PROGRESS,
    )


def describe_deciding_metric(scaler: Object) -> str:
    """Which metric proposed the most replicas; "" if the autoscaler has no proposal."""
    condition = find_condition(scaler, "ScalingActive") or {}
    metric = condition.get("message", "").partition("calculate a replica count from ")[2]
    return f"the deciding metric is {metric}" if metric else ""


def _format_metric_suffix(scaler: Object) -> str:
    description = describe_deciding_metric(scaler)
    return f"; {description}" if description else ""


def _list_scale_targets(scaler: Object) -> list[str]:
    return [_scale_target_title(scaler)]


def _scale_target_title(scaler: Object) -> str:
    reference = scaler["spec"]["scaleTargetRef"]
    return f"{reference['kind'].lower()}/{reference['name']}"


def _explain_broken_target(scaler: Object) -> Search[RootCause | None]:
    """Explains why the pods of the autoscaler's target do not run. Such pods report no usage."""
    reference = scaler["spec"]["scaleTargetRef"]
    for kind in WORKLOAD_KINDS:
        if kind.kind == reference["kind"]:
            target = yield from get_object(kind, reference["name"], scaler["metadata"]["namespace"])
            return None if target is None else (yield from explain_workload(kind, target))
    return None
