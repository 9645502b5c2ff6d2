"""The objects with which sequences start, and the custom kinds among them."""

import copy
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Final

import yaml

from orchestrator.api.schema import Resource, Type
from tests.oracle.cases import Case
from tests.oracle.generated import episodes
from tests.oracle.generated.changes import Object
from tests.oracle.generated.episodes import DEFINITION, GADGET_SUBRESOURCES, GADGETS

CUSTOM_RESOURCES: Final = {
    "Gadget": replace(GADGETS, subresources={**GADGET_SUBRESOURCES, "scale": GADGET_SUBRESOURCES["status"]}),
    "Gizmo": Resource("example.com", "v1", "Gizmo", "gizmos", "gizmo", False),
    "Blob": replace(GADGETS, kind="Blob", plural="blobs", singular="blob"),
}
"""A Gizmo has the schema of a Gadget, but no subresources and no namespace. A Blob has a status and no schema."""
WEIGHTS: Final = {**episodes.WEIGHTS, "Service": 10, "Gizmo": 4, "Blob": 3, "Namespace": 2, "Node": 2}


@cache
def load_samples() -> dict[str, list[Object]]:
    own_objects = yaml.safe_load_all((Path(__file__).parent / "objects.yaml").read_text())
    return episodes.load_samples() | {obj["kind"]: [obj] for obj in own_objects}


def resolve_kind(sample: Object) -> tuple[Resource, Type]:
    """The resource of a sample, and the type from which its changes are drawn."""
    resource, kind = episodes.resolve_kind(sample)
    return CUSTOM_RESOURCES.get(sample["kind"], resource), kind


def define_custom_kinds() -> Iterator[Case]:
    """The requests that define Gizmos and Blobs."""
    for resource in (CUSTOM_RESOURCES["Gizmo"], CUSTOM_RESOURCES["Blob"]):
        version = {"name": "v1", "served": True, "storage": True}
        if resource.subresources:
            version["subresources"] = {"status": {}}
            version["schema"] = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        else:
            version["schema"] = DEFINITION["spec"]["versions"][0]["schema"]
        definition = copy.deepcopy(DEFINITION)
        definition["metadata"]["name"] = f"{resource.plural}.{resource.group}"
        definition["spec"] |= {
            "scope": "Namespaced" if resource.namespaced else "Cluster",
            "names": {"plural": resource.plural, "singular": resource.singular, "kind": resource.kind},
            "versions": [version],
        }
        yield from episodes.establish_definition(definition)
