"""Limits on scaling: stabilization over recent recommendations, and policies over recent changes. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object

UP_RULES: Object = {
    "stabilizationWindowSeconds": 0,
    "selectPolicy": "Max",
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ],
}
DOWN_RULES: Object = {"selectPolicy": "Max", "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}]}
"""The defaults for an autoscaler without ``behavior``."""
DOWN_WINDOW_SECONDS = 300
"""The default stabilization window for scaling down."""
LONGEST_SECONDS = 3600.0
"""The maximum of all windows and periods: older history is dropped."""

TOO_MANY, TOO_FEW = "TooManyReplicas", "TooFewReplicas"
STABLE_UP = "recent recommendations were lower than current one, applying the lowest recent recommendation"
STABLE_DOWN = "recent recommendations were higher than current one, applying the highest recent recommendation"


class Moment(msgspec.Struct, frozen=True):
    """A recommended replica count, or a change of it (negative when scaling down), with its time in Unix seconds."""

    at: float
    replicas: int


class History(msgspec.Struct):
    """Recent recommendations and changes of one autoscaler, oldest first."""

    recommendations: list[Moment] = []
    changes: list[Moment] = []

    def record(self, now: float, replicas: int) -> None:
        """Add a recommendation.

        If it equals the previous one, it replaces that one: every window with the older also contains the newer.
        """
        if self.recommendations and self.recommendations[-1].replicas == replicas:
            self.recommendations.pop()
        self.recommendations.append(Moment(now, replicas))

    def forget(self, now: float) -> None:
        for moments in (self.recommendations, self.changes):
            while moments and moments[0].at <= now - LONGEST_SECONDS:
                del moments[0]


class Verdict(msgspec.Struct, frozen=True):
    """``reason`` and ``message`` say why ``replicas`` is not the recommendation; they are empty if it is."""

    replicas: int
    reason: str = ""
    message: str = ""


def rules(spec: Object) -> tuple[Object, Object]:
    """The rules for scaling up and for scaling down."""
    behavior = spec.get("behavior")
    if not behavior:
        return UP_RULES, DOWN_RULES
    return {**UP_RULES, **(behavior.get("scaleUp") or {})}, {**DOWN_RULES, **(behavior.get("scaleDown") or {})}


def stabilized(spec: Object, current: int, recommended: int, recommendations: Sequence[Moment], now: float) -> Verdict:
    """Scale up to the lowest, or down to the highest recommendation within the window."""
    up, down = rules(spec)
    rise = up.get("stabilizationWindowSeconds") or 0
    fall = down.get("stabilizationWindowSeconds")
    fall = DOWN_WINDOW_SECONDS if fall is None else fall
    least = min([recommended, *_since(recommendations, now - rise)])
    greatest = max([recommended, *_since(recommendations, now - fall)])
    found = min(max(current, least), greatest)
    if found == recommended:
        return Verdict(found)
    if found < recommended:
        return Verdict(found, "ScaleUpStabilized", STABLE_UP)
    return Verdict(found, "ScaleDownStabilized", STABLE_DOWN)


def limited(spec: Object, current: int, recommended: int, changes: Sequence[Moment], now: float) -> Verdict:
    """Apply the minimum, the maximum and the scaling policies."""
    up, down = rules(spec)
    low, high = spec.get("minReplicas", 1), spec["maxReplicas"]
    if recommended > current:
        ceiling = max(current, _ceiling(up, current, changes, now))
        if recommended > min(ceiling, high):
            if high <= ceiling:
                return _too_many(high)
            text = "the desired replica count is increasing faster than the maximum scale rate"
            return Verdict(ceiling, "ScaleUpLimit", text)
    elif recommended < current:
        floor = min(current, _floor(down, current, changes, now))
        if recommended < max(floor, low):
            if low >= floor:
                return _too_few(low)
            text = "the desired replica count is decreasing faster than the maximum scale rate"
            return Verdict(floor, "ScaleDownLimit", text)
    if recommended > high:
        return _too_many(high)
    return _too_few(low) if recommended < low else Verdict(recommended)


def _too_many(high: int) -> Verdict:
    return Verdict(high, TOO_MANY, "the desired replica count is more than the maximum replica count")


def _too_few(low: int) -> Verdict:
    return Verdict(low, TOO_FEW, "the desired replica count is less than the minimum replica count")


def _ceiling(stated: Object, current: int, changes: Sequence[Moment], now: float) -> int:
    if stated["selectPolicy"] == "Disabled":
        return current
    found = [
        start + value if kind == "Pods" else math.ceil(start * (100 + value) / 100)
        for kind, value, start in _policies(stated, current, changes, now)
    ]
    return min(found) if stated["selectPolicy"] == "Min" else max(found)


def _floor(stated: Object, current: int, changes: Sequence[Moment], now: float) -> int:
    if stated["selectPolicy"] == "Disabled":
        return current
    found = [
        start - value if kind == "Pods" else start * (100 - value) // 100
        for kind, value, start in _policies(stated, current, changes, now)
    ]
    return max(found) if stated["selectPolicy"] == "Min" else min(found)


def _policies(stated: Object, current: int, changes: Sequence[Moment], now: float) -> Iterable[tuple[str, int, int]]:
    """For each policy its type, its value, and the replica count at the start of its period."""
    for policy in stated["policies"]:
        start = current - sum(_since(changes, now - policy["periodSeconds"]))
        yield policy["type"], policy["value"], start


def _since(moments: Iterable[Moment], start: float) -> list[int]:
    return [held.replicas for held in moments if held.at > start]
