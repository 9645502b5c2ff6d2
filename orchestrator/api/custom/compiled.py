"""The compiled form of the schema of one CustomResourceDefinition version, built at its first use. Pure.

Most kinds of a cluster with hundreds of definitions are never used, so discovery and routing do without this.
"""

import hashlib
from functools import cached_property
from typing import Any

import msgspec
import orjson

from orchestrator.api.custom.normalizing import Normalize, build_normalizer, has_defaults
from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.api.schema import Type
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.work_budget import charge_work

ANY_OBJECT_SCHEMA: Object = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
"""The schema of a version that has none: accepts any object."""
SCHEMA_MICROSECONDS_PER_BYTE = 0.2
"""The estimated time to decode a schema and to compile one of its forms."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode


def pack_definition(definition: Object) -> Object:
    """The definition with encoded schemas, which need a third of the memory. ``CompiledSchema`` decodes them."""
    versions = [_pack_version(version) for version in definition["spec"].get("versions") or ()]
    return {**definition, "spec": {**definition["spec"], "versions": versions}}


def _pack_version(version: Object) -> Object:
    schema = (version.get("schema") or {}).get("openAPIV3Schema")
    return {**version, "schema": {"openAPIV3Schema": _encode(schema)}} if isinstance(schema, dict) else version


def schema_of(version: Object) -> Object:
    """The OpenAPI schema of a definition's version, decoded if it is stored as bytes."""
    stored_schema: Any = (version.get("schema") or {}).get("openAPIV3Schema")
    if isinstance(stored_schema, bytes):
        charge_work(len(stored_schema) * SCHEMA_MICROSECONDS_PER_BYTE)
    schema: Object = _decode(stored_schema) if isinstance(stored_schema, bytes) else stored_schema or ANY_OBJECT_SCHEMA
    return schema


class CompiledSchema:
    """The compiled schema of one version of a definition. ``selectable`` are the fields for field selectors."""

    def __init__(self, definition: Object, version: Object, selectable: tuple[str, ...]) -> None:
        self._definition = definition
        self._version = version
        self._selectable = selectable

    @property
    def spec(self) -> Object:
        spec: Object = self._definition["spec"]
        return spec

    def decode_schema(self) -> Object:
        """The decoded schema, for callers that use it only briefly."""
        return schema_of(self._version)

    @cached_property
    def schema(self) -> Object:
        return self.decode_schema()

    @cached_property
    def type(self) -> Type:
        return build_type_from_openapi(self.schema)

    @cached_property
    def rules(self) -> Rules:
        from orchestrator.api.custom.object_rules import build_custom_rules  # Imported late to speed up the start.

        return build_custom_rules(self._definition, self._version, self.schema, self._selectable)

    @cached_property
    def normalize(self) -> Normalize:
        """A function that prunes a stored object to the fields of the schema, and sets the defaults."""
        return build_normalizer(self.decode_schema())

    @cached_property
    def prune(self) -> Normalize:
        """Like ``normalize``, but sets no defaults. Used for converted objects."""
        return build_normalizer(self.decode_schema(), defaults=False)

    @cached_property
    def has_defaults(self) -> bool:
        return has_defaults(self.decode_schema())

    @cached_property
    def has_transition_rules(self) -> bool:
        """Whether a validation rule may compare an object with its previous state."""
        return b"oldSelf" in _encode(self.schema)

    @cached_property
    def fingerprint(self) -> str:
        """A hash of the schema."""
        return hashlib.sha256(orjson.dumps(self.decode_schema(), option=orjson.OPT_SORT_KEYS)).hexdigest()
