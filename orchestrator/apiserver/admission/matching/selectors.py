"""Whether the selectors of a webhook or a policy select a write."""

from collections.abc import Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import EVERYTHING, Selector, SelectorError, from_label_selector
from orchestrator.apiserver.admission.matching.request import is_namespace, namespace_of, old_object_of
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

NAMESPACE_NAME = "kubernetes.io/metadata.name"
"""The label that every namespace has."""


def parse_selector_or_everything(selector: Object | None) -> Selector:
    """Parses a selector. An invalid one matches everything: selecting too many requests is safer than too few."""
    try:
        return from_label_selector(selector or {})
    except SelectorError:
        return EVERYTHING


def matches_selectors(mirror: ObjectMirror, write: Write, namespaces: Selector, objects: Selector) -> bool:
    labels = None if namespaces.empty else get_namespace_labels(mirror, write)
    return (labels is None or namespaces.matches(labels)) and (
        objects.empty or any(map(objects.matches, list_object_labels(write)))
    )


def get_namespace_labels(mirror: ObjectMirror, write: Write) -> Mapping[str, str] | None:
    """The labels that namespace selectors test. A Namespace has its own labels. Other cluster-scoped objects have None,
    which every selector matches."""
    name = namespace_of(write)
    if is_namespace(write.resource):
        if write.new is not None and not write.call.subresource:
            return write.new["metadata"].get("labels") or {}
    elif not name:
        return None
    namespace = mirror.get(object_key("", "namespaces", "", name))
    return {NAMESPACE_NAME: name} if namespace is None else namespace["metadata"].get("labels") or {}


def list_object_labels(write: Write) -> list[Mapping[str, str]]:
    """The labels of the new and the old object. An object selector has to match either."""
    objects = (write.new, old_object_of(write))
    return [obj["metadata"].get("labels") or {} for obj in objects if obj is not None and "metadata" in obj]
