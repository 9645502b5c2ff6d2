"""A ResourceClaim as the allocator reads it."""

import json
from collections.abc import Sequence
from dataclasses import dataclass

from orchestrator.api.groups.devices.allocation import EXTENDED_CLAIM, allocation_results, device_id
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object


@dataclass(frozen=True, slots=True, eq=False)
class RequestOption:
    """One way to satisfy a request: its ``exactly``, or an entry of its ``firstAvailable``."""

    request: str
    name: str
    """``request``, or ``request/subrequest``."""
    spec: Object
    device_class: str
    count: int | None
    """The number of requested devices; None requests all devices that match."""
    admin: bool

    def is_named_in(self, names: Sequence[str] | None) -> bool:
        """Whether the ``requests`` list of a constraint or configuration covers this option. An empty list does."""
        return not names or self.request in names or self.name in names


@dataclass(frozen=True, slots=True, eq=False)
class DeviceClaim:
    key: str
    uid: str
    devices: Object
    """``spec.devices``"""
    spec_key: str
    """A cache key for what the claim requests: claims with equal specs have the same key."""
    requests: tuple[tuple[RequestOption, ...], ...]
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
        return {consumer["uid"] for consumer in self.status.get("reservedFor") or ()}

    def check_binding_conditions(self) -> bool | str:
        """True if the binding conditions of all allocated devices hold, False if not yet, or a message if one has
        failed."""
        reported = {
            device_id(device_status): device_status.get("conditions") or ()
            for device_status in self.status.get("devices") or ()
        }
        ready = True
        for result in allocation_results(self.allocation):
            device_conditions = reported.get(device_id(result), ())
            for name in result.get("bindingFailureConditions") or ():
                if (failure := conditions.find(device_conditions, name)) is not None and failure.get(
                    "status"
                ) == "True":
                    details = f"reason={failure.get('reason', '')}, message={json.dumps(failure.get('message', ''))}"
                    return f"device binding failed: claim={self.key.partition('/')[2]}, {details}"
            ready = ready and all(
                conditions.is_true(device_conditions, name) for name in result.get("bindingConditions") or ()
            )
        return ready


def parse_claim(key: str, obj: Object) -> DeviceClaim:
    metadata, devices = obj["metadata"], (obj.get("spec") or {}).get("devices") or {}
    owners = [reference["uid"] for reference in metadata.get("ownerReferences") or () if reference.get("controller")]
    return DeviceClaim(
        key=key,
        uid=metadata.get("uid", ""),
        devices=devices,
        spec_key=json.dumps(devices, sort_keys=True),
        requests=tuple(_parse_options(request) for request in devices.get("requests") or ()),
        status=obj.get("status") or {},
        owner=owners[0] if owners else "",
        deleting=bool(metadata.get("deletionTimestamp")),
        extended=(metadata.get("annotations") or {}).get(EXTENDED_CLAIM) == "true",
    )


def _parse_options(request: Object) -> tuple[RequestOption, ...]:
    name = request["name"]
    if request.get("exactly") is not None:
        return (_parse_option(name, name, request["exactly"]),)
    return tuple(
        _parse_option(name, f"{name}/{subrequest['name']}", subrequest)
        for subrequest in request.get("firstAvailable") or ()
    )


def _parse_option(request: str, name: str, spec: Object) -> RequestOption:
    count = None if spec.get("allocationMode") == "All" else spec.get("count") or 1
    return RequestOption(request, name, spec, spec.get("deviceClassName") or "", count, bool(spec.get("adminAccess")))
