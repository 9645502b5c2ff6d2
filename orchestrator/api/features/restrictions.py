"""The validation that applies only while a feature gate is off, and the other rules that such a gate replaces.

The rules in ``api.groups`` describe each kind with its features turned on.
"""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from orchestrator.api.features.fields import POD_SPEC
from orchestrator.api.strategy import no_errors, no_op_update
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, validate_immutable
from orchestrator.apimachinery.names import check_dns_1035_label

_SPEC = Path("spec")


class Restriction(NamedTuple):
    gate: str
    holder: str
    """A built-in kind, or ``POD_SPEC``."""
    check: Callable[[Object, Path], Iterator[FieldError]] | None = None
    """Finds the uses of the feature in a spec. An update may use the feature if the stored object does."""
    check_update: Callable[[Object, Object], Iterator[FieldError]] | None = None
    """Finds the changes from the old to the new object that need the feature."""
    check_resize: Callable[[Object, Object], Iterator[FieldError]] | None = None
    """Like ``check_update``, for the subresource ``resize`` of a pod."""


def _forbid_zero_replicas(spec: Object, path: Path) -> Iterator[FieldError]:
    if spec.get("minReplicas") == 0:
        yield invalid(path.child("minReplicas"), 0, "must be greater than or equal to 1")


def _forbid_restart_of_all_containers(spec: Object, path: Path) -> Iterator[FieldError]:
    for group in ("initContainers", "containers"):
        for position, container in enumerate(spec.get(group) or ()):
            rules, rules_path = container.get("restartPolicyRules"), path.child(group).index(position)
            rules_path = rules_path.child("restartPolicyRules")
            if rules and group == "initContainers" and container.get("restartPolicy") == "Always":
                text = "restartPolicyRules are not allowed for init containers with restart policy Always"
                yield forbidden(rules_path, text)
                continue
            for index, rule in enumerate(rules or ()):
                if rule.get("action") == "RestartAllContainers":
                    yield not_supported(rules_path.index(index).child("action"), rule["action"], ("Restart",))


def _forbid_selinux_mount_option(spec: Object, path: Path) -> Iterator[FieldError]:
    if (spec.get("securityContext") or {}).get("seLinuxChangePolicy") == "MountOption":
        yield not_supported(path.child("securityContext", "seLinuxChangePolicy"), "MountOption", ("Recursive",))


def _require_rfc_1035_backends(spec: Object, path: Path) -> Iterator[FieldError]:
    backends = [(spec.get("defaultBackend") or {}, path.child("defaultBackend"))]
    for position, rule in enumerate(spec.get("rules") or ()):
        paths = path.child("rules").index(position).child("http", "paths")
        for index, entry in enumerate((rule.get("http") or {}).get("paths") or ()):
            backends.append((entry.get("backend") or {}, paths.index(index).child("backend")))
    for backend, backend_path in backends:
        name = (backend.get("service") or {}).get("name") or ""
        if name[:1].isdigit():  # The relaxed rule refuses all other invalid names.
            for text in check_dns_1035_label(name):
                yield invalid(backend_path.child("service", "name"), name, text)


def _list_resources(spec: Object) -> list[Any]:
    return [container.get("resources") for key in ("initContainers", "containers") for container in spec.get(key) or ()]


def _forbid_job_resource_changes(new: Object, old: Object) -> Iterator[FieldError]:
    after, before = new["spec"]["template"], old["spec"]["template"]
    if _list_resources(after.get("spec") or {}) != _list_resources(before.get("spec") or {}):
        yield from validate_immutable(_SPEC.child("template"), after, before)


def _forbid_rescheduling_of_started_job(new: Object, old: Object) -> Iterator[FieldError]:
    after, before = new["spec"]["template"], old["spec"]["template"]
    keys = ("affinity", "nodeSelector", "schedulingGates", "tolerations")
    changed = after.get("metadata") != before.get("metadata") or any(
        (after.get("spec") or {}).get(key) != (before.get("spec") or {}).get(key) for key in keys
    )
    if changed and (old.get("status") or {}).get("startTime"):
        yield from validate_immutable(_SPEC.child("template"), after, before)


def _forbid_init_container_resize(new: Object, old: Object) -> Iterator[FieldError]:
    containers = zip(new["spec"].get("initContainers") or (), old["spec"].get("initContainers") or (), strict=False)
    for after, before in containers:
        if before.get("restartPolicy") != "Always" and after.get("resources") != before.get("resources"):
            yield forbidden(_SPEC, "resources for non-sidecar init containers are immutable")


def _forbid_pod_level_resize(new: Object, old: Object) -> Iterator[FieldError]:
    if new["spec"].get("resources") or old["spec"].get("resources"):
        gate = "InPlacePodLevelResourcesVerticalScalingEnabled"
        text = f"resize of pods with pod-level resources is forbidden when {gate} feature gate is disabled"
        yield forbidden("[]", text)


def _validate_stateful_set_without_recreate(obj: Object) -> list[FieldError]:
    from orchestrator.api.groups.apps.stateful_set import validate_stateful_set  # deferred until the kind is used

    return validate_stateful_set(obj, allows_recreate=False)


RESTRICTIONS = (
    Restriction("HPAScaleToZero", "HorizontalPodAutoscaler", _forbid_zero_replicas),
    Restriction("InPlacePodLevelResourcesVerticalScaling", "Pod", check_resize=_forbid_pod_level_resize),
    Restriction("InPlacePodVerticalScalingInitContainers", "Pod", check_resize=_forbid_init_container_resize),
    Restriction("MutablePodResourcesForSuspendedJobs", "Job", check_update=_forbid_job_resource_changes),
    Restriction("MutableSchedulingDirectivesForSuspendedJobs", "Job", check_update=_forbid_rescheduling_of_started_job),
    Restriction("RelaxedServiceNameValidation", "Ingress", _require_rfc_1035_backends),
    Restriction("RestartAllContainersOnContainerExits", POD_SPEC, _forbid_restart_of_all_containers),
    Restriction("SELinuxMount", POD_SPEC, _forbid_selinux_mount_option),
)

REPLACED_RULES: tuple[tuple[str, str, dict[str, Any]], ...] = (
    ("HPAGeneration", "HorizontalPodAutoscaler", {"bumps_generation": None}),
    ("PodLevelResourcesFixDefaulting", "Pod", {"on_update": no_op_update}),
    ("RelaxedServiceNameValidation", "Service", {"name_rule": check_dns_1035_label}),
    ("StatefulSetRecreateStrategy", "StatefulSet", {"check": _validate_stateful_set_without_recreate}),
    *(
        ("ManifestBasedAdmissionControlConfig", f"{phase}{kind}", {"check_new": no_errors})
        for phase in ("Mutating", "Validating")
        for kind in ("AdmissionPolicy", "AdmissionPolicyBinding", "WebhookConfiguration")
    ),
    *(
        ("ExcludeAdmissionWebhookVirtualResources", f"{phase}WebhookConfiguration", {"warn": None})
        for phase in ("Mutating", "Validating")
    ),
)
"""Rows of a gate, a kind, and the fields of the kind's ``Rules`` that have another value while the gate is off."""
