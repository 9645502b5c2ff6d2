"""Parts of ``meta.k8s.io/v1 Table`` objects, which ``kubectl get`` prints."""

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object


class Column(msgspec.Struct, frozen=True):
    """A column. ``priority`` 0: always shown, 1: only with ``-o wide``. ``format`` "name" marks the object's name."""

    name: str
    type: str = "string"
    format: str = ""
    description: str = ""
    priority: int = 0

    def definition(self) -> Object:
        return {
            "name": self.name,
            "type": self.type,
            "format": self.format,
            "description": self.description,
            "priority": self.priority,
        }


def column_definitions(columns: Sequence[Column]) -> list[Object]:
    return [column.definition() for column in columns]


def partial_object_metadata(obj: Object) -> Object:
    """The ``PartialObjectMetadata`` of an object."""
    return {
        "kind": "PartialObjectMetadata",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": obj.get("metadata", {}),
    }
