"""The forms in which a stored object is sent: whole or as its metadata, in JSON or in protobuf."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.codec.protobuf_writer import find_type
from orchestrator.api.schema import Resource, Type
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.conversion import PROTOBUF_MICROSECONDS_PER_BYTE
from orchestrator.apiserver.http.encoding.json_cache import partial_metadata_json, to_json
from orchestrator.apiserver.http.encoding.negotiation import PROTOBUF, MediaType
from orchestrator.apiserver.http.encoding.protobuf import to_protobuf

METADATA_MICROSECONDS_PER_BYTE = 0.035
"""Most of the metadata is managed fields, which are JSON even in protobuf."""


class Form(msgspec.Struct, frozen=True):
    api_version: str
    kind: str
    is_partial: bool
    """Whether only the metadata is sent."""
    message: Type | None = None
    """The type of the protobuf message; None for JSON."""
    owner: tuple[str, str] | None = None
    """If only the metadata is sent: the API version and the kind of the objects."""

    def select_parts(self, items: Sequence[EncodedObject]) -> Sequence[EncodedObject]:
        """The objects without the parts that this form omits."""
        return [EncodedObject(item.metadata, b"", b"", item.revision) for item in items] if self.is_partial else items

    def encode_objects(self, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode the results of ``select_parts``. Messages have no envelope."""
        if self.message is not None:
            rate = METADATA_MICROSECONDS_PER_BYTE if self.is_partial else PROTOBUF_MICROSECONDS_PER_BYTE
            charge_work(sum(map(EncodedObject.count_bytes, items)) * rate)
            return [to_protobuf(item, self.message) for item in items]
        if self.is_partial:
            return [partial_metadata_json(item, self.api_version) for item in items]
        return list(map(to_json, items))


def select_form(resource: Resource, media: MediaType, minor: int) -> Form:
    """The form of the objects in a response. For a Table, this is the form of the metadata in its rows."""
    form = select_json_form(resource, media)
    if media.type != PROTOBUF:
        return form
    return msgspec.structs.replace(form, message=find_type(form.api_version, form.kind, minor))


def select_json_form(resource: Resource, media: MediaType) -> Form:
    if media.as_kind:
        api_version = f"meta.k8s.io/{media.parameters.get('v', 'v1')}"
        return Form(api_version, "PartialObjectMetadata", is_partial=True, owner=(resource.api_version, resource.kind))
    return Form(resource.api_version, resource.kind, is_partial=False)
