"""The compiled form of the schema of one CustomResourceDefinition version, built at its first use. Pure.

Most kinds of a cluster with hundreds of definitions are never used, so discovery and routing do without this.
"""

from __future__ import annotations

import hashlib
from functools import cached_property
from typing import Any

import msgspec
import orjson

from orchestrator.api.custom.expressions import Expressions
from orchestrator.api.custom.normalizing import Normalize, has_defaults, normalizer
from orchestrator.api.custom.printing import columns_of
from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.api.custom.scaling import scale_errors
from orchestrator.api.custom.structural import ABSENT, duplicates, faults, has_unique_lists
from orchestrator.api.openapi_types import from_openapi
from orchestrator.api.schema import Type
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import ErrorType, FieldError, Path, invalid
from orchestrator.apimachinery.jsonpath import PathError, find, text

ANY: Object = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
"""The schema of a version that has none: accepts any object."""
ROOT = Path()

BLOCKING = frozenset(
    (ErrorType.NOT_SUPPORTED, ErrorType.REQUIRED, ErrorType.TOO_LONG, ErrorType.TOO_MANY, ErrorType.TYPE_INVALID)
)
"""Schema errors that prevent the evaluation of the CEL rules."""
NOT_CHECKED = (
    "some validation rules were not checked because the object was invalid; "
    "correct the existing errors to complete validation"
)

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode


def packed(definition: Object) -> Object:
    """The definition with encoded schemas, which need a third of the memory. ``Compiled`` decodes them."""
    versions = [_packed_version(each) for each in definition["spec"].get("versions") or ()]
    return {**definition, "spec": {**definition["spec"], "versions": versions}}


def _packed_version(version: Object) -> Object:
    given = (version.get("schema") or {}).get("openAPIV3Schema")
    return {**version, "schema": {"openAPIV3Schema": _encode(given)}} if isinstance(given, dict) else version


def schema_of(version: Object) -> Object:
    """The OpenAPI schema of a definition's version, decoded if it is held as bytes."""
    given: Any = (version.get("schema") or {}).get("openAPIV3Schema")
    schema: Object = _decode(given) if isinstance(given, bytes) else given or ANY
    return schema


class Compiled:
    """The compiled schema of one version of a definition. ``selectable`` are the fields for field selectors."""

    def __init__(self, definition: Object, version: Object, selectable: tuple[str, ...]) -> None:
        self._definition = definition
        self._version = version
        self._selectable = selectable

    @property
    def spec(self) -> Object:
        spec: Object = self._definition["spec"]
        return spec

    def decoded(self) -> Object:
        """The decoded schema, for callers that use it only briefly."""
        return schema_of(self._version)

    @cached_property
    def schema(self) -> Object:
        return self.decoded()

    @cached_property
    def type(self) -> Type:
        return from_openapi(self.schema)

    @cached_property
    def rules(self) -> Rules:
        return _rules(self._definition, self._version, self.schema, self._selectable)

    @cached_property
    def normalize(self) -> Normalize:
        """A function that removes the fields of a stored object that the schema does not have, and sets the
        defaults."""
        return normalizer(self.decoded())

    @cached_property
    def prune(self) -> Normalize:
        """Like ``normalize``, but sets no defaults. Used for converted objects."""
        return normalizer(self.decoded(), defaults=False)

    @cached_property
    def has_defaults(self) -> bool:
        return has_defaults(self.decoded())

    @cached_property
    def fingerprint(self) -> str:
        """A hash of the schema."""
        return hashlib.sha256(orjson.dumps(self.decoded(), option=orjson.OPT_SORT_KEYS)).hexdigest()


class CustomRules(Rules):
    """Validates whole objects on every update, since the schema covers more than the spec."""

    __slots__ = ()

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        return [*Rules.validate_status(self, new, old)]

    def wants_qualified_finalizers(self) -> bool:
        return False


def _rules(definition: Object, version: Object, given: Object, selectable: tuple[str, ...]) -> Rules:
    spec = definition["spec"]
    has_status = "status" in (version.get("subresources") or {})
    scale = (version.get("subresources") or {}).get("scale")
    columns, row = columns_of(version)
    expressions = Expressions(given)

    unique, ruled = has_unique_lists(given), has_rules(given)

    def check(obj: Object) -> list[FieldError]:
        return checked(obj, None)

    def check_against(new: Object, old: Object) -> list[FieldError]:
        return checked(new, old)

    def checked(new: Object, old: Object | None) -> list[FieldError]:
        found = list(faults(new, given, ROOT, ABSENT if old is None else old))
        if scale:
            found += scale_errors(scale, new, old)
        if unique and (old is None or not any(duplicates(old, given, ROOT))):
            found += duplicates(new, given, ROOT)
        if not ruled:
            return found
        if any(each.type in BLOCKING for each in found):
            return [*found, invalid("<nil>", None, NOT_CHECKED)]
        return found + expressions.faults(new, old)

    def fields(obj: Object) -> dict[str, str]:
        return {path: _text(path, obj) for path in selectable}

    def no_status(obj: Object) -> Object | None:
        return None

    return CustomRules(
        group=spec["group"],
        kind=spec["names"]["kind"],
        namespaced=spec["scope"] == "Namespaced",
        has_status=has_status,
        initial_status=no_status,
        counts=_counted if has_status else _counted_whole,
        default=normalizer(given),
        check=check,
        check_status=check_against,
        own_fields=fields,
        columns=columns,
        row=row,
        unconditional_update=False,
    )


def _text(path: str, obj: Object) -> str:
    try:
        found = find(path, obj)
    except PathError:
        return ""
    return text(found[0]) if found else ""


def _counted(new: Object, old: Object) -> bool:
    """Whether anything but metadata and status changed."""
    return _desired(new, ("metadata", "status")) != _desired(old, ("metadata", "status"))


def _counted_whole(new: Object, old: Object) -> bool:
    return _desired(new, ("metadata",)) != _desired(old, ("metadata",))


def _desired(obj: Object, without: tuple[str, ...]) -> dict[str, Any]:
    return {key: value for key, value in obj.items() if key not in (*without, "apiVersion")}
