"""POST of a new object."""

from __future__ import annotations

from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.managed import own_by_update
from orchestrator.apiserver.objects import SYSTEM_METADATA, decode_object, settle_name


def create(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """The new object from the request body. Only the commit detects whether the object exists already."""
    obj = decode_object(kinds, call, call.body())
    settle_name(call, obj["metadata"])
    return owned(call, obj, kinds)


def owned(call: Call, obj: Object, kinds: Catalog) -> Object:
    """``obj`` without what only the server sets, its fields owned by the caller."""
    metadata = obj["metadata"]
    for key in SYSTEM_METADATA:
        metadata.pop(key, None)
    metadata.pop("managedFields", None)
    own_by_update(kinds, call, None, obj)
    return obj
