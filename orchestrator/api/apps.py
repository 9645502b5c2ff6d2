"""Defaults, validation and table columns of the workloads in ``apps``."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from orchestrator.api.cells import NONE, age_of, columns, container_cells, labels_text, name_of, template_cells
from orchestrator.api.core.disabled_fields import OF_WORKLOAD
from orchestrator.api.core.pod_claim_templates import check_claim_template
from orchestrator.api.core.pod_defaults import default_claim_spec, default_template
from orchestrator.api.core.pod_validation import validate_template
from orchestrator.api.core.volume_warnings import claim_fractions
from orchestrator.api.core.warnings import template_warnings, workload_warnings
from orchestrator.api.counts import (
    above_hundred,
    is_unusable,
    is_zero,
    not_negative,
    number_or_percent,
    selector_of_template,
)
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.api.workload_status import (
    check_daemon_set_status,
    check_deployment_status,
    check_replica_set_status,
    check_stateful_set_status,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    forbidden,
    immutable,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apimachinery.names import dns_label

_SPEC = Path("spec")
_CLAIM_TYPE = {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
TEMPLATE_COUNT = "deprecated.daemonset.template.generation"
"""The annotation with the generation of a DaemonSet's pod template, which each template change increments."""


def default_deployment(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "replicas", 1)
    strategy = spec.setdefault("strategy", {})
    if not strategy.get("type"):
        strategy["type"] = "RollingUpdate"
    if strategy["type"] == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        setdefault(rolling, "maxUnavailable", "25%")
        setdefault(rolling, "maxSurge", "25%")
    setdefault(spec, "revisionHistoryLimit", 10)
    setdefault(spec, "progressDeadlineSeconds", 600)
    default_template(spec.setdefault("template", {}))


def default_replica_set(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "replicas", 1)
    default_template(spec.setdefault("template", {}))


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


def default_stateful_set(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "podManagementPolicy", "OrderedReady")
    strategy = spec.setdefault("updateStrategy", {})
    if not strategy.get("type"):
        strategy["type"] = "RollingUpdate"
        strategy.setdefault("rollingUpdate", {})
    if strategy["type"] == "RollingUpdate" and strategy.get("rollingUpdate") is not None:
        setdefault(strategy["rollingUpdate"], "partition", 0)
        setdefault(strategy["rollingUpdate"], "maxUnavailable", 1)
    if spec.get("ordinals") is not None:
        setdefault(spec["ordinals"], "start", 0)
    retention = spec.setdefault("persistentVolumeClaimRetentionPolicy", {})
    for key in ("whenDeleted", "whenScaled"):
        setdefault(retention, key, "Retain")
    setdefault(spec, "replicas", 1)
    setdefault(spec, "revisionHistoryLimit", 10)
    default_template(spec.setdefault("template", {}))
    for claim in spec.get("volumeClaimTemplates") or ():
        claim.update(_CLAIM_TYPE)
        claim.setdefault("metadata", {})
        default_claim_spec(claim.setdefault("spec", {}))
        claim.setdefault("status", {}).setdefault("phase", "Pending")


def _deployment_changed(new: Object, old: Object) -> bool:
    return spec_changed(new, old) or new["metadata"].get("annotations") != old["metadata"].get("annotations")


def _update_deployment(new: Object, old: Object) -> None:
    """A changed template keeps no disabled field. Its new ReplicaSet would lose them and never match it."""
    if new["spec"].get("template") != old["spec"].get("template"):
        OF_WORKLOAD.create(new)


def _keep_labels(new: Object, old: Object) -> None:
    """A write to a Deployment's status does not change its labels."""
    labels = old["metadata"].get("labels")
    if labels is None:
        new["metadata"].pop("labels", None)
    else:
        new["metadata"]["labels"] = labels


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


def _check_template(spec: Object, kind: str = "ReplicaSet") -> list[FieldError]:
    return validate_template(spec.get("template") or {}, _SPEC.child("template"), kind)


def _as_controlled(spec: Object) -> Object:
    """A StatefulSet's ``spec`` with its pod template as the controller uses it: it sets the host name and the
    subdomain itself, and each claim template replaces the volume of its name."""
    template = spec.get("template") or {}
    pod = {key: value for key, value in (template.get("spec") or {}).items() if key not in ("hostname", "subdomain")}
    names = dict.fromkeys((claim.get("metadata") or {}).get("name") for claim in spec.get("volumeClaimTemplates") or ())
    claimed = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
    pod["volumes"] = claimed + [volume for volume in pod.get("volumes") or () if volume.get("name") not in names]
    return {**spec, "template": {**template, "spec": pod}}


def _check_selected(spec: Object, kind: str) -> list[FieldError]:
    """Validates the selector, and the template unless the selector is unusable."""
    errors = selector_of_template(spec, kind, _SPEC)
    return errors if is_unusable(spec.get("selector")) else errors + _check_template(spec)


def check_deployment(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = not_negative(spec, _SPEC, "replicas")
    errors.extend(_check_selected(spec, "deployment"))
    errors.extend(_check_strategy(spec.get("strategy") or {}))
    errors.extend(not_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    deadline = spec.get("progressDeadlineSeconds")
    if deadline is not None:
        errors.extend(not_negative(spec, _SPEC, "progressDeadlineSeconds"))
        if deadline <= (spec.get("minReadySeconds") or 0):
            text = "must be greater than minReadySeconds"
            errors.append(invalid(_SPEC.child("progressDeadlineSeconds"), deadline, text))
    return errors


def _check_strategy(strategy: Object) -> list[FieldError]:
    kind, rolling = strategy.get("type") or "", strategy.get("rollingUpdate")
    path = _SPEC.child("strategy")
    if kind == "Recreate":
        text = "may not be specified when strategy `type` is 'Recreate'"
        return [forbidden(path.child("rollingUpdate"), text)] if rolling is not None else []
    if kind == "RollingUpdate":
        return _check_rolling(rolling or {}, path.child("rollingUpdate"))
    return [not_supported(path, _shown_strategy(strategy), ("Recreate", "RollingUpdate"))]


def _check_rolling(rolling: Object, path: Path) -> list[FieldError]:
    unavailable, surge = rolling.get("maxUnavailable"), rolling.get("maxSurge")
    errors = number_or_percent(unavailable, path.child("maxUnavailable"))
    errors.extend(number_or_percent(surge, path.child("maxSurge")))
    if is_zero(unavailable) and is_zero(surge):
        text = "may not be 0 when `maxSurge` is 0"
        errors.append(invalid(path.child("maxUnavailable"), unavailable, text))
    errors.extend(above_hundred(unavailable, path.child("maxUnavailable")))
    return errors


def check_replica_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = not_negative(spec, _SPEC, "replicas", "minReadySeconds")
    errors.extend(_check_selected(spec, "deployment"))
    return errors


def check_daemon_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = selector_of_template(spec, "daemonset", _SPEC, demanded=False)
    errors.extend(_check_template(spec, "DaemonSet"))
    errors.extend(not_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    strategy = spec.get("updateStrategy") or {}
    path = _SPEC.child("updateStrategy")
    if strategy.get("type") not in ("OnDelete", "RollingUpdate"):
        errors.append(not_supported(path, _shown_strategy(strategy), ("RollingUpdate", "OnDelete")))
    elif strategy["type"] == "RollingUpdate":
        errors.extend(_check_daemon_rolling(strategy.get("rollingUpdate") or {}, path.child("rollingUpdate")))
    return errors


def _shown_strategy(strategy: Object) -> Object:
    return {"Type": strategy.get("type") or "", "RollingUpdate": strategy.get("rollingUpdate")}


def _check_daemon_percentages(obj: Object) -> list[FieldError]:
    strategy, path = obj["spec"].get("updateStrategy") or {}, _SPEC.child("updateStrategy", "rollingUpdate")
    rolling = (strategy.get("rollingUpdate") or {}) if strategy.get("type") == "RollingUpdate" else {}
    return [each for key in ("maxUnavailable", "maxSurge") for each in above_hundred(rolling.get(key), path.child(key))]


def _check_daemon_update(new: Object, old: Object) -> list[FieldError]:
    """A stored DaemonSet with a percentage above 100 stays updatable."""
    return _selector_fixed(new, old) + ([] if _check_daemon_percentages(old) else _check_daemon_percentages(new))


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


def _check_claim_templates(obj: Object) -> list[FieldError]:
    """Only for a new StatefulSet: they are immutable."""
    claims, path = obj["spec"].get("volumeClaimTemplates") or (), _SPEC.child("volumeClaimTemplates")
    return [each for position, claim in enumerate(claims) for each in check_claim_template(claim, path.index(position))]


def check_stateful_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    if spec.get("podManagementPolicy") not in ("OrderedReady", "Parallel"):
        text = "must be 'OrderedReady' or 'Parallel'"
        errors.append(invalid(_SPEC.child("podManagementPolicy"), spec.get("podManagementPolicy"), text))
    errors.extend(_check_stateful_strategy(spec.get("updateStrategy") or {}, _SPEC.child("updateStrategy")))
    retention = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    for key in ("whenDeleted", "whenScaled"):
        if retention.get(key) not in ("Retain", "Delete"):
            path = _SPEC.child("persistentVolumeClaimRetentionPolicy", key)
            errors.append(not_supported(path, retention.get(key), ("Retain", "Delete")))
    errors.extend(not_negative(spec, _SPEC, "replicas", "minReadySeconds"))
    if (spec.get("ordinals") or {}).get("start", 0) < 0:
        errors.extend(not_negative(spec["ordinals"], _SPEC.child("ordinals"), "start"))
    if name := spec.get("serviceName"):
        errors.extend(invalid(_SPEC.child("serviceName"), name, text) for text in dns_label(name))
    errors.extend(selector_of_template(spec, "statefulset", _SPEC, unusable=""))
    if not is_unusable(spec.get("selector")):
        errors.extend(_check_template(_as_controlled(spec), "StatefulSet"))
    return errors


def _check_stateful_strategy(strategy: Object, path: Path) -> list[FieldError]:
    kind, rolling, place = strategy.get("type"), strategy.get("rollingUpdate"), path.child("rollingUpdate")
    if kind not in ("OnDelete", "RollingUpdate"):
        return [invalid(path, strategy, "must be 'RollingUpdate' or 'OnDelete'")]
    if rolling is None:
        return []
    if kind == "OnDelete":
        return [invalid(place, rolling, "only allowed for updateStrategy 'RollingUpdate'")]
    errors = not_negative(rolling, place, "partition")
    unavailable = rolling.get("maxUnavailable")
    if unavailable is not None:
        errors.extend(number_or_percent(unavailable, place.child("maxUnavailable")))
        if is_zero(unavailable):
            errors.append(invalid(place.child("maxUnavailable"), unavailable, "cannot be 0"))
        errors.extend(above_hundred(unavailable, place.child("maxUnavailable")))
    return errors


_STATEFUL_FIXED = ("selector", "volumeClaimTemplates", "serviceName", "podManagementPolicy")


def _check_stateful_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    if claims := before.get("volumeClaimTemplates"):  # earlier versions stored the type that the client gave
        before = {**before, "volumeClaimTemplates": [claim | _CLAIM_TYPE for claim in claims]}
    return [each for key in _STATEFUL_FIXED for each in immutable(_SPEC.child(key), after.get(key), before.get(key))]


def _selector_fixed(new: Object, old: Object) -> list[FieldError]:
    after, before = (new.get("spec") or {}).get("selector"), (old.get("spec") or {}).get("selector")
    return immutable(_SPEC.child("selector"), after, before)


def _check_data(obj: Object) -> list[FieldError]:
    if obj.get("data") is None:
        return [required("data", "data is mandatory")]
    return [] if isinstance(obj["data"], dict) else [required("data", "data must be a valid JSON object")]


def _check_revision_update(new: Object, old: Object) -> list[FieldError]:
    return immutable("data", new.get("data"), old.get("data"))


def _replicas(obj: Object) -> dict[str, str]:
    return {"status.replicas": str((obj.get("status") or {}).get("replicas") or 0)}


def _deployment_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        f"{status.get('readyReplicas') or 0}/{spec.get('replicas') or 0}",
        status.get("updatedReplicas") or 0,
        status.get("availableReplicas") or 0,
        age_of(obj, now),
        *template_cells(spec),
    ]


def _replica_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        spec.get("replicas") or 0,
        status.get("replicas") or 0,
        status.get("readyReplicas") or 0,
        age_of(obj, now),
        *template_cells(spec),
    ]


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


def _stateful_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    ready = f"{status.get('readyReplicas') or 0}/{spec.get('replicas') or 0}"
    return [name_of(obj), ready, age_of(obj, now), *container_cells((spec.get("template") or {}).get("spec"))]


def _revision_row(obj: Object, now: float) -> list[Any]:
    owner = controller_of(obj["metadata"])
    text = NONE
    if owner is not None:
        group = owner.get("apiVersion", "").rpartition("/")[0]
        kind = owner.get("kind", "").lower()
        text = f"{kind}.{group}/{owner.get('name')}" if group else f"{kind}/{owner.get('name')}"
    return [name_of(obj), text, obj.get("revision") or 0, age_of(obj, now)]


@dataclass(frozen=True, slots=True, kw_only=True)
class _DaemonSetRules(WorkloadRules):
    def is_news(self, new: Object, old: Object | None) -> bool:
        return old is None or bool(new["spec"].get("template") != old["spec"].get("template"))


@dataclass(frozen=True, slots=True, kw_only=True)
class _StatefulSetRules(WorkloadRules):
    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """Every write repeats the warnings that are not about the pod template."""
        found, spec = Rules.warnings(self, new, old), new["spec"]
        for position, claim in enumerate(spec.get("volumeClaimTemplates") or ()):
            path = _SPEC.child("volumeClaimTemplates").index(position)
            found += claim_fractions(claim, path if old is None else path.child("Spec"))
        if (spec.get("revisionHistoryLimit") or 0) < 0:
            text = "a negative value retains all historical revisions; a value >= 0 is recommended"
            found.append(f"spec.revisionHistoryLimit: {text}")
        return found


_WIDE = ("Containers*", "Images*", "Selector*")

RULES = (
    WorkloadRules(
        group="apps",
        kind="Deployment",
        has_status=True,
        counts=_deployment_changed,
        default=default_deployment,
        create=OF_WORKLOAD.create,
        update=_update_deployment,
        status=_keep_labels,
        check=check_deployment,
        warn=workload_warnings,
        check_update=_selector_fixed,
        check_status=check_deployment_status,
        columns=columns("Name", "Ready", "Up-to-date", "Available", "Age", *_WIDE),
        row=_deployment_row,
    ),
    WorkloadRules(
        group="apps",
        kind="ReplicaSet",
        has_status=True,
        counts=spec_changed,
        default=default_replica_set,
        create=OF_WORKLOAD.create,
        update=OF_WORKLOAD.update,
        check=check_replica_set,
        warn=workload_warnings,
        check_update=_selector_fixed,
        check_status=check_replica_set_status,
        own_fields=_replicas,
        columns=columns("Name", "Desired:int", "Current:int", "Ready:int", "Age", *_WIDE),
        row=_replica_set_row,
    ),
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
            *_WIDE,
        ),
        row=_daemon_set_row,
    ),
    _StatefulSetRules(
        group="apps",
        kind="StatefulSet",
        name_rule=dns_label,
        has_status=True,
        counts=spec_changed,
        default=default_stateful_set,
        create=OF_WORKLOAD.create,
        update=OF_WORKLOAD.update,
        check=check_stateful_set,
        check_new=_check_claim_templates,
        warn=template_warnings(),
        check_update=_check_stateful_update,
        check_status=check_stateful_set_status,
        columns=columns("Name", "Ready", "Age", "Containers*", "Images*"),
        row=_stateful_set_row,
    ),
    Rules(
        group="apps",
        kind="ControllerRevision",
        default=lambda obj: setdefault(obj, "revision", 0),
        check=lambda obj: not_negative(obj, Path(), "revision"),
        check_new=_check_data,
        check_update=_check_revision_update,
        columns=columns("Name", "Controller", "Revision", "Age"),
        row=_revision_row,
    ),
)
