"""TaintNodesByCondition: taints a new node, so that no pod is scheduled to it before it is ready."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.writes.write import Write

NOT_READY: Object = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}


def add_not_ready_taint(write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj["spec"] = dict(obj.get("spec") or {})
    taints = spec.get("taints") or []
    if not any(all(taint.get(key) == value for key, value in NOT_READY.items()) for taint in taints):
        spec["taints"] = [*taints, dict(NOT_READY)]
