"""DefaultTolerationSeconds: lets pods tolerate a lost node for five minutes, unless they say otherwise.

It runs on updates too: ``spec.tolerations`` is replaced as a whole when a manifest is applied again."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.writes.write import Write

TOLERATION_SECONDS = 300
TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


def add_default_tolerations(write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj["spec"]
    tolerations = spec.get("tolerations") or []
    added = [
        _build_default_toleration(taint)
        for taint in TAINTS
        if not any(_tolerates_taint(toleration, taint) for toleration in tolerations)
    ]
    if added:
        spec["tolerations"] = [*tolerations, *added]


def _tolerates_taint(toleration: Object, taint: str) -> bool:
    return toleration.get("key", "") in ("", taint) and toleration.get("effect", "") in ("", "NoExecute")


def _build_default_toleration(taint: str) -> Object:
    return {"key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": TOLERATION_SECONDS}
