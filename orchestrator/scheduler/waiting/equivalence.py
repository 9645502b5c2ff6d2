"""Which unschedulable pods wait for the same thing, so that the failure of one pod stands for all of them."""

from collections.abc import Callable, Hashable

from orchestrator.scheduler.decision import Diagnosis
from orchestrator.scheduler.hints import list_claim_keys
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot


def build_equivalence_key(shape: Shape, diagnosis: Diagnosis, snapshot: Snapshot) -> Hashable:
    """The filters of the diagnosis reject the same nodes for all pods with equal keys.

    The key includes the state of the pod's claims. A change of such a claim requeues the pod.
    """
    if not diagnosis.plugins <= _FILTER_INPUTS.keys():
        return shape.key
    room = shape.scheduler, shape.priority, shape.preemption_policy, frozenset(shape.requests.items()), shape.ports
    inputs = tuple(_FILTER_INPUTS[plugin](shape, snapshot) for plugin in sorted(diagnosis.plugins))
    return room, diagnosis.prefilter, inputs


def _describe_volume_claims(shape: Shape, snapshot: Snapshot) -> Hashable:
    return tuple(map(snapshot.volumes.describe_claim, list_claim_keys(shape)))


_FILTER_INPUTS: dict[str, Callable[[Shape, Snapshot], Hashable]] = {
    "NodeUnschedulable": lambda shape, _: shape.tolerations,
    "TaintToleration": lambda shape, _: shape.tolerations,
    "NodeAffinity": lambda shape, _: (frozenset(shape.node_selector.items()), shape.node_terms),
    "NodeDeclaredFeatures": lambda shape, _: shape.features,
    "NodePorts": lambda shape, _: None,
    "NodeResourcesFit": lambda shape, _: None,
    "VolumeBinding": _describe_volume_claims,
    "DynamicResources": lambda shape, snapshot: snapshot.devices.describe_claims(shape) if snapshot.devices else None,
}
"""What each filter reads of a pod, beside its requests and ports. Other filters may read the whole shape."""
