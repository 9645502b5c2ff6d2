"""The objects from which a copy is made. What the copy only passes on stays encoded, at a tenth of the memory."""

from collections.abc import Iterable, Iterator

from msgspec import Raw

from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_parts, encode, encode_part
from orchestrator.apiserver.bootstrap.misplaced_objects import is_misplaced
from orchestrator.apiserver.keys import object_key
from orchestrator.client.kinds import EVENTS
from orchestrator.store.protocol import Value

OBJECT_PARTS = 3
"""The number of parts of an encoded object. Values with fewer parts are the server's internal records."""


class Dump:
    def __init__(self, objects: Iterable[Object] = ()) -> None:
        self.objects: list[Object] = []
        """All objects but the Events. Their managed fields are encoded."""
        self.events: dict[str, EncodedObject] = {}
        """The Events, by their keys in the store."""
        self.add_objects(objects)

    @classmethod
    def from_store(cls, values: Iterable[Value]) -> Dump:
        dump = cls()
        for value in select_object_values(values):
            if value.key.startswith(EVENTS.prefix):
                dump.events[value.key] = EncodedObject(value.parts[0], value.parts[1], value.parts[2])
            else:
                dump.add_objects([decode_value(value)])
        return dump

    def add_objects(self, objects: Iterable[Object]) -> None:
        for obj in objects:
            meta = obj["metadata"]
            if (obj["apiVersion"], obj["kind"]) == ("v1", EVENTS.kind):
                self.events[object_key("", EVENTS.resource, meta.get("namespace", ""), meta["name"])] = encode(obj)
            elif meta.get("managedFields"):
                managed_fields = Raw(encode_part(meta["managedFields"]))
                self.objects.append(obj | {"metadata": meta | {"managedFields": managed_fields}})
            else:
                self.objects.append(obj)


def select_object_values(values: Iterable[Value]) -> Iterator[Value]:
    return (value for value in values if len(value.parts) == OBJECT_PARTS and not is_misplaced(value))


def decode_value(value: Value) -> Object:
    return decode_parts(value.parts[0], value.parts[1], value.parts[2], value.mod_revision)
