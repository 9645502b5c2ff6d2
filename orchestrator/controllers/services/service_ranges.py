"""Makes the ranges of ServiceCIDRs ready. Keeps a deleted one while Services have addresses that are in no other range.

A deleted range gives out no addresses any more. It is removed after a grace period, so that every API server knows.
"""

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

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._blocking_addresses: dict[str, list[str]] = {}
        """By key of a deleted range, the addresses that needed the range when all addresses were last checked."""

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
        if self._is_range_needed(obj):
            return SetCondition(READY, False, "Terminating", IN_USE_MESSAGE), RequeueAfter(RECHECK_INTERVAL)
        remove_at = datetime.fromisoformat(obj.meta.deletionTimestamp or now.isoformat()) + GRACE
        return RequeueAt(remove_at) if now < remove_at else None

    def _is_range_needed(self, obj: View) -> bool:
        """Checks all addresses only once none of the known blocking addresses needs the range any more."""
        addresses, own = self.cache(IPADDRESSES), parse_cidrs(obj)
        others = [
            network for view in self.cache(SERVICECIDRS).list() if view.key != obj.key for network in parse_cidrs(view)
        ]
        blocking = self._blocking_addresses.setdefault(obj.key, [])
        while blocking and not needs_range(addresses.get_key(blocking[-1]), own, others):
            blocking.pop()
        if not blocking:
            blocking.extend(address.key for address in addresses.list() if needs_range(address, own, others))
        return bool(blocking)

    def _list_deleting_keys(self) -> list[str]:
        return [view.key for view in self.cache(SERVICECIDRS).list() if view.deleting]

    def _keys_for_range(self, old: View | None, new: View | None) -> Iterable[str]:
        """The changed range. If it was added or removed, also all ranges being deleted, which may now be free to go."""
        view = new or old
        assert view is not None
        if new is None:
            self._blocking_addresses.pop(view.key, None)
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


def needs_range(address: View | None, own: Iterable[Network], others: Iterable[Network]) -> bool:
    """Whether a Service's IPAddress lies in a network of ``own`` and in no network of ``others``. Pure."""
    if address is None or not is_service_address(address):
        return False
    parsed = ipaddress.ip_address(address.name)
    return any(parsed in network for network in own) and not any(parsed in network for network in others)
