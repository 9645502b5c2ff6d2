"""Every cluster address of a Service has an IPAddress object that names the Service."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import IPADDRESSES, SERVICES
from orchestrator.client.protocol import Want
from orchestrator.client.requests import create, delete
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry

LABELS = {"ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}
"""Distinguishes the IPAddresses of this controller from those that other programs create."""
FAMILY = "ipaddress.kubernetes.io/ip-family"
BY_SERVICE = "service"


class IpAddresses(Controller, kind=SERVICES):
    def watches(self) -> list[Watched]:
        return [Watched(SERVICES, _service_keys), Watched(IPADDRESSES, _removed, {BY_SERVICE: service_of})]

    async def reconcile(self, key: str) -> Outcome:
        service = self.cache(SERVICES).get_key(key)
        wanted = set() if service is None else set(addresses_of(service))
        held = {view.name: view for view in self.cache(IPADDRESSES).by_index(BY_SERVICE, key)}
        writes = [delete(IPADDRESSES, name, uid=view.uid) for name, view in held.items() if name not in wanted]
        writes += [
            create(IPADDRESSES, ip_address(key, address), want=Want.REVISION)
            for address in sorted(wanted - held.keys())
        ]
        if not writes:
            return DONE
        refused = [
            message
            for _, reason, message in refusals(await self.write(key, IPADDRESSES, writes))
            if reason != "NotFound"
        ]
        return retry(refused[0]) if refused else DONE


def ip_address(service: str, address: str) -> Object:
    namespace, _, name = service.partition("/")
    parent = {"group": "", "resource": "services", "namespace": namespace, "name": name}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {"name": address, "labels": {**LABELS, FAMILY: "IPv6" if ":" in address else "IPv4"}},
        "spec": {"parentRef": parent},
    }


def addresses_of(service: View) -> list[str]:
    return [address for address in service.spec.get("clusterIPs") or () if address != "None"]


def service_of(view: View) -> Iterable[str]:
    """The Service of an IPAddress that was made for one."""
    parent = view.spec.get("parentRef") or {}
    own = view.labels.items() >= LABELS.items() and parent.get("resource") == "services"
    return (f"{parent.get('namespace', '')}/{parent['name']}",) if own else ()


def _service_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    assert view is not None
    same = old is not None and new is not None and addresses_of(old) == addresses_of(new)
    return () if same else (view.key,)


def _removed(old: View | None, new: View | None) -> Iterable[str]:
    """The Service whose IPAddress somebody has deleted."""
    return service_of(old) if old is not None and new is None else ()
