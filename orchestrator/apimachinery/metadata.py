"""Decodes metadata without ``managedFields``, which take most of its bytes and are needed by few writes."""

from collections.abc import Callable
from typing import Any, TypedDict

import msgspec
from msgspec import Raw

from orchestrator.apimachinery.encoded import Object, decode_part


class _Metadata(TypedDict, total=False):
    """The fields of ObjectMeta in Kubernetes' order."""

    name: Any
    generateName: Any
    namespace: Any
    selfLink: Any
    uid: Any
    resourceVersion: Any
    generation: Any
    creationTimestamp: Any
    deletionTimestamp: Any
    deletionGracePeriodSeconds: Any
    labels: Any
    annotations: Any
    ownerReferences: Any
    finalizers: Any
    managedFields: Raw


_decode: Callable[[bytes], Any] = msgspec.msgpack.Decoder(_Metadata).decode
_MAP = 0x80
"""MessagePack's fixmap marker: a map of at most 15 fields begins with the byte ``_MAP | number of fields``."""


def decode_metadata_shallow(part: bytes, revision: int = 0) -> Object:
    """Decode metadata to a new dict that keeps ``managedFields`` encoded, as ``msgspec.Raw``."""
    try:
        metadata: Object = _decode(part)
    except msgspec.ValidationError:
        metadata = decode_part(part)
    else:
        if part[0] != _MAP | len(metadata):  # The decoder skipped fields that it does not know.
            metadata = decode_part(part)
    if revision:
        metadata["resourceVersion"] = str(revision)
    return metadata


class _ManagedFieldsOnly(msgspec.Struct):
    managedFields: Raw = Raw(b"")


_decode_managed_fields = msgspec.msgpack.Decoder(_ManagedFieldsOnly).decode


def extract_managed_fields(part: bytes) -> bytes:
    """The encoded ``managedFields`` in encoded metadata; empty if there are none."""
    return bytes(_decode_managed_fields(part).managedFields)
