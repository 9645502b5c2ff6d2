"""The devices that were picked for a claim, as its ``status.allocation``."""

from collections.abc import Mapping, Sequence
from random import Random
from uuid import UUID

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NAME_FIELD
from orchestrator.scheduler.devices.allocator import DevicePick
from orchestrator.scheduler.devices.claims import DeviceClaim, RequestOption


def build_allocation(
    claim: DeviceClaim, picks: Sequence[DevicePick], node: str, classes: Mapping[str, Object], ids: Random
) -> Object:
    """Build the ``status.allocation`` of a claim from its picked devices. ``ids`` is the source of share IDs."""
    devices = {
        "results": [_build_device_result(pick, ids) for pick in picks],
        "config": _merge_configuration(claim, list(dict.fromkeys(pick.option for pick in picks)), classes),
    }
    return {"devices": _drop_empty(devices), **_drop_empty({"nodeSelector": _build_node_selector(picks, node)})}


def _drop_empty(fields: Object) -> Object:
    return {name: value for name, value in fields.items() if value}


def _build_device_result(pick: DevicePick, ids: Random) -> Object:
    device = pick.device
    result: Object = {
        "request": pick.option.name,
        **dict(zip(("driver", "pool", "device"), device.id, strict=True)),
        "adminAccess": pick.option.admin,
        "tolerations": pick.option.spec.get("tolerations"),
        "bindingConditions": device.spec.get("bindingConditions"),
        "bindingFailureConditions": device.spec.get("bindingFailureConditions"),
        "skipNodeOperations": list(device.skipped_operations),
    }
    if device.shared:
        result["shareID"] = str(UUID(int=ids.getrandbits(128), version=4))
        result["consumedCapacity"] = {name: str(amount) for name, amount in pick.consumed.items()}
    return _drop_empty(result)


def _merge_configuration(
    claim: DeviceClaim, chosen: Sequence[RequestOption], classes: Mapping[str, Object]
) -> list[Object]:
    """The configuration of the DeviceClasses, then of the claim. An entry for all requests omits ``requests``."""
    entries: list[Object] = []
    for name in dict.fromkeys(option.device_class for option in chosen):
        users = [option.name for option in chosen if option.device_class == name]
        entries += [
            {"source": "FromClass", "requests": users, **entry} for entry in classes[name]["spec"].get("config") or ()
        ]
    for entry in claim.devices.get("config") or ():
        if not entry.get("requests") or any(option.is_named_in(entry["requests"]) for option in chosen):
            entries.append({"source": "FromClaim", **entry})
    for entry in entries:
        if all(option.is_named_in(entry.get("requests")) for option in chosen):
            entry.pop("requests", None)
    return entries


def _build_node_selector(picks: Sequence[DevicePick], node: str) -> Object | None:
    """The nodes that reach all devices; None if every node does."""
    if any(pick.device.node_scope.node or pick.device.spec.get("bindsToNode") for pick in picks):
        return {"nodeSelectorTerms": [{"matchFields": [{"key": NAME_FIELD, "operator": "In", "values": [node]}]}]}
    requirements_by_field: dict[str, list[Object]] = {}
    for pick in picks:
        # Validation allows only one term.
        for term in (pick.device.node_scope.selector or {}).get("nodeSelectorTerms") or ():
            for field, requirements in term.items():
                merged = requirements_by_field.setdefault(field, [])
                merged += [requirement for requirement in requirements or () if requirement not in merged]
    term = _drop_empty(requirements_by_field)
    return {"nodeSelectorTerms": [term]} if term else None
