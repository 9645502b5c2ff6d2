"""``metrics.k8s.io``: resource usage of pods and nodes, measured on request and never stored.

A list contains the pods and nodes that the request selects and that have measurements.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.usage import Measure, Measured, node_metrics, pod_metrics
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded, Object, encode
from orchestrator.apiserver.call import Call, stored
from orchestrator.apiserver.reads.get import get
from orchestrator.apiserver.reads.list import list_objects
from orchestrator.apiserver.storage import Storage
from orchestrator.client.protocol import Response, Verb

METRICS_GROUP = "metrics.k8s.io"

_FORMS: dict[str, Callable[[Mapping[str, Any], Measured], Object]] = {"pods": pod_metrics, "nodes": node_metrics}


class Measurements:
    """``measure`` None: nothing measures this cluster."""

    def __init__(self, storage: Storage, kinds: Catalog, measure: Measure | None) -> None:
        self._storage = storage
        self._kinds = kinds
        self._measure = measure

    async def answer(self, call: Call) -> Response:
        """Get or list."""
        if self._measure is None:
            raise errors.service_unavailable("nothing measures this cluster")
        about = self._about_stored(call)
        if call.verb == Verb.GET:
            return await self._one(call, about)
        response = await list_objects(self._storage, about)
        found = await self._figures(call)
        items = [one for one in (_metrics(call, item, found) for item in response.items or ()) if one is not None]
        # Without a stamp the list cache skips the response: usage changes even if the objects do not.
        return msgspec.structs.replace(response, items=items, stamp=None)

    async def _one(self, call: Call, about: Call) -> Response:
        try:
            held = (await get(self._storage, about)).object
        except errors.StatusError as refusal:
            raise (call.not_found() if refusal.code == 404 else refusal) from refusal
        found = None if held is None else _metrics(call, held, await self._figures(call))
        if found is None:
            raise call.not_found()
        return stored(found)

    async def _figures(self, call: Call) -> Mapping[str, Measured]:
        assert self._measure is not None
        usage = await self._measure()
        return usage.pods if call.resource.plural == "pods" else usage.nodes

    def _about_stored(self, call: Call) -> Call:
        """The same request for the pods or nodes themselves."""
        resource = self._kinds.resource("", "v1", call.resource.plural)
        assert resource is not None
        target = msgspec.structs.replace(call.request.target, group="", version="v1")
        return call.about(resource, msgspec.structs.replace(call.request, target=target))


def _metrics(call: Call, item: Encoded, found: Mapping[str, Measured]) -> Encoded | None:
    metadata = item.decode_metadata()
    name, namespace = metadata["name"], metadata.get("namespace")
    figures = found.get(f"{namespace}/{name}" if namespace else name)
    return None if figures is None else encode(_FORMS[call.resource.plural](metadata, figures), 0)
