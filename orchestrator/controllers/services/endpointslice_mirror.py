"""EndpointSlice mirroring: copies Endpoints that users write by hand into EndpointSlices.

Only the Endpoints of a Service without selector are copied, because proxies and DNS read nothing but slices. The label
``endpointslice.kubernetes.io/skip-mirror`` prevents it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, SERVICES
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import create, delete, update
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.ownership import controller_reference
from orchestrator.controllers.services.endpointslice import MANAGED_BY_LABEL, SERVICE_LABEL, Plan
from orchestrator.controllers.services.membership import IPV4, IPV6

MANAGER = "endpointslicemirroring-controller.k8s.io"
SKIP_LABEL = "endpointslice.kubernetes.io/skip-mirror"
LEADER = "control-plane.alpha.kubernetes.io/leader"
"""The annotation of Endpoints that only serve as a lock."""
NOT_COPIED = ("kubectl.kubernetes.io/last-applied-configuration", "endpoints.kubernetes.io/last-change-trigger-time")
"""Annotations that are not copied to the slices, because they describe the Endpoints object itself."""
MAX_ENDPOINTS = 1000
"""The most addresses that are copied from each subset (kube-controller-manager's default)."""
BY_SERVICE = "mirrored-for-service"


def of_service(view: View) -> Iterable[str]:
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
        and LEADER not in endpoints.annotations
    )


def plan(endpoints: View | None, slices: Sequence[View]) -> Plan:
    """Pure: the changes that make ``slices``, the existing copies, equal to ``endpoints``, or remove them for None."""
    result = Plan([], [], [])
    wanted = [] if endpoints is None else mirrored(endpoints)
    free = [view for view in slices if not _take_equal(view, wanted)]
    for made in wanted:
        held = next((view for view in free if view.rest.get("addressType") == made["addressType"]), None)
        if held is None:
            result.create.append(made)
            continue
        free.remove(held)
        kept = {key: value for key, value in held.metadata.items() if key != "annotations"}
        metadata = {**kept, "labels": made["metadata"]["labels"]}
        if "annotations" in made["metadata"]:
            metadata["annotations"] = made["metadata"]["annotations"]
        result.update.append({**made, "metadata": metadata})
    result.delete.extend(free)
    return result


def _take_equal(view: View, wanted: list[Object]) -> bool:
    """If the slice equals an entry of ``wanted``, remove that entry and return True."""
    for position, made in enumerate(wanted):
        metadata = made["metadata"]
        if (
            all((view.rest.get(key) or []) == made[key] for key in ("addressType", "endpoints", "ports"))
            and view.labels == metadata["labels"]
            and view.annotations == metadata.get("annotations", {})
        ):
            del wanted[position]
            return True
    return False


def mirrored(endpoints: View) -> list[Object]:
    """Pure: one slice for the addresses of each family with equal ports."""
    groups: dict[tuple[str, bytes], tuple[list[Object], list[Object]]] = {}
    for subset in endpoints.rest.get("subsets") or ():
        ports = [_port(port) for port in subset.get("ports") or ()]
        key = msgspec.msgpack.encode(ports)
        addresses = [(address, True) for address in subset.get("addresses") or ()]
        addresses += [(address, False) for address in subset.get("notReadyAddresses") or ()]
        for address, ready in addresses[:MAX_ENDPOINTS]:
            family = IPV6 if ":" in address["ip"] else IPV4
            made = _endpoint(address, ready)
            found = groups.setdefault((family, key), (ports, []))[1]
            if made not in found:
                found.append(made)
    return [_slice(endpoints, family, ports, found) for (family, _), (ports, found) in groups.items()]


def _slice(endpoints: View, family: str, ports: list[Object], found: list[Object]) -> Object:
    labels = {**endpoints.labels, SERVICE_LABEL: endpoints.name, MANAGED_BY_LABEL: MANAGER}
    annotations = {name: text for name, text in endpoints.annotations.items() if name not in NOT_COPIED}
    metadata: Object = {
        "generateName": f"{endpoints.name}-",
        "namespace": endpoints.namespace,
        "labels": labels,
        "ownerReferences": [controller_reference(endpoints)],
    }
    if annotations:
        metadata["annotations"] = annotations
    return {
        "apiVersion": ENDPOINTSLICES.api_version,
        "kind": ENDPOINTSLICES.kind,
        "metadata": metadata,
        "addressType": family,
        "endpoints": found,
        "ports": ports,
    }


def _endpoint(address: Object, ready: bool) -> Object:
    made: Object = {"addresses": [address["ip"]], "conditions": {"ready": ready}}
    for key in ("hostname", "nodeName", "targetRef"):
        if address.get(key):
            made[key] = address[key]
    return made


def _port(port: Object) -> Object:
    made: Object = {"name": port.get("name", ""), "port": port["port"], "protocol": port.get("protocol", "TCP")}
    if port.get("appProtocol"):
        made["appProtocol"] = port["appProtocol"]
    return made


class EndpointSliceMirror(Controller, kind=ENDPOINTS):
    """Mirrors Endpoints into EndpointSlices. A Service and its Endpoints have the same queue key."""

    def watches(self) -> list[Watched]:
        return [
            Watched(ENDPOINTS, self._own_endpoints),
            Watched(SERVICES, own_keys),
            Watched(ENDPOINTSLICES, self._slice_keys, {BY_SERVICE: of_service}),
        ]

    def _own_endpoints(self, old: View | None, new: View | None) -> Iterable[str]:
        """The key of the changed Endpoints; no key if their Service has a selector, because these are not mirrored."""
        view = new or old
        service = self.cache(SERVICES).get_key(view.key) if view is not None else None
        return () if view is None or (service is not None and service.spec.get("selector")) else (view.key,)

    def _slice_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        return dict.fromkeys(key for view in (old, new) if view is not None for key in of_service(view))

    async def reconcile(self, key: str) -> Outcome:
        endpoints, service = self.cache(ENDPOINTS).get_key(key), self.cache(SERVICES).get_key(key)
        slices = self.cache(ENDPOINTSLICES).by_index(BY_SERVICE, key)
        planned = plan(endpoints if is_mirrored(service, endpoints) else None, slices)
        requests: list[Request] = [
            *(create(ENDPOINTSLICES, made, want=Want.REVISION) for made in planned.create),
            *(update(ENDPOINTSLICES, made, want=Want.REVISION) for made in planned.update),
            *(delete(ENDPOINTSLICES, view.name, view.namespace, uid=view.uid) for view in planned.delete),
        ]
        if not requests:
            return DONE
        refused = refusals(await self.write(key, ENDPOINTSLICES, requests))
        lasting = [message for _, reason, message in refused if reason != "NotFound"]
        return retry(lasting[0]) if lasting else DONE
