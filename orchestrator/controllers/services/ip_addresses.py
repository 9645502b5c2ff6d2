"""Every cluster address of a Service has an IPAddress object that names the Service."""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import IPADDRESSES, SERVICES
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create, delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry

MANAGED_BY_LABELS = {"ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}
"""Distinguishes the IPAddresses of this controller from those that other programs create."""
FAMILY_LABEL = "ipaddress.kubernetes.io/ip-family"
BY_SERVICE = "service"


class IpAddressController(Controller, kind=SERVICES):
    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(SERVICES, _keys_for_service),
            WatchedKind(IPADDRESSES, _keys_for_deleted_address, {BY_SERVICE: index_by_service}),
        ]

    async def reconcile(self, key: str) -> Outcome:
        service = self.cache(SERVICES).get_key(key)
        desired = set() if service is None else set(list_cluster_ips(service))
        existing = {view.name: view for view in self.cache(IPADDRESSES).by_index(BY_SERVICE, key)}
        writes = [delete(IPADDRESSES, name, uid=view.uid) for name, view in existing.items() if name not in desired]
        writes += [
            create(IPADDRESSES, build_ip_address(key, address), want=ResponseDetail.REVISION)
            for address in sorted(desired - existing.keys())
        ]
        if not writes:
            return DONE
        failures = [
            message
            for _, reason, message in list_failed_writes(await self.write(key, IPADDRESSES, writes))
            if reason != "NotFound"
        ]
        return retry(failures[0]) if failures else DONE


def build_ip_address(service: str, address: str) -> Object:
    namespace, _, name = service.partition("/")
    parent = {"resource": "services", "namespace": namespace, "name": name}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {
            "name": address,
            "labels": {**MANAGED_BY_LABELS, FAMILY_LABEL: "IPv6" if ":" in address else "IPv4"},
        },
        "spec": {"parentRef": parent},
    }


def list_cluster_ips(service: View) -> list[str]:
    return [address for address in service.spec.get("clusterIPs") or () if address != "None"]


def index_by_service(view: View) -> Iterable[str]:
    """The Service of an IPAddress that was made for one."""
    parent = view.spec.get("parentRef") or {}
    is_managed = view.labels.items() >= MANAGED_BY_LABELS.items() and parent.get("resource") == "services"
    return (f"{parent.get('namespace', '')}/{parent['name']}",) if is_managed else ()


def _keys_for_service(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    assert view is not None
    same = old is not None and new is not None and list_cluster_ips(old) == list_cluster_ips(new)
    return () if same else (view.key,)


def _keys_for_deleted_address(old: View | None, new: View | None) -> Iterable[str]:
    """The Service whose IPAddress somebody has deleted."""
    return index_by_service(old) if old is not None and new is None else ()
