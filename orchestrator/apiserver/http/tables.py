"""Converts objects to ``Table`` or ``PartialObjectMetadata``, which clients request by ``as=`` in ``Accept``."""

from __future__ import annotations

from collections.abc import Sequence

import orjson

from orchestrator.api.apps import TEMPLATE_COUNT
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apimachinery.tables import definitions, partial, row
from orchestrator.apiserver.http.jsoncache import metadata_json
from orchestrator.apiserver.objects import rules_of
from orchestrator.client.protocol import Response


def table_of(
    resource: Resource,
    items: Sequence[Encoded],
    now: float,
    *,
    include: str = "Metadata",
    version: str = "v1",
    columns: bool = True,
) -> Object:
    """A Table of the objects. ``include``: the part of each object in its row (Metadata, Object or None)."""
    its = rules_of(resource)
    rows = [_row(its.row(obj, now), obj, include, version) for obj in (item.decode() for item in items)]
    if its.row_conditions is not None:
        for made, item in zip(rows, items, strict=True):
            conditions = its.row_conditions({"status": item.decode_status()})
            if conditions:
                made["conditions"] = conditions
    return {
        "kind": "Table",
        "apiVersion": f"meta.k8s.io/{version}",
        "metadata": {},
        "columnDefinitions": definitions(its.columns) if columns else [],
        "rows": rows,
    }


def _row(cells: list[object], obj: Object, include: str, version: str) -> Object:
    if obj.get("kind") == "DaemonSet":
        obj = _without_count(obj)
    match include:
        case "None":
            return row(cells) | {"object": None}
        case "Object":
            return row(cells, obj)
    return row(cells, partial(obj) | {"apiVersion": f"meta.k8s.io/{version}"})


def _without_count(obj: Object) -> Object:
    """Removes the annotation ``TEMPLATE_COUNT``: Kubernetes builds tables from its internal type, which lacks it."""
    metadata = dict(obj["metadata"])
    kept = {key: value for key, value in (metadata.pop("annotations", None) or {}).items() if key != TEMPLATE_COUNT}
    return obj | {"metadata": metadata | ({"annotations": kept} if kept else {})}


def partial_of(encoded: Encoded, version: str = "v1") -> Object:
    """The object as PartialObjectMetadata, with its metadata as a fragment of JSON."""
    return partial({"metadata": orjson.Fragment(metadata_json(encoded))}) | {"apiVersion": f"meta.k8s.io/{version}"}


def list_metadata(response: Response) -> Object:
    metadata: Object = {"resourceVersion": str(response.revision)}
    if response.continue_token:
        metadata["continue"] = response.continue_token
    if response.remaining is not None and response.continue_token:
        metadata["remainingItemCount"] = response.remaining
    return metadata
