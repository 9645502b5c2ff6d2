"""The next size of each ReplicaSet of a Deployment: rolling update, recreation, scaling. Pure.

Rounding is that of kube-controller-manager: maxSurge up, maxUnavailable down; if both are 0, one pod may be
unavailable.
"""

import math
from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.workloads.deployment_revisions import DESIRED, MAXIMUM, sort_by_age

ROLLING = "RollingUpdate"


class ScaleChange(msgspec.Struct, frozen=True):
    view: View
    replicas: int


class RolloutBounds(msgspec.Struct, frozen=True):
    """The limits of a Deployment's strategy, in pods."""

    replicas: int
    surge: int
    unavailable: int
    rolling: bool

    @property
    def max_replicas(self) -> int:
        return self.replicas + self.surge

    @property
    def min_available(self) -> int:
        return self.replicas - self.unavailable


def compute_bounds(deployment: View) -> RolloutBounds:
    spec = deployment.spec
    replicas: int = spec.get("replicas", 1)
    strategy = spec.get("strategy") or {}
    if strategy.get("type", ROLLING) != ROLLING:
        return RolloutBounds(replicas, 0, 0, False)
    rolling = strategy.get("rollingUpdate") or {}
    surge = resolve_int_or_percent(rolling.get("maxSurge", "25%"), replicas, round_up=True)
    unavailable = resolve_int_or_percent(rolling.get("maxUnavailable", "25%"), replicas, round_up=False)
    if surge == 0 and unavailable == 0:
        unavailable = 1
    return RolloutBounds(replicas, surge, min(unavailable, replicas), True)


def resolve_int_or_percent(value: int | str, total: int, *, round_up: bool) -> int:
    """The value of an int-or-percent field; a percentage of ``total`` is rounded up or down."""
    if isinstance(value, int):
        return value
    exact = int(value.rstrip("%")) * total / 100
    return math.ceil(exact) if round_up else math.floor(exact)


def spec_replicas(view: View) -> int:
    replicas: int = view.spec.get("replicas", 1)
    return replicas


def read_status_count(view: View, name: str) -> int:
    value: int = view.status.get(name, 0)
    return value


def total_replicas(views: Sequence[View]) -> int:
    return sum(spec_replicas(view) for view in views)


def active_replicasets(views: Sequence[View]) -> list[View]:
    return [view for view in views if spec_replicas(view) > 0]


def new_replicaset_size(bounds: RolloutBounds, old_replicas: int, new_replicas: int) -> int:
    """How far the new ReplicaSet may grow; it has ``new_replicas`` replicas and the old ones have ``old_replicas``."""
    if not bounds.rolling:
        return bounds.replicas
    room = bounds.max_replicas - old_replicas - new_replicas
    return new_replicas if room <= 0 else new_replicas + min(room, bounds.replicas - new_replicas)


def scale_new_replicaset(bounds: RolloutBounds, new: View, old: Sequence[View]) -> list[ScaleChange]:
    current = spec_replicas(new)
    if current == bounds.replicas:
        return []
    wanted = bounds.replicas if current > bounds.replicas else new_replicaset_size(bounds, total_replicas(old), current)
    return [ScaleChange(new, wanted)] if wanted != current else []


def scale_down_old_replicasets(bounds: RolloutBounds, new: View | None, old: Sequence[View]) -> list[ScaleChange]:
    """Scale down unavailable pods first, then, as long as enough stay available, the oldest ReplicaSets."""
    new_available = _count_available_replicas(new) if new is not None else 0
    max_scale_down = total_replicas(old) + new_available - bounds.min_available
    if total_replicas(old) == 0 or max_scale_down <= 0:
        return []
    sizes = {view.name: spec_replicas(view) for view in old}
    removed = 0
    for view in sort_by_age(old):
        decrease = min(max_scale_down - removed, spec_replicas(view) - _count_available_replicas(view))
        sizes[view.name] -= decrease
        removed += decrease
    spare = sum(_count_available_replicas(view) for view in old) + new_available - bounds.min_available
    for view in sort_by_age(old):
        decrease = max(0, min(sizes[view.name], spare))
        sizes[view.name] -= decrease
        spare -= decrease
    return [ScaleChange(view, sizes[view.name]) for view in sort_by_age(old) if sizes[view.name] != spec_replicas(view)]


def _count_available_replicas(replicaset: View) -> int:
    """Count the available pods that will remain. After a scale-down, the status still counts the surplus pods."""
    return min(spec_replicas(replicaset), read_status_count(replicaset, "availableReplicas"))


def scale_old_to_zero(old: Sequence[View]) -> list[ScaleChange]:
    return [ScaleChange(view, 0) for view in active_replicasets(old)]


def has_size_changed(deployment: View, replicasets: Sequence[View]) -> bool:
    """Whether the Deployment's size has changed since its ReplicaSets were last scaled."""
    wanted = str(deployment.spec.get("replicas", 1))
    return any(view.annotations.get(DESIRED, wanted) != wanted for view in active_replicasets(replicasets))


def rescale_replicasets(
    deployment: View, bounds: RolloutBounds, new: View | None, old: Sequence[View]
) -> list[ScaleChange]:
    """Distribute a changed size over the existing ReplicaSets in proportion to theirs; the rollout does not advance."""
    replicasets = [*old, new] if new is not None else list(old)
    running = active_replicasets(replicasets)
    if len(running) <= 1:
        only = running[0] if running else new or (sort_by_age(old)[-1] if old else None)
        return (
            [ScaleChange(only, bounds.replicas)]
            if only is not None and _needs_scaling(only, bounds.replicas, bounds)
            else []
        )
    if new is not None and _is_saturated(bounds, new):
        return [ScaleChange(view, 0) for view in active_replicasets(old)]
    if not bounds.rolling:
        return []
    return _scale_proportionally(deployment, bounds, running)


def _is_saturated(bounds: RolloutBounds, new: View) -> bool:
    wanted = bounds.replicas
    return (
        spec_replicas(new) == wanted
        and new.annotations.get(DESIRED) == str(wanted)
        and read_status_count(new, "availableReplicas") == wanted
    )


def _scale_proportionally(deployment: View, bounds: RolloutBounds, running: Sequence[View]) -> list[ScaleChange]:
    allowed = bounds.max_replicas if bounds.replicas > 0 else 0
    to_add = allowed - total_replicas(running)
    newest_first = list(reversed(sort_by_age(running)))
    ordered = sorted(newest_first if to_add > 0 else sort_by_age(running), key=lambda view: -spec_replicas(view))
    sizes = {view.name: spec_replicas(view) for view in ordered}
    added = 0
    for view in ordered:
        delta = _compute_replica_delta(deployment, bounds, view, to_add, added)
        sizes[view.name] += delta
        added += delta
    if to_add != 0:
        first = ordered[0].name
        sizes[first] = max(0, sizes[first] + to_add - added)
    return [ScaleChange(view, sizes[view.name]) for view in ordered if _needs_scaling(view, sizes[view.name], bounds)]


def _compute_replica_delta(deployment: View, bounds: RolloutBounds, view: View, to_add: int, added: int) -> int:
    remaining = to_add - added
    if spec_replicas(view) == 0 or to_add == 0 or remaining == 0:
        return 0
    ideal_delta = _ideal_replica_delta(deployment, bounds, view)
    return min(ideal_delta, remaining) if to_add > 0 else max(ideal_delta, remaining)


def _ideal_replica_delta(deployment: View, bounds: RolloutBounds, view: View) -> int:
    if bounds.replicas == 0:
        return -spec_replicas(view)
    annotation = view.annotations.get(MAXIMUM, "")
    previous_max = (
        int(annotation)
        if annotation.isdigit() and int(annotation) > 0
        else read_status_count(deployment, "replicas") or bounds.max_replicas
    )
    return math.floor(spec_replicas(view) * bounds.max_replicas / previous_max + 0.5) - spec_replicas(view)


def _needs_scaling(view: View, replicas: int, bounds: RolloutBounds) -> bool:
    return replicas != spec_replicas(view) or view.annotations.get(DESIRED) != str(bounds.replicas)


def has_lost_availability(workload: View, status: Object) -> bool:
    """Whether ``status`` has fewer available replicas than the stored status. Rollouts must learn of that at once."""
    return bool(status.get("availableReplicas", 0) < read_status_count(workload, "availableReplicas"))
