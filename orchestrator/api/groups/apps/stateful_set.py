"""Defaults, validation and table columns of StatefulSet."""

from dataclasses import dataclass
from typing import Any

from orchestrator.api.groups.apps.workload import validate_workload_template
from orchestrator.api.groups.core.warnings import make_template_warning_collector
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.groups.workload_status import validate_stateful_set_status
from orchestrator.api.groups.workload_validation import (
    is_invalid_selector,
    is_zero,
    validate_at_most_100_percent,
    validate_int_or_percent,
    validate_non_negative,
    validate_template_selector,
)
from orchestrator.api.pod.defaults import default_claim_spec, default_template, default_template_metadata
from orchestrator.api.pod.volumes.claim_templates import check_claim_template
from orchestrator.api.pod.volumes.warnings import fractional_storage_warnings
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.table_cells import build_container_cells, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    invalid,
    not_supported,
    validate_immutable,
)
from orchestrator.apimachinery.names import check_dns_label

_SPEC = Path("spec")
_CLAIM_TYPE = {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
_IMMUTABLE_FIELDS = ("selector", "volumeClaimTemplates", "serviceName", "podManagementPolicy")


def set_stateful_set_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "serviceName", "")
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
        default_template_metadata(claim)
        default_claim_spec(claim.setdefault("spec", {}))
        claim.setdefault("status", {}).setdefault("phase", "Pending")


def _build_effective_spec(spec: Object) -> Object:
    """A StatefulSet's ``spec`` with its pod template as the controller uses it: it sets the host name and the
    subdomain itself, and each claim template replaces the volume of its name."""
    template = spec.get("template") or {}
    pod = {key: value for key, value in (template.get("spec") or {}).items() if key not in ("hostname", "subdomain")}
    names = dict.fromkeys((claim.get("metadata") or {}).get("name") for claim in spec.get("volumeClaimTemplates") or ())
    claimed = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
    pod["volumes"] = claimed + [volume for volume in pod.get("volumes") or () if volume.get("name") not in names]
    return {**spec, "template": {**template, "spec": pod}}


def _validate_claim_templates(obj: Object) -> list[FieldError]:
    """Validates the claim templates, only for a new StatefulSet: they are immutable."""
    claims, path = obj["spec"].get("volumeClaimTemplates") or (), _SPEC.child("volumeClaimTemplates")
    return [
        error for position, claim in enumerate(claims) for error in check_claim_template(claim, path.index(position))
    ]


def validate_stateful_set(obj: Object, *, allows_recreate: bool = True) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    if spec.get("podManagementPolicy") not in ("OrderedReady", "Parallel"):
        text = "must be 'OrderedReady' or 'Parallel'"
        errors.append(invalid(_SPEC.child("podManagementPolicy"), spec.get("podManagementPolicy"), text))
    errors.extend(_validate_update_strategy(spec.get("updateStrategy") or {}, allows_recreate=allows_recreate))
    retention = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    for key in ("whenDeleted", "whenScaled"):
        if retention.get(key) not in ("Retain", "Delete"):
            path = _SPEC.child("persistentVolumeClaimRetentionPolicy", key)
            errors.append(not_supported(path, retention.get(key), ("Retain", "Delete")))
    errors.extend(validate_non_negative(spec, _SPEC, "replicas", "minReadySeconds"))
    if (spec.get("ordinals") or {}).get("start", 0) < 0:
        errors.extend(validate_non_negative(spec["ordinals"], _SPEC.child("ordinals"), "start"))
    if name := spec.get("serviceName"):
        errors.extend(invalid(_SPEC.child("serviceName"), name, text) for text in check_dns_label(name))
    errors.extend(validate_template_selector(spec, "statefulset", _SPEC, invalid_message=""))
    if not is_invalid_selector(spec.get("selector")):
        errors.extend(validate_workload_template(_build_effective_spec(spec), "StatefulSet"))
    return errors


def _validate_update_strategy(strategy: Object, *, allows_recreate: bool) -> list[FieldError]:
    path = _SPEC.child("updateStrategy")
    kind, rolling, rolling_path = strategy.get("type"), strategy.get("rollingUpdate"), path.child("rollingUpdate")
    if kind not in ("OnDelete", "RollingUpdate") and not (allows_recreate and kind == "Recreate"):
        choices = "'RollingUpdate', 'OnDelete', or 'Recreate'" if allows_recreate else "'RollingUpdate' or 'OnDelete'"
        return [invalid(path, strategy, f"must be {choices}")]
    if rolling is None:
        return []
    if kind != "RollingUpdate":
        return [invalid(rolling_path, rolling, "only allowed for updateStrategy 'RollingUpdate'")]
    errors = validate_non_negative(rolling, rolling_path, "partition")
    unavailable = rolling.get("maxUnavailable")
    if unavailable is not None:
        errors.extend(validate_int_or_percent(unavailable, rolling_path.child("maxUnavailable")))
        if is_zero(unavailable):
            errors.append(invalid(rolling_path.child("maxUnavailable"), unavailable, "cannot be 0"))
        errors.extend(validate_at_most_100_percent(unavailable, rolling_path.child("maxUnavailable")))
    return errors


def _normalize_stored_spec(stored: Object) -> Object:
    """The spec as it would be stored today. Earlier versions left out an empty ``serviceName``, and kept the type that
    the client gave a claim template."""
    spec: Object = {"serviceName": "", **(stored.get("spec") or {})}
    if claims := spec.get("volumeClaimTemplates"):
        spec["volumeClaimTemplates"] = [claim | _CLAIM_TYPE for claim in claims]
    return spec


def _has_stateful_set_changed(new: Object, old: Object) -> bool:
    return spec_changed(new, old) and _normalize_stored_spec(new) != _normalize_stored_spec(old)


def _validate_stateful_set_update(new: Object, old: Object) -> list[FieldError]:
    after, before = _normalize_stored_spec(new), _normalize_stored_spec(old)
    return [
        error
        for key in _IMMUTABLE_FIELDS
        for error in validate_immutable(_SPEC.child(key), after.get(key), before.get(key))
    ]


def _build_stateful_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    ready = f"{status.get('readyReplicas') or 0}/{spec.get('replicas') or 0}"
    return [
        name_of(obj),
        ready,
        format_object_age(obj, now),
        *build_container_cells((spec.get("template") or {}).get("spec")),
    ]


@dataclass(frozen=True, slots=True, kw_only=True)
class _StatefulSetRules(WorkloadRules):
    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """Every write repeats the warnings that are not about the pod template."""
        warnings, spec = Rules.warnings(self, new, old), new["spec"]
        for position, claim in enumerate(spec.get("volumeClaimTemplates") or ()):
            path = _SPEC.child("volumeClaimTemplates").index(position)
            warnings += fractional_storage_warnings(claim, path if old is None else path.child("Spec"))
        if (spec.get("revisionHistoryLimit") or 0) < 0:
            text = "a negative value retains all historical revisions; a value >= 0 is recommended"
            warnings.append(f"spec.revisionHistoryLimit: {text}")
        return warnings


RULES = (
    _StatefulSetRules(
        group="apps",
        kind="StatefulSet",
        name_rule=check_dns_label,
        has_status=True,
        bumps_generation=_has_stateful_set_changed,
        default=set_stateful_set_defaults,
        check=validate_stateful_set,
        check_new=_validate_claim_templates,
        warn=make_template_warning_collector(),
        check_update=_validate_stateful_set_update,
        check_status=validate_stateful_set_status,
        columns=parse_columns("Name", "Ready", "Age", "Containers*", "Images*"),
        row=_build_stateful_set_row,
    ),
)
