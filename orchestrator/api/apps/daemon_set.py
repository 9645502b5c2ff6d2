"""Defaults, validation and table columns of DaemonSet."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from orchestrator.api.apps.workload import WIDE, check_template, selector_fixed, shown_strategy
from orchestrator.api.cells import age_of, columns, labels_text, name_of, template_cells
from orchestrator.api.core.disabled_fields import OF_WORKLOAD
from orchestrator.api.core.pod_defaults import default_template
from orchestrator.api.core.warnings import template_warnings
from orchestrator.api.counts import (
    above_hundred,
    is_zero,
    not_negative,
    number_or_percent,
    selector_of_template,
)
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.api.workload_status import (
    check_daemon_set_status,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    invalid,
    not_supported,
    required,
)

_SPEC = Path("spec")
TEMPLATE_COUNT = "deprecated.daemonset.template.generation"
"""The annotation with the generation of a DaemonSet's pod template, which each template change increments."""


def default_daemon_set(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    strategy = spec.setdefault("updateStrategy", {})
    if not strategy.get("type"):
        strategy["type"] = "RollingUpdate"
    if strategy["type"] == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        setdefault(rolling, "maxUnavailable", 1)
        setdefault(rolling, "maxSurge", 0)
    setdefault(spec, "revisionHistoryLimit", 10)
    default_template(spec.setdefault("template", {}))
    annotations = obj.setdefault("metadata", {}).get("annotations") or {}
    if TEMPLATE_COUNT not in annotations:
        obj["metadata"]["annotations"] = {**annotations, TEMPLATE_COUNT: "0"}


def _create_daemon_set(obj: Object) -> None:
    OF_WORKLOAD.create(obj)
    annotations = dict(obj["metadata"].get("annotations") or {})
    annotations[TEMPLATE_COUNT] = "1"
    obj["metadata"]["annotations"] = annotations


def _update_daemon_set(new: Object, old: Object) -> None:
    OF_WORKLOAD.update(new, old)
    count = int((old["metadata"].get("annotations") or {}).get(TEMPLATE_COUNT) or 0)
    if (new.get("spec") or {}).get("template") != (old.get("spec") or {}).get("template"):
        count += 1
    if count:
        annotations = dict(new["metadata"].get("annotations") or {})
        annotations[TEMPLATE_COUNT] = str(count)
        new["metadata"]["annotations"] = annotations


def _keep_template_count(new: Object, old: Object) -> None:
    """A write to a DaemonSet's status does not change the generation of its pod template."""
    count = (old["metadata"].get("annotations") or {}).get(TEMPLATE_COUNT)
    if count is not None:
        new["metadata"]["annotations"] = {**(new["metadata"].get("annotations") or {}), TEMPLATE_COUNT: count}


def check_daemon_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = selector_of_template(spec, "daemonset", _SPEC, demanded=False)
    errors.extend(check_template(spec, "DaemonSet"))
    errors.extend(not_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    strategy = spec.get("updateStrategy") or {}
    path = _SPEC.child("updateStrategy")
    if strategy.get("type") not in ("OnDelete", "RollingUpdate"):
        errors.append(not_supported(path, shown_strategy(strategy), ("RollingUpdate", "OnDelete")))
    elif strategy["type"] == "RollingUpdate":
        errors.extend(_check_daemon_rolling(strategy.get("rollingUpdate") or {}, path.child("rollingUpdate")))
    return errors


def _check_daemon_percentages(obj: Object) -> list[FieldError]:
    strategy, path = obj["spec"].get("updateStrategy") or {}, _SPEC.child("updateStrategy", "rollingUpdate")
    rolling = (strategy.get("rollingUpdate") or {}) if strategy.get("type") == "RollingUpdate" else {}
    return [each for key in ("maxUnavailable", "maxSurge") for each in above_hundred(rolling.get(key), path.child(key))]


def _check_daemon_update(new: Object, old: Object) -> list[FieldError]:
    """A stored DaemonSet with a percentage above 100 stays updatable."""
    return selector_fixed(new, old) + ([] if _check_daemon_percentages(old) else _check_daemon_percentages(new))


def _check_daemon_rolling(rolling: Object, path: Path) -> list[FieldError]:
    unavailable, surge = rolling.get("maxUnavailable"), rolling.get("maxSurge")
    errors = number_or_percent(unavailable, path.child("maxUnavailable"))
    errors.extend(number_or_percent(surge, path.child("maxSurge")))
    if not is_zero(unavailable) and not is_zero(surge):
        text = "may not be set when maxUnavailable is non-zero"
        errors.append(invalid(path.child("maxSurge"), surge, text))
    elif is_zero(unavailable) and is_zero(surge):
        text = "cannot be 0 when maxSurge is 0"
        errors.append(required(path.child("maxUnavailable"), text))
    return errors


def _daemon_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    counts = (
        "desiredNumberScheduled",
        "currentNumberScheduled",
        "numberReady",
        "updatedNumberScheduled",
        "numberAvailable",
    )
    template = (spec.get("template") or {}).get("spec") or {}
    return [
        name_of(obj),
        *(status.get(key) or 0 for key in counts),
        labels_text(template.get("nodeSelector")),
        age_of(obj, now),
        *template_cells(spec),
    ]


@dataclass(frozen=True, slots=True, kw_only=True)
class _DaemonSetRules(WorkloadRules):
    def is_news(self, new: Object, old: Object | None) -> bool:
        return old is None or bool(new["spec"].get("template") != old["spec"].get("template"))


RULES = (
    _DaemonSetRules(
        group="apps",
        kind="DaemonSet",
        has_status=True,
        counts=spec_changed,
        default=default_daemon_set,
        create=_create_daemon_set,
        update=_update_daemon_set,
        status=_keep_template_count,
        check=check_daemon_set,
        check_new=_check_daemon_percentages,
        warn=template_warnings(),
        check_update=_check_daemon_update,
        check_status=check_daemon_set_status,
        columns=columns(
            "Name",
            "Desired:int",
            "Current:int",
            "Ready:int",
            "Up-to-date:int",
            "Available:int",
            "Node Selector",
            "Age",
            *WIDE,
        ),
        row=_daemon_set_row,
    ),
)
