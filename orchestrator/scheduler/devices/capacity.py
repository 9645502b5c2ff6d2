"""How much of a device's capacity a request consumes, by the device's request policies (KEP-5075)."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

Consumed = dict[str, Quantity]


def consumption(request: Object, device: Object) -> Consumed | None:
    """The amount of each capacity of the device; None if not even the unused device can serve the request."""
    asked = (request.get("capacity") or {}).get("requests") or {}
    capacities = device.get("capacity") or {}
    if not asked.keys() <= capacities.keys():
        return None
    consumed: Consumed = {}
    for name, capacity in capacities.items():
        whole, policy = total(capacity), capacity.get("requestPolicy") or {}
        if name in asked:
            amount = _rounded(Quantity.parse(asked[name]), policy)
        else:
            amount = Quantity.parse(policy["default"]) if policy.get("default") is not None else whole
        if amount is None or amount > whole or amount.nanos < 0:
            return None
        consumed[name] = amount
    return consumed


def total(capacity: Object) -> Quantity:
    return Quantity.parse(capacity.get("value") or 0)


def _rounded(amount: Quantity, policy: Object) -> Quantity | None:
    """The least amount that the policy allows and that is not below ``amount``."""
    if policy.get("validValues"):
        return min((value for value in map(Quantity.parse, policy["validValues"]) if value >= amount), default=None)
    bounds = {name: Quantity.parse(text) for name, text in (policy.get("validRange") or {}).items() if text is not None}
    least, step = bounds.get("min"), bounds.get("step")
    if least is not None and amount <= least:
        amount = least
    elif least is not None and step:
        steps = -((least.nanos - amount.nanos) // step.nanos)
        amount = Quantity(least.nanos + steps * step.nanos, step.form)
    return None if "max" in bounds and amount > bounds["max"] else amount
