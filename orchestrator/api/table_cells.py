"""Cells of table rows that several kinds share, and a short notation for columns."""

from collections.abc import Iterable, Mapping
from typing import Any

from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.apimachinery.timestamps import format_age

NAME = Column("Name", "string", "name", "Name must be unique within a namespace.")
AGE = Column("Age", "string", "", "CreationTimestamp is the time when the object was created.")
CREATED = Column("Created At", "date", "", AGE.description)
NAME_AND_AGE = (NAME, CREATED)
_TYPES = {"int": "integer", "bool": "boolean"}
NONE = "<none>"
UNSET = "<unset>"


def parse_columns(*specs: str) -> tuple[Column, ...]:
    """Parse columns from notations like ``"Ready"``, ``"Desired:int"`` and ``"Images*"`` (wide output only). ``"Name"``
    and ``"Age"`` are the standard columns."""
    return tuple(map(_parse_column, specs))


def _parse_column(spec: str) -> Column:
    if spec == "Name":
        return NAME
    if spec == "Age":
        return AGE
    name, _, kind = spec.rstrip("*").partition(":")
    return Column(name, _TYPES.get(kind, "string"), "", "", int(spec.endswith("*")))


def decode_without_managed_fields(encoded: EncodedObject) -> Object:
    """Decode an object, but leave ``managedFields`` encoded: they are up to half of an object."""
    obj = encoded.decode_rest()
    obj["metadata"] = decode_metadata_shallow(encoded.metadata, encoded.revision)
    if encoded.status:
        obj["status"] = encoded.decode_status()
    return obj


def name_of(obj: Object) -> str:
    return str(obj["metadata"].get("name", ""))


def format_object_age(obj: Object, now: float) -> str:
    """The age as text, such as ``5m``."""
    return format_age(obj["metadata"].get("creationTimestamp"), now)


def build_name_age_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), format_object_age(obj, now)]


def build_name_created_row(obj: Object, now: float) -> list[Any]:
    """The table row for a kind that defines no columns: name and creation time."""
    return [name_of(obj), obj["metadata"].get("creationTimestamp")]


def build_container_cells(pod_spec: Object | None) -> list[Any]:
    """The names and the images of the containers, each joined by commas."""
    containers = (pod_spec or {}).get("containers") or ()
    return [
        ",".join(container.get("name", "") for container in containers),
        ",".join(container.get("image", "") for container in containers),
    ]


def build_template_cells(spec: Object) -> list[Any]:
    """The names and images of the containers in a pod template, and the selector."""
    template = spec.get("template") or {}
    return [*build_container_cells(template.get("spec")), format_selector(spec.get("selector"))]


def format_labels(labels: Mapping[str, str] | None) -> str:
    """Format labels as ``a=b,c=d``, sorted, or as ``<none>``."""
    return ",".join(f"{key}={value}" for key, value in sorted((labels or {}).items())) or NONE


def join_truncated(items: Iterable[str], limit: int = 3) -> str:
    """The first ``limit`` items, joined by commas, and the number of the others."""
    listed = list(items)
    text = ",".join(listed[:limit])
    return f"{text} + {len(listed) - limit} more..." if len(listed) > limit else text


def format_boolean(value: Any) -> str:
    """The boolean as kubectl's tables show it."""
    return "True" if value else "False"
