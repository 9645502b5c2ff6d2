"""Converts objects to ``Table`` or ``PartialObjectMetadata``, which clients request by ``as=`` in ``Accept``."""

from __future__ import annotations

from collections.abc import Sequence

import orjson

from orchestrator.api.schema import Resource
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.display.tables import build_row, column_definitions, partial_object_metadata
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.json_cache import metadata_json
from orchestrator.apiserver.objects import rules_of
from orchestrator.client.protocol import Response

SCALE_COLUMNS = parse_columns("Name", "Desired:int", "Available:int", "Age")
ROW_MICROSECONDS_PER_BYTE = 0.05
"""The estimated time to build the row of a stored object."""


def build_table(
    resource: Resource,
    items: Sequence[EncodedObject],
    now: float,
    *,
    include: str = "Metadata",
    version: str = "v1",
    columns: bool = True,
) -> Object:
    """A Table of the objects. ``include``: the part of each object in its row (Metadata, Object or None)."""
    charge_work(sum(map(EncodedObject.count_bytes, items)) * ROW_MICROSECONDS_PER_BYTE)
    kind_rules = rules_of(resource)
    rows = [
        _build_table_row(kind_rules.row(obj, now), obj, include, version) for obj in (item.decode() for item in items)
    ]
    if kind_rules.row_conditions is not None:
        for table_row, item in zip(rows, items, strict=True):
            conditions = kind_rules.row_conditions({"status": item.decode_status()})
            if conditions:
                table_row["conditions"] = conditions
    return {
        "kind": "Table",
        "apiVersion": f"meta.k8s.io/{version}",
        "metadata": {},
        "columnDefinitions": column_definitions(kind_rules.columns) if columns else [],
        "rows": rows,
    }


def convert_scale(scale: Object, kind: str, now: float, *, include: str, version: str) -> Object:
    """A Scale as the ``kind`` Table or PartialObjectMetadata."""
    if kind != "Table":
        return partial_object_metadata(scale) | {"apiVersion": f"meta.k8s.io/{version}"}
    replicas = [(scale.get(part) or {}).get("replicas", 0) for part in ("spec", "status")]
    cells = [name_of(scale), *replicas, format_object_age(scale, now)]
    return {
        "kind": "Table",
        "apiVersion": f"meta.k8s.io/{version}",
        "metadata": {"resourceVersion": scale["metadata"].get("resourceVersion", "")},
        "columnDefinitions": column_definitions(SCALE_COLUMNS),
        "rows": [_build_table_row(cells, scale, include, version)],
    }


def _build_table_row(cells: list[object], obj: Object, include: str, version: str) -> Object:
    if obj.get("kind") == "DaemonSet":
        obj = _strip_template_count(obj)
    match include:
        case "None":
            return build_row(cells) | {"object": None}
        case "Object":
            return build_row(cells, obj)
    return build_row(cells, partial_object_metadata(obj) | {"apiVersion": f"meta.k8s.io/{version}"})


def _strip_template_count(obj: Object) -> Object:
    """Removes the annotation ``TEMPLATE_GENERATION``: Kubernetes builds tables from its internal type, which lacks
    it."""
    from orchestrator.api.groups.apps import TEMPLATE_GENERATION  # Imported late to speed up the start.

    metadata = dict(obj["metadata"])
    annotations = {
        key: value for key, value in (metadata.pop("annotations", None) or {}).items() if key != TEMPLATE_GENERATION
    }
    return obj | {"metadata": metadata | ({"annotations": annotations} if annotations else {})}


def build_partial_metadata(encoded: EncodedObject, version: str = "v1") -> Object:
    """The object as PartialObjectMetadata, with its metadata as a fragment of JSON."""
    return partial_object_metadata({"metadata": orjson.Fragment(metadata_json(encoded))}) | {
        "apiVersion": f"meta.k8s.io/{version}"
    }


def build_list_metadata(response: Response) -> Object:
    metadata: Object = {"resourceVersion": str(response.revision)}
    if response.continue_token:
        metadata["continue"] = response.continue_token
    if response.remaining is not None and response.continue_token:
        metadata["remainingItemCount"] = response.remaining
    return metadata
