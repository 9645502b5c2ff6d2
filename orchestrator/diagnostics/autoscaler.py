"""What an autoscaler decided."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DEPLOYMENTS,
    HORIZONTALPODAUTOSCALERS,
    STATEFULSETS,
)
from orchestrator.diagnostics.search import RootCause, Search, get_object, list_objects
from orchestrator.diagnostics.text import find_condition, format_namespace_flag, object_title, to_clause
from orchestrator.diagnostics.workload import explain_workload


def explain_autoscaler(scaler: Object) -> Search[RootCause | None]:
    name, spec, status = object_title(HORIZONTALPODAUTOSCALERS, scaler), scaler["spec"], scaler.get("status") or {}
    target = _scale_target_title(scaler)
    for other in (yield from list_objects(HORIZONTALPODAUTOSCALERS, scaler["metadata"]["namespace"])):
        if other["metadata"]["name"] != scaler["metadata"]["name"] and _scale_target_title(other) == target:
            return RootCause(
                f"{name} and {object_title(HORIZONTALPODAUTOSCALERS, other)} both have {target} as spec.scaleTargetRef",
                "Delete one of them, and give the other all metrics.",
            )
    for type in ("AbleToScale", "ScalingActive"):
        scaling_condition = find_condition(scaler, type)
        if scaling_condition is not None and scaling_condition["status"] == "False":
            cause = yield from _explain_broken_target(scaler)
            if cause is not None and "no metrics returned" in scaling_condition.get("message", ""):
                return RootCause(
                    f"{name} does not scale {target}, because {cause.sentence}", cause.next, (name, *cause.path)
                )
            return RootCause(
                f"{name} does not scale {target}: {to_clause(scaling_condition.get('message', ''))}",
                _suggest_remedy(
                    type,
                    scaling_condition.get("reason", ""),
                    to_clause(scaling_condition.get("message", "")),
                    target + format_namespace_flag(scaler),
                ),
            )
    limited = find_condition(scaler, "ScalingLimited")
    desired = status.get("desiredReplicas", 0)
    if limited is not None and limited["status"] == "True" and desired == spec["maxReplicas"]:
        return RootCause(
            f"{name} holds {target} at {desired} replicas, the most it may (spec.maxReplicas)", "Raise maxReplicas."
        )
    if limited is not None and limited["status"] == "True" and desired == spec.get("minReplicas", 1) > 1:
        return RootCause(
            f"{name} holds {target} at {desired} replicas, the least it may (spec.minReplicas)",
            "Lower minReplicas, if fewer will do.",
        )
    measured = [
        f"{metric['resource']['name']} is at {metric['resource']['current'].get('averageUtilization')} %"
        for metric in status.get("currentMetrics") or ()
        if (metric.get("resource") or {}).get("current", {}).get("averageUtilization") is not None
    ]
    if desired != status.get("currentReplicas", desired):
        return RootCause(
            f"{name} scales {target} from {status.get('currentReplicas', 0)} to {desired}: {', '.join(measured)}",
            f"podium why{format_namespace_flag(scaler)} {target} shows how far it is.",
        )
    return None


def _scale_target_title(scaler: Object) -> str:
    reference = scaler["spec"]["scaleTargetRef"]
    return f"{reference['kind'].lower()}/{reference['name']}"


def _explain_broken_target(scaler: Object) -> Search[RootCause | None]:
    """Explains why the pods of the autoscaler's target do not run. Such pods report no usage."""
    reference = scaler["spec"]["scaleTargetRef"]
    for kind in (DEPLOYMENTS, STATEFULSETS):
        if kind.kind == reference["kind"]:
            target = yield from get_object(kind, reference["name"], scaler["metadata"]["namespace"])
            return None if target is None else (yield from explain_workload(kind, target))
    return None


def _suggest_remedy(type: str, reason: str, message: str, target: str) -> str:
    if type == "AbleToScale":
        return f"Check that {target.partition(' ')[0]} exists and can be scaled."
    if reason == "ScalingDisabled":
        return f"kubectl scale {target} --replicas=1"
    if "missing request" in message:
        return "Set resources.requests of that container in the pod template."
    if "custom metrics" in message or "external metrics" in message:
        return "Install an adapter that serves these metrics, or scale by cpu or memory."
    return "Its pods need resources.requests, and something that measures them: kubectl top pods"
