"""What an autoscaler decided."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DEPLOYMENTS,
    HORIZONTALPODAUTOSCALERS,
    STATEFULSETS,
)
from orchestrator.why.search import Reason, Search, get, items
from orchestrator.why.text import condition, place, sentence, title
from orchestrator.why.workload import why_workload


def why_autoscaler(scaler: Object) -> Search[Reason | None]:
    name, spec, status = title(HORIZONTALPODAUTOSCALERS, scaler), scaler["spec"], scaler.get("status") or {}
    target = _target(scaler)
    for other in (yield from items(HORIZONTALPODAUTOSCALERS, scaler["metadata"]["namespace"])):
        if other["metadata"]["name"] != scaler["metadata"]["name"] and _target(other) == target:
            return Reason(
                f"{name} and {title(HORIZONTALPODAUTOSCALERS, other)} both have {target} as spec.scaleTargetRef",
                "Delete one of them, and give the other all metrics.",
            )
    for type in ("AbleToScale", "ScalingActive"):
        found = condition(scaler, type)
        if found is not None and found["status"] == "False":
            cause = yield from _broken_target(scaler)
            if cause is not None and "no metrics returned" in found.get("message", ""):
                return Reason(
                    f"{name} does not scale {target}, because {cause.sentence}", cause.next, (name, *cause.path)
                )
            return Reason(
                f"{name} does not scale {target}: {sentence(found.get('message', ''))}",
                _remedy(type, found.get("reason", ""), sentence(found.get("message", "")), target + place(scaler)),
            )
    limited = condition(scaler, "ScalingLimited")
    wanted = status.get("desiredReplicas", 0)
    if limited is not None and limited["status"] == "True" and wanted == spec["maxReplicas"]:
        return Reason(
            f"{name} holds {target} at {wanted} replicas, the most it may (spec.maxReplicas)", "Raise maxReplicas."
        )
    if limited is not None and limited["status"] == "True" and wanted == spec.get("minReplicas", 1) > 1:
        return Reason(
            f"{name} holds {target} at {wanted} replicas, the least it may (spec.minReplicas)",
            "Lower minReplicas, if fewer will do.",
        )
    measured = [
        f"{one['resource']['name']} is at {one['resource']['current'].get('averageUtilization')} %"
        for one in status.get("currentMetrics") or ()
        if (one.get("resource") or {}).get("current", {}).get("averageUtilization") is not None
    ]
    if wanted != status.get("currentReplicas", wanted):
        return Reason(
            f"{name} scales {target} from {status.get('currentReplicas', 0)} to {wanted}: {', '.join(measured)}",
            f"podium why{place(scaler)} {target} shows how far it is.",
        )
    return None


def _target(scaler: Object) -> str:
    wanted = scaler["spec"]["scaleTargetRef"]
    return f"{wanted['kind'].lower()}/{wanted['name']}"


def _broken_target(scaler: Object) -> Search[Reason | None]:
    """Explains why the pods of the autoscaler's target do not run. Such pods report no usage."""
    wanted = scaler["spec"]["scaleTargetRef"]
    for kind in (DEPLOYMENTS, STATEFULSETS):
        if kind.kind == wanted["kind"]:
            target = yield from get(kind, wanted["name"], scaler["metadata"]["namespace"])
            return None if target is None else (yield from why_workload(kind, target))
    return None


def _remedy(type: str, reason: str, message: str, target: str) -> str:
    if type == "AbleToScale":
        return f"Check that {target.partition(' ')[0]} exists and can be scaled."
    if reason == "ScalingDisabled":
        return f"kubectl scale {target} --replicas=1"
    if "missing request" in message:
        return "Set resources.requests of that container in the pod template."
    if "custom metrics" in message or "external metrics" in message:
        return "Install an adapter that serves these metrics, or scale by cpu or memory."
    return "Its pods need resources.requests, and something that measures them: kubectl top pods"
