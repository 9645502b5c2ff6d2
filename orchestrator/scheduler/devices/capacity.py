"""How much of a device's capacity a request consumes, by the device's request policies (KEP-5075)."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

ConsumedCapacity = dict[str, Quantity]


def compute_consumption(request: Object, device: Object) -> ConsumedCapacity | None:
    """The amount of each capacity of the device; None if not even the unused device can serve the request."""
    requested = (request.get("capacity") or {}).get("requests") or {}
    capacities = device.get("capacity") or {}
    if not requested.keys() <= capacities.keys():
        return None
    consumed: ConsumedCapacity = {}
    for name, capacity in capacities.items():
        available, policy = total_capacity(capacity), capacity.get("requestPolicy") or {}
        if name in requested:
            amount = _round_up_to_policy(Quantity.parse(requested[name]), policy)
        else:
            amount = Quantity.parse(policy["default"]) if policy.get("default") is not None else available
        if amount is None or amount > available or amount.nanos < 0:
            return None
        consumed[name] = amount
    return consumed


def total_capacity(capacity: Object) -> Quantity:
    return Quantity.parse(capacity.get("value") or 0)


def _round_up_to_policy(amount: Quantity, policy: Object) -> Quantity | None:
    """The least amount that the policy allows and that is not below ``amount``."""
    if policy.get("validValues"):
        return min((value for value in map(Quantity.parse, policy["validValues"]) if value >= amount), default=None)
    bounds = {name: Quantity.parse(text) for name, text in (policy.get("validRange") or {}).items() if text is not None}
    minimum, step = bounds.get("min"), bounds.get("step")
    if minimum is not None and amount <= minimum:
        amount = minimum
    elif minimum is not None and step:
        steps = -((minimum.nanos - amount.nanos) // step.nanos)
        amount = Quantity(minimum.nanos + steps * step.nanos, step.form)
    return None if "max" in bounds and amount > bounds["max"] else amount
