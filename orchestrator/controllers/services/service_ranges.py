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
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import View
from orchestrator.controllers.machinery.actions import Action, RequeueAfter, RequeueAt, SetCondition
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.services.ip_addresses import LABELS

READY = "Ready"
GRACE = timedelta(seconds=10)
AGAIN = timedelta(minutes=5)
"""The interval at which a deleted ServiceCIDR that is still in use is checked again, besides at each change."""
IN_USE = "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR"

Network = ipaddress.IPv4Network | ipaddress.IPv6Network


class ServiceRanges(Controller, kind=SERVICECIDRS):
    finalizer = "networking.k8s.io/service-cidr-finalizer"

    def watches(self) -> list[Watched]:
        return [
            Watched(SERVICECIDRS, self._range_keys),
            Watched(IPADDRESSES, KeysUnless(lambda: not self._deleted(), self._address_keys)),
        ]

    def plan(self, obj: View, observed: Any, now: datetime) -> Action | None:
        if conditions.is_true(obj.status.get("conditions") or (), READY):
            return None
        return SetCondition(READY, True, "", "Kubernetes Service CIDR is ready")

    def cleanup(self, obj: View, observed: Any, now: datetime) -> Action | tuple[Action, ...] | None:
        others = [one for view in self.cache(SERVICECIDRS).list() if view.key != obj.key for one in networks(view)]
        held = [view.name for view in self.cache(IPADDRESSES).list() if is_allocated(view)]
        if needed(networks(obj), others, held):
            return SetCondition(READY, False, "Terminating", IN_USE), RequeueAfter(AGAIN)
        gone = datetime.fromisoformat(obj.meta.deletionTimestamp or now.isoformat()) + GRACE
        return RequeueAt(gone) if now < gone else None

    def _deleted(self) -> list[str]:
        return [view.key for view in self.cache(SERVICECIDRS).list() if view.deleting]

    def _range_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The changed range. If it was added or removed, also all ranges being deleted, which may now be free to go."""
        view = new or old
        assert view is not None
        return (view.key,) if old is not None and new is not None else dict.fromkeys((view.key, *self._deleted()))

    def _address_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        return self._deleted() if old is None or new is None else ()


def networks(view: View) -> list[Network]:
    return [ipaddress.ip_network(text) for text in view.spec.get("cidrs") or ()]


def is_allocated(address: View) -> bool:
    """Whether an IPAddress belongs to a Service, and not to another program."""
    return all(address.labels.get(name) == value for name, value in LABELS.items())


def needed(own: Iterable[Network], others: Iterable[Network], addresses: Iterable[str]) -> bool:
    """Whether some address lies in a network of ``own`` and in no network of ``others``. Pure."""
    mine, rest = list(own), list(others)
    parsed = map(ipaddress.ip_address, addresses)
    return any(any(one in net for net in mine) and not any(one in net for net in rest) for one in parsed)
