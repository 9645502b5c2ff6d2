"""EndpointSlice mirroring: copies Endpoints that users write by hand into EndpointSlices.

Only the Endpoints of a Service without selector are copied, because proxies and DNS read nothing but slices. The label
``endpointslice.kubernetes.io/skip-mirror`` prevents it.
"""

from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, SERVICES
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, update
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.services.endpointslice import MANAGED_BY_LABEL, SERVICE_LABEL, EndpointSlicePlan
from orchestrator.controllers.services.membership import IPV4, IPV6

MANAGER = "endpointslicemirroring-controller.k8s.io"
SKIP_LABEL = "endpointslice.kubernetes.io/skip-mirror"
LEADER_ANNOTATION = "control-plane.alpha.kubernetes.io/leader"
"""The annotation of Endpoints that only serve as a lock."""
UNMIRRORED_ANNOTATIONS = (
    "kubectl.kubernetes.io/last-applied-configuration",
    "endpoints.kubernetes.io/last-change-trigger-time",
)
"""Annotations that are not copied to the slices, because they describe the Endpoints object itself."""
MAX_ENDPOINTS = 1000
"""The most addresses that are copied from each subset (kube-controller-manager's default)."""
BY_SERVICE = "mirrored-for-service"


def index_by_service(view: View) -> Iterable[str]:
    """Index: the Service of each slice that this controller manages."""
    labels = view.labels
    if labels.get(MANAGED_BY_LABEL) != MANAGER or SERVICE_LABEL not in labels:
        return ()
    return (f"{view.namespace}/{labels[SERVICE_LABEL]}",)


def is_mirrored(service: View | None, endpoints: View | None) -> bool:
    """Whether to mirror the Endpoints: their Service has no selector, and they are not deleted, a lock or opted out."""
    return (
        service is not None
        and endpoints is not None
        and not endpoints.deleting
        and not service.spec.get("selector")
        and endpoints.labels.get(SKIP_LABEL) != "true"
        and LEADER_ANNOTATION not in endpoints.annotations
    )


def plan_mirror_slices(endpoints: View | None, slices: Sequence[View]) -> EndpointSlicePlan:
    """Pure: the changes that make ``slices``, the existing copies, equal to ``endpoints``, or remove them for None."""
    result = EndpointSlicePlan([], [], [])
    desired = [] if endpoints is None else build_mirror_slices(endpoints)
    reusable = [view for view in slices if not _remove_if_equal(view, desired)]
    for manifest in desired:
        existing = next((view for view in reusable if view.rest.get("addressType") == manifest["addressType"]), None)
        if existing is None:
            result.create.append(manifest)
            continue
        reusable.remove(existing)
        old_metadata = {key: value for key, value in existing.metadata.items() if key != "annotations"}
        metadata = {**old_metadata, "labels": manifest["metadata"]["labels"]}
        if "annotations" in manifest["metadata"]:
            metadata["annotations"] = manifest["metadata"]["annotations"]
        result.update.append({**manifest, "metadata": metadata})
    result.delete.extend(reusable)
    return result


def _remove_if_equal(view: View, desired: list[Object]) -> bool:
    """If the slice equals an entry of ``desired``, remove that entry and return True."""
    for position, manifest in enumerate(desired):
        metadata = manifest["metadata"]
        if (
            all((view.rest.get(key) or []) == manifest[key] for key in ("addressType", "endpoints", "ports"))
            and view.labels == metadata["labels"]
            and view.annotations == metadata.get("annotations", {})
        ):
            del desired[position]
            return True
    return False


def build_mirror_slices(endpoints: View) -> list[Object]:
    """Pure: one slice for the addresses of each family with equal ports."""
    groups: dict[tuple[str, bytes], tuple[list[Object], dict[bytes, Object]]] = {}
    for subset in endpoints.rest.get("subsets") or ():
        ports = [_build_port(port) for port in subset.get("ports") or ()]
        key = msgspec.msgpack.encode(ports)
        addresses = [(address, True) for address in subset.get("addresses") or ()]
        addresses += [(address, False) for address in subset.get("notReadyAddresses") or ()]
        for address, ready in addresses[:MAX_ENDPOINTS]:
            family = IPV6 if ":" in address["ip"] else IPV4
            entry = _build_endpoint(address, ready)
            entries = groups.setdefault((family, key), (ports, {}))[1]
            entries.setdefault(msgspec.msgpack.encode(entry, order="sorted"), entry)
    return [
        _build_slice(endpoints, family, ports, list(entries.values()))
        for (family, _), (ports, entries) in groups.items()
    ]


def _build_slice(endpoints: View, family: str, ports: list[Object], entries: list[Object]) -> Object:
    labels = {**endpoints.labels, SERVICE_LABEL: endpoints.name, MANAGED_BY_LABEL: MANAGER}
    annotations = {name: text for name, text in endpoints.annotations.items() if name not in UNMIRRORED_ANNOTATIONS}
    metadata: Object = {
        "generateName": f"{endpoints.name}-",
        "namespace": endpoints.namespace,
        "labels": labels,
        "ownerReferences": [build_controller_reference(endpoints)],
    }
    if annotations:
        metadata["annotations"] = annotations
    return {
        "apiVersion": ENDPOINTSLICES.api_version,
        "kind": ENDPOINTSLICES.kind,
        "metadata": metadata,
        "addressType": family,
        "endpoints": entries,
        "ports": ports,
    }


def _build_endpoint(address: Object, ready: bool) -> Object:
    entry: Object = {"addresses": [address["ip"]], "conditions": {"ready": ready}}
    for key in ("hostname", "nodeName", "targetRef"):
        if address.get(key):
            entry[key] = address[key]
    return entry


def _build_port(port: Object) -> Object:
    entry: Object = {"name": port.get("name", ""), "port": port["port"], "protocol": port.get("protocol", "TCP")}
    if port.get("appProtocol"):
        entry["appProtocol"] = port["appProtocol"]
    return entry


class EndpointSliceMirroringController(Controller, kind=ENDPOINTS):
    """Mirrors Endpoints into EndpointSlices. A Service and its Endpoints have the same queue key."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(ENDPOINTS, self._keys_for_endpoints),
            WatchedKind(SERVICES, own_keys),
            WatchedKind(ENDPOINTSLICES, self._keys_for_slice, {BY_SERVICE: index_by_service}),
        ]

    def _keys_for_endpoints(self, old: View | None, new: View | None) -> Iterable[str]:
        """The key of the changed Endpoints; no key if their Service has a selector, because these are not mirrored."""
        view = new or old
        service = self.cache(SERVICES).get_key(view.key) if view is not None else None
        return () if view is None or (service is not None and service.spec.get("selector")) else (view.key,)

    def _keys_for_slice(self, old: View | None, new: View | None) -> Iterable[str]:
        return dict.fromkeys(key for view in (old, new) if view is not None for key in index_by_service(view))

    async def reconcile(self, key: str) -> Outcome:
        endpoints, service = self.cache(ENDPOINTS).get_key(key), self.cache(SERVICES).get_key(key)
        slices = self.cache(ENDPOINTSLICES).by_index(BY_SERVICE, key)
        planned = plan_mirror_slices(endpoints if is_mirrored(service, endpoints) else None, slices)
        requests: list[Request] = [
            *(create(ENDPOINTSLICES, manifest, want=ResponseDetail.REVISION) for manifest in planned.create),
            *(update(ENDPOINTSLICES, manifest, want=ResponseDetail.REVISION) for manifest in planned.update),
            *(delete(ENDPOINTSLICES, view.name, view.namespace, uid=view.uid) for view in planned.delete),
        ]
        if not requests:
            return DONE
        failures = list_failed_writes(await self.write(key, ENDPOINTSLICES, requests))
        persistent = [message for _, reason, message in failures if reason != "NotFound"]
        return retry(persistent[0]) if persistent else DONE
