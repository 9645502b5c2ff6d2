"""Limits on scaling: stabilization over recent recommendations, and policies over recent changes. Pure."""

import math
from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.api.reason import Reason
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
"""The defaults for the rules that ``behavior`` leaves out."""
MIN_SCALE_UP_LIMIT = 4
"""An autoscaler without ``behavior`` may double its replicas in one step, or scale up to this number."""
DOWN_WINDOW_SECONDS = 300
"""The default stabilization window for scaling down."""
MAX_HISTORY_SECONDS = 3600.0
"""The maximum of all windows and periods: older history is dropped."""

TOO_MANY, TOO_FEW = "TooManyReplicas", "TooFewReplicas"
STABILIZED_UP_MESSAGE = "recent recommendations were lower than current one, applying the lowest recent recommendation"
STABILIZED_DOWN_MESSAGE = (
    "recent recommendations were higher than current one, applying the highest recent recommendation"
)


class TimedReplicas(msgspec.Struct, frozen=True):
    """A recommended replica count, or a change of it (negative when scaling down), with its time in Unix seconds."""

    at: float
    replicas: int


class ScalingHistory(msgspec.Struct):
    """Recent recommendations and changes of one autoscaler, oldest first."""

    recommendations: list[TimedReplicas] = []
    changes: list[TimedReplicas] = []

    def record_recommendation(self, now: float, replicas: int) -> None:
        """Add a recommendation.

        If it equals the previous one, it replaces that one: every window with the older also contains the newer.
        """
        if self.recommendations and self.recommendations[-1].replicas == replicas:
            self.recommendations.pop()
        self.recommendations.append(TimedReplicas(now, replicas))

    def drop_expired(self, now: float) -> None:
        for entries in (self.recommendations, self.changes):
            while entries and entries[0].at <= now - MAX_HISTORY_SECONDS:
                del entries[0]


class LimitedReplicas(msgspec.Struct, frozen=True):
    """A replica count after limits were applied. ``reason`` and ``message`` say why ``replicas`` is not the
    recommendation; they are empty if it is."""

    replicas: int
    reason: str = ""
    message: str = ""


def get_scaling_rules(spec: Object) -> tuple[Object, Object]:
    """The rules for scaling up and for scaling down."""
    behavior = spec.get("behavior")
    if not behavior:
        return UP_RULES, DOWN_RULES
    return {**UP_RULES, **(behavior.get("scaleUp") or {})}, {**DOWN_RULES, **(behavior.get("scaleDown") or {})}


def stabilize_recommendation(
    spec: Object, current: int, recommended: int, recommendations: Sequence[TimedReplicas], now: float
) -> LimitedReplicas:
    """Scale up to the lowest, or down to the highest recommendation within the window."""
    up, down = get_scaling_rules(spec)
    up_window = up.get("stabilizationWindowSeconds") or 0
    down_window = down.get("stabilizationWindowSeconds")
    down_window = DOWN_WINDOW_SECONDS if down_window is None else down_window
    least = min([recommended, *_list_replicas_since(recommendations, now - up_window)])
    greatest = max([recommended, *_list_replicas_since(recommendations, now - down_window)])
    replicas = min(max(current, least), greatest) if spec.get("behavior") else greatest
    if replicas == recommended:
        return LimitedReplicas(replicas)
    if replicas < recommended:
        return LimitedReplicas(replicas, "ScaleUpStabilized", STABILIZED_UP_MESSAGE)
    return LimitedReplicas(replicas, "ScaleDownStabilized", STABILIZED_DOWN_MESSAGE)


def apply_scaling_limits(
    spec: Object, current: int, recommended: int, changes: Sequence[TimedReplicas], now: float
) -> LimitedReplicas:
    """Apply the minimum, the maximum and the scaling policies."""
    up, down = get_scaling_rules(spec)
    min_replicas, max_replicas = spec.get("minReplicas", 1), spec["maxReplicas"]
    if recommended > current:
        if spec.get("behavior"):
            ceiling = max(current, _compute_scale_up_limit(up, current, changes, now))
        else:
            ceiling = max(2 * current, MIN_SCALE_UP_LIMIT)
        if recommended > min(ceiling, max_replicas):
            if max_replicas <= ceiling:
                return _limit_to_maximum(max_replicas)
            text = "the desired replica count is increasing faster than the maximum scale rate"
            return LimitedReplicas(ceiling, "ScaleUpLimit", text)
    elif recommended < current:
        floor = min(current, _compute_scale_down_limit(down, current, changes, now))
        if recommended < max(floor, min_replicas):
            if min_replicas >= floor:
                return _limit_to_minimum(min_replicas)
            text = "the desired replica count is decreasing faster than the maximum scale rate"
            return LimitedReplicas(floor, "ScaleDownLimit", text)
    if recommended > max_replicas:
        return _limit_to_maximum(max_replicas)
    return _limit_to_minimum(min_replicas) if recommended < min_replicas else LimitedReplicas(recommended)


def explain_limit(spec: Object, reason: str) -> Reason | None:
    """The setting behind the ``reason`` of a ``LimitedReplicas``; None for any other reason."""
    if reason == TOO_MANY:
        return Reason("the most it may", "spec.maxReplicas", remedy="Raise maxReplicas.")
    if reason == TOO_FEW:
        return Reason("the least it may", "spec.minReplicas", remedy="Lower minReplicas, if fewer will do.")
    for direction, rules in zip(("Up", "Down"), get_scaling_rules(spec), strict=True):
        field, scaling = f"spec.behavior.scale{direction}", f"scaling {direction.lower()}"
        if reason in (f"Scale{direction}Limit", f"Scale{direction}Stabilized") and rules["selectPolicy"] == "Disabled":
            return Reason(f"because {scaling} is disabled", f"{field}.selectPolicy", remedy="Set selectPolicy to Max.")
        if reason == f"Scale{direction}Limit":
            remedy = "Wait, or allow larger steps."
            return Reason(f"because the rate of {scaling} is limited", f"{field}.policies", remedy=remedy)
        if reason == f"Scale{direction}Stabilized":
            text = f"because {scaling} waits {rules.get('stabilizationWindowSeconds', DOWN_WINDOW_SECONDS)} s"
            return Reason(text, f"{field}.stabilizationWindowSeconds", remedy="Wait, or shorten the window.")
    return None


def _limit_to_maximum(max_replicas: int) -> LimitedReplicas:
    return LimitedReplicas(max_replicas, TOO_MANY, "the desired replica count is more than the maximum replica count")


def _limit_to_minimum(min_replicas: int) -> LimitedReplicas:
    return LimitedReplicas(min_replicas, TOO_FEW, "the desired replica count is less than the minimum replica count")


def _compute_scale_up_limit(scaling_rules: Object, current: int, changes: Sequence[TimedReplicas], now: float) -> int:
    if scaling_rules["selectPolicy"] == "Disabled":
        return current
    limits = [
        start + value if kind == "Pods" else math.ceil(start * (1 + value / 100))
        for kind, value, start in _iter_policies(scaling_rules, current, changes, now)
    ]
    return min(limits) if scaling_rules["selectPolicy"] == "Min" else max(limits)


def _compute_scale_down_limit(scaling_rules: Object, current: int, changes: Sequence[TimedReplicas], now: float) -> int:
    if scaling_rules["selectPolicy"] == "Disabled":
        return current
    limits = [
        start - value if kind == "Pods" else int(start * (1 - value / 100))
        for kind, value, start in _iter_policies(scaling_rules, current, changes, now)
    ]
    return max(limits) if scaling_rules["selectPolicy"] == "Min" else min(limits)


def _iter_policies(
    scaling_rules: Object, current: int, changes: Sequence[TimedReplicas], now: float
) -> Iterable[tuple[str, int, int]]:
    """For each policy its type, its value, and the replica count at the start of its period.

    Percentages are applied in floating point, as in Kubernetes, whose rounding lets 10 % of 50 replicas add six.
    """
    for policy in scaling_rules["policies"]:
        start = current - sum(_list_replicas_since(changes, now - policy["periodSeconds"]))
        yield policy["type"], policy["value"], start


def _list_replicas_since(entries: Iterable[TimedReplicas], start: float) -> list[int]:
    return [entry.replicas for entry in entries if entry.at > start]
