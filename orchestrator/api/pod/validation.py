"""Validation of pod specs and pod templates."""

from collections.abc import Callable, Iterator
from ipaddress import ip_address

from orchestrator.api.pod.annotations import MIRROR, validate_annotated_fields, validate_pod_annotations
from orchestrator.api.pod.container_validation import validate_containers
from orchestrator.api.pod.os_validation import validate_os, validate_windows_options
from orchestrator.api.pod.part_validation import validate_dns, validate_resource_claims
from orchestrator.api.pod.placement_validation import validate_affinity, validate_tolerations, validate_topology_spread
from orchestrator.api.pod.resource_validation import validate_resources
from orchestrator.api.pod.resources import validate_pod_resources
from orchestrator.api.pod.security_validation import (
    validate_pod_security,
    validate_user_namespace,
)
from orchestrator.api.pod.size_limits import validate_pod_growth, validate_pod_size
from orchestrator.api.pod.sysctl_validation import validate_sysctls
from orchestrator.api.pod.volumes.validation import validate_volumes
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.addresses import validate_ip
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    too_long,
)
from orchestrator.apimachinery.meta import validate_annotations, validate_labels
from orchestrator.apimachinery.names import NameRule, check_dns_label, check_dns_subdomain, check_label_key
from orchestrator.apimachinery.quoting import quote

RESTART_POLICIES = ("Always", "OnFailure", "Never")
DNS_POLICIES = ("ClusterFirstWithHostNet", "ClusterFirst", "Default", "None")
_PREEMPTION = ("PreemptLowerPriority", "Never")
MAX_INT32 = 2**31 - 1
MAX_HOSTNAME = 64
_SPEC = Path("spec")


def validate_pod(pod: Object) -> list[FieldError]:
    spec = pod.get("spec") or {}
    errors = validate_pod_spec(spec, _SPEC, is_pod=True)
    if "resources" in spec:
        errors.extend(validate_pod_resources(spec))
    if ephemeral_volumes := [volume for volume in spec.get("volumes") or () if "ephemeral" in volume]:
        errors.extend(ratchet(_validate_ephemeral_claim_names(pod, ephemeral_volumes)))
    if not spec.get("serviceAccountName"):
        _forbid_token_projections(spec, errors)
    for key in ("containers", "initContainers"):
        for position, container in enumerate(spec.get(key) or ()):
            image = container.get("image") or ""
            if image != image.strip():
                place = _SPEC.child(key).index(position).child("image")
                errors.append(invalid(place, image, "must not have leading or trailing whitespace"))
    return errors


def validate_changed_pod(new: Object, old: Object) -> list[FieldError]:
    """The errors that a change adds to those of the stored pod, which an earlier version of Podium accepted."""
    errors = validate_pod(new)
    stored = validate_pod(old) if errors else []
    size_errors = validate_pod_growth(new.get("spec") or {}, old.get("spec") or {})
    return [error for error in errors if error not in stored] + size_errors


def _validate_ephemeral_claim_names(pod: Object, ephemeral_volumes: list[Object]) -> Iterator[FieldError]:
    pod_name = pod["metadata"].get("name")
    claim_names = {f"{pod_name}-{volume.get('name')}" for volume in ephemeral_volumes}
    for position, volume in enumerate(pod["spec"]["volumes"] if pod_name else ()):
        place, name = _SPEC.child("volumes").index(position), volume.get("name")
        if "ephemeral" in volume and name:
            for text in check_dns_subdomain(claim := f"{pod_name}-{name}"):
                yield invalid(place.child("name"), name, f"PVC name {quote(claim)}: {text}")
        if (used_claim := (volume.get("persistentVolumeClaim") or {}).get("claimName")) in claim_names:
            text = "must not reference a PVC that gets created for an ephemeral volume"
            yield invalid(place.child("persistentVolumeClaim", "claimName"), used_claim, text)


def _forbid_token_projections(spec: Object, errors: list[FieldError]) -> None:
    for position, volume in enumerate(spec.get("volumes") or ()):
        for number, source in enumerate((volume.get("projected") or {}).get("sources") or ()):
            if source.get("serviceAccountToken") is not None:
                place = _SPEC.child("volumes").index(position).child("projected", "sources").index(number)
                text = "must not be specified when serviceAccountName is not set"
                errors.append(forbidden(place.child("serviceAccountToken"), text))


def validate_create_only_rules(pod: Object) -> list[FieldError]:
    """Validates the rules that apply only when a pod is created."""
    spec = pod.get("spec") or {}
    errors = validate_pod_size(spec)
    if spec.get("ephemeralContainers"):
        errors.append(forbidden(_SPEC.child("ephemeralContainers"), "cannot be set on create"))
    if spec.get("nodeName") and spec.get("schedulingGates"):
        text = "cannot be set until all schedulingGates have been cleared"
        errors.append(forbidden(_SPEC.child("nodeName"), text))
    if annotations := pod["metadata"].get("annotations"):
        errors.extend(validate_pod_annotations(annotations, spec))
        if MIRROR in annotations and spec.get("resourceClaims"):
            errors.extend(ratchet([forbidden("[]", "static pods do not support resource claims")]))
        errors.extend(ratchet(validate_annotated_fields(annotations, spec, _SPEC)))
    return errors


def validate_template(template: Object, path: Path, owner_kind: str = "") -> list[FieldError]:
    """Validates a PodTemplateSpec. If the owning kind requires ``restartPolicy: Always``, ``owner_kind`` is its name
    for error messages."""
    meta, spec = template.get("metadata") or {}, template.get("spec") or {}
    errors = validate_labels(meta.get("labels") or {}, path.child("labels"))
    errors.extend(validate_annotations(meta.get("annotations") or {}, path.child("annotations")))
    place = path.child("spec")
    errors.extend(validate_pod_spec(spec, place))
    if annotations := meta.get("annotations"):
        errors.extend(ratchet(validate_pod_annotations(annotations, spec, path.child("annotations"))))
        errors.extend(ratchet(validate_annotated_fields(annotations, spec, place)))
    if spec.get("resources") is not None:
        errors.extend(validate_pod_resources(spec, place.child("resources")))
    if spec.get("ephemeralContainers"):
        text = "ephemeral containers not allowed in pod template"
        errors.append(forbidden(place.child("ephemeralContainers"), text))
    if owner_kind:
        if spec.get("restartPolicy") != "Always":
            errors.append(not_supported(place.child("restartPolicy"), spec.get("restartPolicy") or "", ("Always",)))
        if spec.get("activeDeadlineSeconds") is not None:
            text = f"activeDeadlineSeconds in {owner_kind} is not Supported"
            errors.append(forbidden(place.child("activeDeadlineSeconds"), text))
    return errors


def validate_pod_spec(spec: Object, path: Path, *, is_pod: bool = False) -> list[FieldError]:
    """Validates the spec of a pod, or of a template if ``is_pod`` is false. The errors are in upstream's order."""
    volumes, errors = validate_volumes(spec.get("volumes") or [], path.child("volumes"))
    if claims := spec.get("resourceClaims"):
        errors.extend(validate_resource_claims(claims, path.child("resourceClaims")))
    errors.extend(validate_containers(spec, volumes, path))
    if spec.get("hostNetwork"):
        _validate_host_network(spec, path, errors, is_pod)
    restart, dns = spec.get("restartPolicy"), spec.get("dnsPolicy")
    if restart not in RESTART_POLICIES:
        errors.append(not_supported(path.child("restartPolicy"), restart, RESTART_POLICIES))
    if dns not in DNS_POLICIES:
        errors.append(not_supported(path.child("dnsPolicy"), dns, DNS_POLICIES))
    for key, validate in _FIELD_VALIDATORS:
        part = spec.get(key)
        if part:
            errors.extend(validate(part, path.child(key)))
    if (spec.get("securityContext") or {}).get("sysctls"):
        errors.extend(validate_sysctls(spec, path.child("securityContext", "sysctls")))
    if dns == "None" or "dnsConfig" in spec:
        errors.extend(validate_dns(spec.get("dnsConfig"), dns, path.child("dnsConfig")))
    errors += validate_windows_options(spec, path)
    if not _RARE_FIELDS.isdisjoint(spec):
        _validate_rare_fields(spec, path, errors)
    return errors


def _validate_rare_fields(spec: Object, path: Path, errors: list[FieldError]) -> None:
    """Validates fields that few pods set, some of which depend on other fields."""
    if spec.get("shareProcessNamespace") and spec.get("hostPID"):
        text = "ShareProcessNamespace and HostPID cannot both be enabled"
        errors.append(invalid(path.child("shareProcessNamespace"), True, text))
    if spec.get("hostUsers") is False:
        errors.extend(validate_user_namespace(spec, path))
    if spec.get("hostnameOverride") is not None:
        errors.extend(_validate_hostname_override(spec, spec["hostnameOverride"], path.child("hostnameOverride")))
    deadline = spec.get("activeDeadlineSeconds")
    if deadline is not None and not 1 <= deadline <= MAX_INT32:
        text = f"must be between 1 and {MAX_INT32}, inclusive"
        errors.append(invalid(path.child("activeDeadlineSeconds"), deadline, text))
    preemption = spec.get("preemptionPolicy")
    if preemption is not None and preemption not in _PREEMPTION:
        errors.append(not_supported(path.child("preemptionPolicy"), preemption, _PREEMPTION))
    if (runtime := spec.get("runtimeClassName")) is not None:
        errors.extend(invalid(path.child("runtimeClassName"), runtime, text) for text in check_dns_subdomain(runtime))
    if "overhead" in spec:
        errors.extend(validate_resources({"limits": spec["overhead"]}, path.child("overhead")))
    if "os" in spec:
        errors.extend(validate_os(spec, path))


def _validate_hostname_override(spec: Object, name: str, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for key in ("setHostnameAsFQDN", "hostNetwork"):
        if spec.get(key):
            errors.append(forbidden(path, f"may not be specified when {key} is true"))
    if len(name) > MAX_HOSTNAME:
        errors.append(too_long(path, MAX_HOSTNAME))
    return [*errors, *(invalid(path, name, text) for text in check_dns_subdomain(name))]


_HOST_PORT_TEXT = "must match `containerPort` when `hostNetwork` is true"


def _validate_host_network(spec: Object, path: Path, errors: list[FieldError], is_pod: bool) -> None:
    """Validates that host ports equal container ports. A template may omit them; its pods get them by default."""
    for position, container in enumerate(spec.get("containers") or ()):
        for number, port in enumerate(container.get("ports") or ()):
            used = port.get("hostPort") or 0
            if (is_pod or used) and used != port.get("containerPort"):
                place = path.child("containers").index(position).child("ports").index(number)
                errors.append(invalid(place.child("hostPort"), used, _HOST_PORT_TEXT))


def _make_name_validator(rule: NameRule) -> Callable[[str, Path], list[FieldError]]:
    def validate_name(name: str, path: Path) -> list[FieldError]:
        return [invalid(path, name, text) for text in rule(name)]

    return validate_name


def _validate_scheduling_gates(gates: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, gate in enumerate(gates):
        name = gate.get("name") or ""
        errors.extend(invalid(path.index(position), name, text) for text in check_label_key(name))
        if name in seen:
            errors.append(duplicate(path.index(position), name))
        seen.add(name)
    return errors


def _validate_readiness_gates(gates: list[Object], path: Path) -> list[FieldError]:
    return [
        invalid(path.index(position).child("conditionType"), gate.get("conditionType") or "", text)
        for position, gate in enumerate(gates)
        for text in check_label_key(gate.get("conditionType") or "")
    ]


def _validate_host_aliases(aliases: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, alias in enumerate(aliases):
        address = alias.get("ip") or ""
        if not is_ip_address(address):
            errors.append(invalid(path.index(position).child("ip"), address, ADDRESS_TEXT))
        else:
            errors.extend(ratchet(validate_ip(path.index(position).child("ip"), address)))
        for number, name in enumerate(alias.get("hostnames") or ()):
            place = path.index(position).child("hostnames").index(number)
            errors.extend(invalid(place, name, text) for text in check_dns_subdomain(name))
    return errors


ADDRESS_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"


def is_ip_address(text: str) -> bool:
    """Whether the text is an IPv4 or IPv6 address without a zone."""
    try:
        ip_address(text)
    except ValueError:
        return False
    return "%" not in text


_FIELD_VALIDATORS = (
    ("resources", validate_resources),
    ("nodeSelector", validate_labels),
    ("securityContext", validate_pod_security),
    ("affinity", validate_affinity),
    ("readinessGates", _validate_readiness_gates),
    ("schedulingGates", _validate_scheduling_gates),
    ("topologySpreadConstraints", validate_topology_spread),
    ("serviceAccountName", _make_name_validator(check_dns_subdomain)),
    ("nodeName", _make_name_validator(check_dns_subdomain)),
    ("hostname", _make_name_validator(check_dns_label)),
    ("subdomain", _make_name_validator(check_dns_label)),
    ("tolerations", validate_tolerations),
    ("hostAliases", _validate_host_aliases),
    ("priorityClassName", _make_name_validator(check_dns_subdomain)),
)
_RARE_FIELDS = frozenset(
    (
        *("shareProcessNamespace", "hostUsers", "hostnameOverride", "activeDeadlineSeconds", "preemptionPolicy"),
        *("overhead", "os", "runtimeClassName"),
    )
)
