"""DefaultIngressClass, which sets the newest default class, and the warnings of the built-in Ingress router."""

from orchestrator.api.ingress import (
    INGRESS_CLASS,
    LEGACY_CLASS_ANNOTATION,
    get_class_name,
    is_built_in_class,
    list_warnings,
)
from orchestrator.apimachinery.meta import find_newest_default
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

DEFAULT = "ingressclass.kubernetes.io/is-default-class"


def set_ingress_class(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj.get("spec") or {}
    if spec.get("ingressClassName") is not None or LEGACY_CLASS_ANNOTATION in (
        obj["metadata"].get("annotations") or {}
    ):
        return
    name = find_newest_default(mirror.items("networking.k8s.io", "ingressclasses"), (DEFAULT,), INGRESS_CLASS)
    if name:
        obj["spec"] = {**spec, "ingressClassName": name}


def warn_of_ignored_annotations(mirror: ObjectMirror, write: Write) -> None:
    assert write.new is not None
    name = get_class_name(write.new)
    if name and is_built_in_class(name, mirror.get(object_key("networking.k8s.io", "ingressclasses", "", name))):
        write.call.warnings.extend(list_warnings(write.new))
