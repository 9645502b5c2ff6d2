"""DefaultIngressClass: sets the newest default IngressClass on Ingresses that name none."""

from __future__ import annotations

from orchestrator.apimachinery.meta import find_newest_default
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

DEFAULT = "ingressclass.kubernetes.io/is-default-class"
CLASS = "kubernetes.io/ingress.class"
"""The annotation that named the class before ``spec.ingressClassName`` existed."""


def set_ingress_class(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj.get("spec") or {}
    if spec.get("ingressClassName") is not None or CLASS in (obj["metadata"].get("annotations") or {}):
        return
    name = find_newest_default(mirror.items("networking.k8s.io", "ingressclasses"), (DEFAULT,))
    if name:
        obj["spec"] = {**spec, "ingressClassName": name}
