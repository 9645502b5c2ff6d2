"""Whether the selectors of a webhook or a policy select a write."""

from __future__ import annotations

from typing import Any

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
    return (namespaces.empty or _matches_namespace_selector(mirror, write, namespaces)) and (
        objects.empty or any(_matches_object_labels(objects, obj) for obj in (write.new, old_object_of(write)))
    )


def _matches_namespace_selector(mirror: ObjectMirror, write: Write, selector: Selector) -> bool:
    """Whether the namespace selector matches. It matches all cluster-scoped objects except Namespaces, whose own labels
    are tested."""
    name = namespace_of(write)
    if is_namespace(write.resource):
        if write.new is not None and not write.call.subresource:
            return selector.matches(write.new["metadata"].get("labels"))
    elif not name:
        return True
    namespace = mirror.get(object_key("", "namespaces", "", name))
    metadata = {"labels": {NAMESPACE_NAME: name}} if namespace is None else namespace["metadata"]
    return selector.matches(metadata.get("labels"))


def _matches_object_labels(selector: Selector, obj: Any) -> bool:
    return obj is not None and "metadata" in obj and selector.matches(obj["metadata"].get("labels"))
