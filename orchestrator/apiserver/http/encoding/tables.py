"""Converts objects to ``Table`` or ``PartialObjectMetadata``, which clients request by ``as=`` in ``Accept``."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import orjson

from orchestrator.api.schema import Resource
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.display.tables import column_definitions, partial_object_metadata
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.quoting import escape_like_go
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.objects import rules_of
from orchestrator.client.protocol import Response

SCALE_COLUMNS = parse_columns("Name", "Desired:int", "Available:int", "Age")
ROW_MICROSECONDS_PER_BYTE = 0.02
"""The estimated time to build the row of a stored object."""


@dataclass(frozen=True, slots=True)
class TableEncoder:
    """``include`` is the part of each object in its row: Metadata, Object or None."""

    resource: Resource
    form: Form
    include: str
    encode_metadata: Callable[[Form, Sequence[EncodedObject]], list[bytes]]

    def build_head(self, metadata: Object, *, columns: bool = True) -> Object:
        """The Table without its rows."""
        return {
            "kind": "Table",
            "apiVersion": self.form.api_version,
            "metadata": metadata,
            "columnDefinitions": column_definitions(rules_of(self.resource).columns) if columns else None,
        }

    def encode_table(self, item: EncodedObject, now: float, *, columns: bool = True) -> bytes:
        """The Table of one object."""
        head = self.build_head({"resourceVersion": str(item.revision)}, columns=columns)
        return b'%b,"rows":[%b]}' % (escape_like_go(orjson.dumps(head)[:-1]), self.encode_rows([item], now))

    def encode_rows(self, items: Sequence[EncodedObject], now: float) -> bytes:
        """The JSON of the rows, separated by commas."""
        charge_work(sum(map(EncodedObject.count_bytes, items)) * ROW_MICROSECONDS_PER_BYTE)
        rules, rows = rules_of(self.resource), []
        for item, included in zip(items, self._list_included_objects(items), strict=True):
            obj = rules.decode_for_row(item)
            row = {"cells": rules.row(obj, now), "object": included}
            if rules.row_conditions is not None and (conditions := rules.row_conditions(obj)):
                row["conditions"] = conditions
            rows.append(row)
        return escape_like_go(orjson.dumps(rows)[1:-1])

    def _list_included_objects(self, items: Sequence[EncodedObject]) -> Sequence[object]:
        if self.include == "Metadata" and self.resource.kind != "DaemonSet":
            return list(map(orjson.Fragment, self.encode_metadata(self.form, items)))
        if self.include == "None":
            return [None] * len(items)
        return [_select_included(item.decode(), self.include, self.form.api_version) for item in items]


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
        "rows": [{"cells": cells, "object": _select_included(scale, include, f"meta.k8s.io/{version}")}],
    }


def _select_included(obj: Object, include: str, api_version: str) -> Object | None:
    if obj.get("kind") == "DaemonSet":
        obj = _strip_template_count(obj)
    match include:
        case "None":
            return None
        case "Object":
            return obj
    return partial_object_metadata(obj) | {"apiVersion": api_version}


def _strip_template_count(obj: Object) -> Object:
    """Removes the annotation ``TEMPLATE_GENERATION``: Kubernetes builds tables from its internal type, which lacks
    it."""
    from orchestrator.api.groups.apps import TEMPLATE_GENERATION  # Imported late to speed up the start.

    metadata = dict(obj["metadata"])
    annotations = {
        key: value for key, value in (metadata.pop("annotations", None) or {}).items() if key != TEMPLATE_GENERATION
    }
    return obj | {"metadata": metadata | ({"annotations": annotations} if annotations else {})}


def build_list_metadata(response: Response) -> Object:
    metadata: Object = {"resourceVersion": str(response.revision)}
    if response.continue_token:
        metadata["continue"] = response.continue_token
    if response.remaining is not None and response.continue_token:
        metadata["remainingItemCount"] = response.remaining
    return metadata
