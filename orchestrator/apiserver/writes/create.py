"""POST of a new object."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.managed_fields import track_update_ownership
from orchestrator.apiserver.objects import SYSTEM_METADATA, decode_object, set_name_from_path


def build_new_object(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The new object from the request body. Only the commit detects whether the object exists already."""
    obj = decode_object(kinds, call, call.decode_body())
    set_name_from_path(call, obj["metadata"])
    return assign_field_ownership(call, obj, kinds)


def assign_field_ownership(call: Call, obj: Object, kinds: ResourceCatalog) -> Object:
    """Remove from ``obj`` what only the server sets, and make the caller the owner of its fields."""
    metadata = obj["metadata"]
    for key in SYSTEM_METADATA:
        metadata.pop(key, None)
    metadata.pop("managedFields", None)
    track_update_ownership(kinds, call, None, obj)
    return obj
