"""The devices that were picked for a claim, as its ``status.allocation``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from uuid import UUID

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.allocator import Pick
from orchestrator.scheduler.devices.claims import Claim, Option
from orchestrator.scheduler.node_selector import NAME_FIELD


def allocation_of(claim: Claim, picks: Sequence[Pick], node: str, classes: Mapping[str, Object], ids: Random) -> Object:
    """``ids`` is the source of share IDs."""
    devices = {
        "results": [_result(pick, ids) for pick in picks],
        "config": _configuration(claim, list(dict.fromkeys(pick.option for pick in picks)), classes),
    }
    return {"devices": _present(devices), **_present({"nodeSelector": _node_selector(picks, node)})}


def _present(fields: Object) -> Object:
    return {name: value for name, value in fields.items() if value}


def _result(pick: Pick, ids: Random) -> Object:
    device = pick.device
    result: Object = {
        "request": pick.option.name,
        **dict(zip(("driver", "pool", "device"), device.id, strict=True)),
        "adminAccess": pick.option.admin,
        "tolerations": pick.option.spec.get("tolerations"),
        "bindingConditions": device.spec.get("bindingConditions"),
        "bindingFailureConditions": device.spec.get("bindingFailureConditions"),
    }
    if device.shared:
        result["shareID"] = str(UUID(int=ids.getrandbits(128), version=4))
        result["consumedCapacity"] = {name: str(amount) for name, amount in pick.consumed.items()}
    return _present(result)


def _configuration(claim: Claim, chosen: Sequence[Option], classes: Mapping[str, Object]) -> list[Object]:
    """The configuration of the DeviceClasses, then of the claim. An entry for all requests omits ``requests``."""
    found: list[Object] = []
    for name in dict.fromkeys(option.device_class for option in chosen):
        users = [option.name for option in chosen if option.device_class == name]
        found += [
            {"source": "FromClass", "requests": users, **each} for each in classes[name]["spec"].get("config") or ()
        ]
    for each in claim.devices.get("config") or ():
        if not each.get("requests") or any(option.named_in(each["requests"]) for option in chosen):
            found.append({"source": "FromClaim", **each})
    for each in found:
        if all(option.named_in(each.get("requests")) for option in chosen):
            each.pop("requests", None)
    return found


def _node_selector(picks: Sequence[Pick], node: str) -> Object | None:
    """The nodes that reach all devices; None if every node does."""
    if any(pick.device.reach.node or pick.device.spec.get("bindsToNode") for pick in picks):
        return {"nodeSelectorTerms": [{"matchFields": [{"key": NAME_FIELD, "operator": "In", "values": [node]}]}]}
    united: dict[str, list[Object]] = {}
    for pick in picks:
        # Validation allows only one term.
        for term in (pick.device.reach.selector or {}).get("nodeSelectorTerms") or ():
            for field, requirements in term.items():
                held = united.setdefault(field, [])
                held += [each for each in requirements or () if each not in held]
    term = _present(united)
    return {"nodeSelectorTerms": [term]} if term else None
