"""``metrics.k8s.io``: resource usage of pods and nodes, measured on request and never stored.

A list contains the pods and nodes that the request selects and that have measurements.
"""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.usage import Measurement, UsageProvider, build_node_metrics, build_pod_metrics
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode
from orchestrator.apiserver.call import Call, stored_object_response
from orchestrator.apiserver.reads.get import get_object
from orchestrator.apiserver.reads.list import list_objects
from orchestrator.apiserver.storage import StoreClient
from orchestrator.client.protocol import Response, Verb

METRICS_GROUP = "metrics.k8s.io"

_BUILDERS: dict[str, Callable[[Mapping[str, Any], Measurement], Object]] = {
    "pods": build_pod_metrics,
    "nodes": build_node_metrics,
}


class ResourceMetricsHandler:
    """Serves PodMetrics and NodeMetrics. If ``measure`` is None, nothing measures this cluster."""

    def __init__(self, storage: StoreClient, kinds: ResourceCatalog, measure: UsageProvider | None) -> None:
        self._storage = storage
        self._kinds = kinds
        self._measure = measure

    async def serve_metrics(self, call: Call) -> Response:
        """Serve a get or list of metrics."""
        if self._measure is None:
            raise errors.service_unavailable("nothing measures this cluster")
        stored_call = self._build_stored_object_call(call)
        if call.verb == Verb.GET:
            return await self._get_object_metrics(call, stored_call)
        response = await list_objects(self._storage, stored_call)
        usage = await self._measure_usage(call)
        items = [
            metrics
            for metrics in (_build_metrics_object(call, item, usage) for item in response.items or ())
            if metrics is not None
        ]
        # Without a stamp the list cache skips the response: usage changes even if the objects do not.
        return msgspec.structs.replace(response, items=items, stamp=None)

    async def _get_object_metrics(self, call: Call, stored_call: Call) -> Response:
        try:
            obj = (await get_object(self._storage, stored_call)).object
        except errors.StatusError as error:
            raise (call.not_found() if error.code == 404 else error) from error
        metrics = None if obj is None else _build_metrics_object(call, obj, await self._measure_usage(call))
        if metrics is None:
            raise call.not_found()
        return stored_object_response(metrics)

    async def _measure_usage(self, call: Call) -> Mapping[str, Measurement]:
        assert self._measure is not None
        usage = await self._measure()
        return usage.pods if call.resource.plural == "pods" else usage.nodes

    def _build_stored_object_call(self, call: Call) -> Call:
        """The same request for the pods or nodes themselves."""
        resource = self._kinds.resource("", "v1", call.resource.plural)
        assert resource is not None
        target = msgspec.structs.replace(call.request.target, group="", version="v1")
        return call.for_resource(resource, msgspec.structs.replace(call.request, target=target))


def _build_metrics_object(call: Call, item: EncodedObject, usage: Mapping[str, Measurement]) -> EncodedObject | None:
    metadata = item.decode_metadata()
    name, namespace = metadata["name"], metadata.get("namespace")
    measurement = usage.get(f"{namespace}/{name}" if namespace else name)
    return None if measurement is None else encode(_BUILDERS[call.resource.plural](metadata, measurement), 0)
