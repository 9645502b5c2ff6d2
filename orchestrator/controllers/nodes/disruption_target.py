"""The pod condition DisruptionTarget: why the control plane is about to delete a pod. Pure."""

from orchestrator.apimachinery import conditions
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request
from orchestrator.client.requests import patch_status
from orchestrator.client.view import View

DISRUPTION_TARGET = "DisruptionTarget"


def build_disruption_patch(view: View, reason: str, message: str, now: float, *, phase: str = "") -> Request:
    """A status patch that sets the condition, and the pod's phase if given."""
    condition = conditions.make(DISRUPTION_TARGET, True, reason, message, now) | {"observedGeneration": view.generation}
    status = conditions.build_patch(view.status.get("conditions") or (), condition)
    if phase:
        status |= {"phase": phase, "observedGeneration": view.generation}
    return patch_status(PODS, view.name, view.namespace, view.uid, status)
