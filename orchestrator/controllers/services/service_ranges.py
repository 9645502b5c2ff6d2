"""Makes the ranges of ServiceCIDRs ready. Keeps a deleted one while Services have addresses that are in no other range.

A deleted range gives out no addresses any more. It is removed after a grace period, so that every API server knows.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Any

from orchestrator.apimachinery import conditions
from orchestrator.client.kinds import IPADDRESSES, SERVICECIDRS
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import Action, RequeueAfter, RequeueAt, SetCondition
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.services.ip_addresses import MANAGED_BY_LABELS

READY = "Ready"
GRACE = timedelta(seconds=10)
RECHECK_INTERVAL = timedelta(minutes=5)
"""The interval at which a deleted ServiceCIDR that is still in use is checked again, besides at each change."""
IN_USE_MESSAGE = (
    "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR"
)

Network = ipaddress.IPv4Network | ipaddress.IPv6Network


class ServiceCidrController(Controller, kind=SERVICECIDRS):
    finalizer = "networking.k8s.io/service-cidr-finalizer"

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(SERVICECIDRS, self._keys_for_range),
            WatchedKind(IPADDRESSES, IdleFilteredKeys(lambda: not self._list_deleting_keys(), self._keys_for_address)),
        ]

    def plan(self, obj: View, observed: Any, now: datetime) -> Action | None:
        if conditions.is_true(obj.status.get("conditions") or (), READY):
            return None
        return SetCondition(READY, True, "", "Kubernetes Service CIDR is ready")

    def cleanup(self, obj: View, observed: Any, now: datetime) -> Action | tuple[Action, ...] | None:
        others = [
            network for view in self.cache(SERVICECIDRS).list() if view.key != obj.key for network in parse_cidrs(view)
        ]
        allocated = [view.name for view in self.cache(IPADDRESSES).list() if is_service_address(view)]
        if is_range_needed(parse_cidrs(obj), others, allocated):
            return SetCondition(READY, False, "Terminating", IN_USE_MESSAGE), RequeueAfter(RECHECK_INTERVAL)
        remove_at = datetime.fromisoformat(obj.meta.deletionTimestamp or now.isoformat()) + GRACE
        return RequeueAt(remove_at) if now < remove_at else None

    def _list_deleting_keys(self) -> list[str]:
        return [view.key for view in self.cache(SERVICECIDRS).list() if view.deleting]

    def _keys_for_range(self, old: View | None, new: View | None) -> Iterable[str]:
        """The changed range. If it was added or removed, also all ranges being deleted, which may now be free to go."""
        view = new or old
        assert view is not None
        return (
            (view.key,)
            if old is not None and new is not None
            else dict.fromkeys((view.key, *self._list_deleting_keys()))
        )

    def _keys_for_address(self, old: View | None, new: View | None) -> Iterable[str]:
        return self._list_deleting_keys() if old is None or new is None else ()


def parse_cidrs(view: View) -> list[Network]:
    return [ipaddress.ip_network(text) for text in view.spec.get("cidrs") or ()]


def is_service_address(address: View) -> bool:
    """Whether an IPAddress belongs to a Service, and not to another program."""
    return all(address.labels.get(name) == value for name, value in MANAGED_BY_LABELS.items())


def is_range_needed(own: Iterable[Network], others: Iterable[Network], addresses: Iterable[str]) -> bool:
    """Whether some address lies in a network of ``own`` and in no network of ``others``. Pure."""
    own_networks, other_networks = list(own), list(others)
    parsed = map(ipaddress.ip_address, addresses)
    return any(
        any(address in net for net in own_networks) and not any(address in net for net in other_networks)
        for address in parsed
    )
