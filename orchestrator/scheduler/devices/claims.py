"""A ResourceClaim as the allocator reads it."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass

from orchestrator.api.devices.allocation import EXTENDED_CLAIM, device_id, results
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object


@dataclass(frozen=True, slots=True, eq=False)
class Option:
    """One way to satisfy a request: its ``exactly``, or an entry of its ``firstAvailable``."""

    request: str
    name: str
    """``request``, or ``request/subrequest``."""
    spec: Object
    device_class: str
    count: int | None
    """The number of requested devices; None requests all devices that match."""
    admin: bool

    def named_in(self, names: Sequence[str] | None) -> bool:
        """Whether the ``requests`` list of a constraint or configuration covers this option. An empty list does."""
        return not names or self.request in names or self.name in names


@dataclass(frozen=True, slots=True, eq=False)
class Claim:
    key: str
    uid: str
    devices: Object
    """``spec.devices``"""
    demand: str
    """A cache key for what the claim requests: claims with equal specs have the same key."""
    requests: tuple[tuple[Option, ...], ...]
    status: Object
    owner: str = ""
    """The uid of the claim's controlling owner; "" if it has none."""
    deleting: bool = False
    extended: bool = False
    """True if the scheduler created this claim for the extended resources of the pod that owns it."""

    @property
    def allocation(self) -> Object | None:
        return self.status.get("allocation")

    @property
    def consumers(self) -> set[str]:
        return {each["uid"] for each in self.status.get("reservedFor") or ()}

    def binding(self) -> bool | str:
        """True if the binding conditions of all allocated devices hold, False if not yet, or a message if one has
        failed."""
        reported = {device_id(each): each.get("conditions") or () for each in self.status.get("devices") or ()}
        ready = True
        for result in results(self.allocation):
            held = reported.get(device_id(result), ())
            for name in result.get("bindingFailureConditions") or ():
                if (found := conditions.find(held, name)) is not None and found.get("status") == "True":
                    said = f"reason={found.get('reason', '')}, message={json.dumps(found.get('message', ''))}"
                    return f"device binding failed: claim={self.key.partition('/')[2]}, {said}"
            ready = ready and all(conditions.is_true(held, name) for name in result.get("bindingConditions") or ())
        return ready


def claim_of(key: str, obj: Object) -> Claim:
    metadata, devices = obj["metadata"], (obj.get("spec") or {}).get("devices") or {}
    owners = [each["uid"] for each in metadata.get("ownerReferences") or () if each.get("controller")]
    return Claim(
        key=key,
        uid=metadata.get("uid", ""),
        devices=devices,
        demand=json.dumps(devices, sort_keys=True),
        requests=tuple(_options(request) for request in devices.get("requests") or ()),
        status=obj.get("status") or {},
        owner=owners[0] if owners else "",
        deleting=bool(metadata.get("deletionTimestamp")),
        extended=(metadata.get("annotations") or {}).get(EXTENDED_CLAIM) == "true",
    )


def _options(request: Object) -> tuple[Option, ...]:
    name = request["name"]
    if request.get("exactly") is not None:
        return (_option(name, name, request["exactly"]),)
    return tuple(_option(name, f"{name}/{each['name']}", each) for each in request.get("firstAvailable") or ())


def _option(request: str, name: str, spec: Object) -> Option:
    count = None if spec.get("allocationMode") == "All" else spec.get("count") or 1
    return Option(request, name, spec, spec.get("deviceClassName") or "", count, bool(spec.get("adminAccess")))
