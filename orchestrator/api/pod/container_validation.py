"""Validation of the containers of a pod."""

from collections.abc import Collection
from typing import Any, NamedTuple

from orchestrator.api.pod.environment_validation import validate_env, validate_env_from
from orchestrator.api.pod.resource_validation import validate_resize_policy, validate_resources
from orchestrator.api.pod.restart_validation import validate_restart, validate_stop_signal
from orchestrator.api.pod.security_validation import validate_container_security
from orchestrator.api.pod.volumes.files import validate_descending_path
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import MAX_CAUSES
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_found,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import (
    check_dns_label,
    check_header_name,
    check_port_name,
    check_port_number,
)

PULL_POLICIES = ("Always", "IfNotPresent", "Never")
PROTOCOLS = ("SCTP", "TCP", "UDP")
_MESSAGE_POLICIES = ("File", "FallbackToLogsOnError")
_SCHEMES = ("HTTP", "HTTPS")
_HANDLERS = ("exec", "httpGet", "tcpSocket", "grpc", "sleep")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_NUMBERS = ("initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold")
_GRPC_MODES = ("Plaintext", "TLS")
_HTTP_PROTOCOLS = ("HTTP1", "HTTP2")
_PROPAGATIONS = ("Bidirectional", "HostToContainer", "None")
_RECURSIVE = ("Disabled", "Enabled", "IfPossible")
_NEGATIVE = "must be greater than or equal to 0"


class _PodContext(NamedTuple):
    """The parts of a pod that the validation of its containers needs."""

    spec: Object
    volumes: dict[str, Object]
    claims: Collection[str]
    grace: int | None


def validate_containers(spec: Object, volumes: dict[str, Object], path: Path) -> list[FieldError]:
    """Validates all containers of a pod spec. ``volumes``: the pod's volumes by name."""
    errors: list[FieldError] = []
    claims = dict.fromkeys(claim.get("name") or "" for claim in spec.get("resourceClaims") or ())
    pod = _PodContext(spec, volumes, claims, spec.get("terminationGracePeriodSeconds"))
    containers = spec.get("containers")
    if not containers:
        errors.append(required(path.child("containers")))
    seen: set[str] = set()
    ports: set[str] = set()
    for position, container in enumerate(containers or ()):
        container_path = path.child("containers").index(position)
        _validate_common_fields(container, pod, container_path, errors)
        _validate_unique_name(container, seen, container_path, errors)
        _validate_hooks_and_probes(container, pod, container_path, errors)
        if "restartPolicy" in container or "restartPolicyRules" in container:
            errors.extend(validate_restart(container, container_path))
        _validate_host_ports(container, ports, container_path, errors)
    for position, container in enumerate(spec.get("initContainers") or ()):
        container_path = path.child("initContainers").index(position)
        _validate_common_fields(container, pod, container_path, errors)
        if "restartPolicy" in container or "restartPolicyRules" in container:
            errors.extend(validate_restart(container, container_path, is_init=True))
        _validate_unique_name(container, seen, container_path, errors)
        _validate_init_container(container, pod, container_path, errors)
    target_names = {container.get("name") for container in (*(containers or ()), *(spec.get("initContainers") or ()))}
    for position, container in enumerate(spec.get("ephemeralContainers") or ()):
        container_path = path.child("ephemeralContainers").index(position)
        _validate_common_fields(container, pod, container_path, errors)
        _validate_unique_name(container, seen, container_path, errors)
        _validate_ephemeral_container(container, container_path, errors)
        target = container.get("targetContainerName")
        if target and target not in target_names:
            errors.append(not_found(container_path.child("targetContainerName"), target))
    return errors


def _validate_common_fields(container: Object, pod: _PodContext, path: Path, errors: list[FieldError]) -> None:
    if len(errors) >= MAX_CAUSES:  # The response omits further errors.
        return
    name = container.get("name")
    if not name:
        errors.append(required(path.child("name")))
    elif messages := check_dns_label(name):
        errors.extend(invalid(path.child("name"), name, text) for text in messages)
    if not container.get("image"):
        errors.append(required(path.child("image")))
    policy = container.get("terminationMessagePolicy")
    if policy not in _MESSAGE_POLICIES:
        errors.append(not_supported(path.child("terminationMessagePolicy"), policy, _MESSAGE_POLICIES))
    if ports := container.get("ports"):
        _validate_ports(ports, path.child("ports"), errors)
    if env := container.get("env"):
        validate_env(env, pod.volumes, path.child("env"), errors)
    if sources := container.get("envFrom"):
        validate_env_from(sources, path.child("envFrom"), errors)
    if mounts := container.get("volumeMounts"):
        _validate_mounts(mounts, container, pod.volumes, path.child("volumeMounts"), errors)
    if devices := container.get("volumeDevices"):
        _validate_devices(devices, pod.volumes, path.child("volumeDevices"), errors)
    if container.get("imagePullPolicy") not in PULL_POLICIES:
        errors.append(_build_pull_policy_error(container, path))
    if resources := container.get("resources"):
        errors.extend(validate_resources(resources, path.child("resources"), pod.claims))
    if policies := container.get("resizePolicy"):
        restart = pod.spec.get("restartPolicy") or ""
        errors.extend(validate_resize_policy(policies, path.child("resizePolicy"), restart))
    if security := container.get("securityContext"):
        shares_users = pod.spec.get("hostUsers") is not False
        errors.extend(validate_container_security(security, path.child("securityContext"), shares_users=shares_users))


def _build_pull_policy_error(container: Object, path: Path) -> FieldError:
    policy = container.get("imagePullPolicy")
    policy_path = path.child("imagePullPolicy")
    return not_supported(policy_path, policy, PULL_POLICIES) if policy else required(policy_path)


def _validate_unique_name(container: Object, seen: set[str], path: Path, errors: list[FieldError]) -> None:
    name = container.get("name") or ""
    if name in seen:
        errors.append(duplicate(path.child("name"), name))
    seen.add(name)


def _validate_hooks_and_probes(container: Object, pod: _PodContext, path: Path, errors: list[FieldError]) -> None:
    """Validates hooks and probes, which only long-running containers can have."""
    if lifecycle := container.get("lifecycle"):
        _validate_lifecycle(lifecycle, pod, path.child("lifecycle"), errors)
    for key in _PROBES:
        probe = container.get(key)
        if probe is not None:
            _validate_probe(probe, key, pod.grace, path.child(key), errors)


def _validate_lifecycle(lifecycle: Object, pod: _PodContext, path: Path, errors: list[FieldError]) -> None:
    for key in ("postStart", "preStop"):
        if key in lifecycle:
            _validate_handler(lifecycle[key], pod.grace, path.child(key), errors)
    if "stopSignal" in lifecycle:
        errors.extend(validate_stop_signal(lifecycle["stopSignal"], pod.spec, path.child("stopSignal")))


def _validate_init_container(container: Object, pod: _PodContext, path: Path, errors: list[FieldError]) -> None:
    port_errors: list[FieldError] = []
    _validate_host_ports(container, set(), path, port_errors)
    errors.extend(ratchet(port_errors))
    policy = container.get("restartPolicy")
    if policy == "Always":
        _validate_hooks_and_probes(container, pod, path, errors)
        return
    for position, resize_policy in enumerate(container.get("resizePolicy") or ()):
        if resize_policy.get("restartPolicy") == "RestartContainer":
            text = "must not be set to 'RestartContainer' for non-sidecar initContainers"
            policy_path = path.child("resizePolicy").index(position).child("restartPolicy")
            errors.append(invalid(policy_path, "RestartContainer", text))
    for key in ("lifecycle", *_PROBES):
        if container.get(key) is not None:
            text = "may not be set for init containers without restartPolicy=Always"
            errors.append(forbidden(path.child(key), text))


def _validate_ephemeral_container(container: Object, path: Path, errors: list[FieldError]) -> None:
    for key in ("ports", "resources", "resizePolicy", "restartPolicyRules", *_PROBES, "lifecycle"):
        if container.get(key):
            errors.append(forbidden(path.child(key), "cannot be set for an Ephemeral Container"))
    places = [path.child("restartPolicy")] if container.get("restartPolicy") is not None else []
    places += [path.child(key) for key in (*_PROBES, "lifecycle") if container.get(key) == {}]
    for position, mount in enumerate(container.get("volumeMounts") or ()):
        places += [
            path.child("volumeMounts").index(position).child(key)
            for key in ("subPath", "subPathExpr")
            if mount.get(key)
        ]
    errors.extend(ratchet(forbidden(place, "cannot be set for an Ephemeral Container") for place in places))
    if (image := container.get("image") or "") != image.strip():
        errors.extend(ratchet([invalid(path.child("image"), image, "must not have leading or trailing whitespace")]))


def _validate_ports(ports: list[Object], path: Path, errors: list[FieldError]) -> None:
    names: set[str] = set()
    for position, port in enumerate(ports):
        name, number = port.get("name"), port.get("containerPort")
        if name:
            if messages := check_port_name(name):
                errors.extend(invalid(path.index(position).child("name"), name, text) for text in messages)
            elif name in names:
                errors.append(duplicate(path.index(position).child("name"), name))
            names.add(name)
        if not number:
            errors.append(required(path.index(position).child("containerPort")))
        elif not 0 < number < 65536:
            field_path = path.index(position).child("containerPort")
            errors.extend(invalid(field_path, number, text) for text in check_port_number(number))
        if port.get("hostPort"):
            field_path = path.index(position).child("hostPort")
            errors.extend(invalid(field_path, port["hostPort"], text) for text in check_port_number(port["hostPort"]))
        if port.get("protocol") not in PROTOCOLS:
            field_path = path.index(position).child("protocol")
            errors.append(not_supported(field_path, port.get("protocol"), PROTOCOLS))


def _validate_host_ports(container: Object, seen: set[str], path: Path, errors: list[FieldError]) -> None:
    for position, port in enumerate(container.get("ports") or ()):
        number = port.get("hostPort")
        if not number:
            continue
        text = f"{port.get('protocol', '')}/{port.get('hostIP', '')}/{number}"
        if text in seen:
            errors.append(duplicate(path.child("ports").index(position).child("hostPort"), text))
        seen.add(text)


def _validate_mounts(
    mounts: list[Object], container: Object, volumes: dict[str, Object], path: Path, errors: list[FieldError]
) -> None:
    targets: set[str] = set()
    devices = container.get("volumeDevices") or ()
    device_fields = {(key, device.get(key)) for device in devices for key in ("name", "devicePath")}
    for position, mount in enumerate(mounts):
        name, target = mount.get("name"), mount.get("mountPath")
        if not name:
            errors.append(required(path.index(position).child("name")))
        if name not in volumes:
            errors.append(not_found(path.index(position).child("name"), name or ""))
        if not target:
            errors.append(required(path.index(position).child("mountPath")))
        if (target or "") in targets:
            errors.append(invalid(path.index(position).child("mountPath"), target or "", "must be unique"))
        targets.add(target or "")
        if devices:
            _validate_mount_device_overlap(mount, device_fields, path.index(position), errors)
        for key in ("subPath", "subPathExpr"):
            if mount.get(key):
                errors.extend(validate_descending_path(mount[key], path.child(key)))
        if mount.get("subPath") and mount.get("subPathExpr"):
            text = "subPathExpr and subPath are mutually exclusive"
            errors.append(invalid(path.index(position).child("subPathExpr"), mount["subPathExpr"], text))
        if "mountPropagation" in mount or "recursiveReadOnly" in mount:
            _validate_propagation(mount, container, path, errors)


def _validate_mount_device_overlap(
    mount: Object, device_fields: set[tuple[str, Any]], path: Path, errors: list[FieldError]
) -> None:
    if ("name", mount.get("name")) in device_fields:
        errors.append(invalid(path.child("name"), mount.get("name"), "must not already exist in volumeDevices"))
    if ("devicePath", mount.get("mountPath")) in device_fields:
        text = "must not already exist as a path in volumeDevices"
        errors.append(invalid(path.child("mountPath"), mount.get("mountPath"), text))


def _validate_propagation(mount: Object, container: Object, path: Path, errors: list[FieldError]) -> None:
    propagation, recursive = mount.get("mountPropagation"), mount.get("recursiveReadOnly")
    field_path = path.child("mountPropagation")
    if propagation is not None and propagation not in _PROPAGATIONS:
        errors.append(not_supported(field_path, propagation, _PROPAGATIONS))
    if propagation == "Bidirectional" and not (container.get("securityContext") or {}).get("privileged"):
        errors.append(
            forbidden(field_path, "Bidirectional mount propagation is available only to privileged containers")
        )
    field_path = path.child("recursiveReadOnly")
    if recursive not in (None, *_RECURSIVE):
        errors.append(not_supported(field_path, recursive, _RECURSIVE))
    elif recursive not in (None, "Disabled"):
        if not mount.get("readOnly"):
            errors.append(forbidden(field_path, "may only be specified when readOnly is true"))
        if propagation not in (None, "None"):
            text = "may only be specified when mountPropagation is None or not specified"
            errors.append(forbidden(field_path, text))


def _validate_devices(devices: list[Object], volumes: dict[str, Object], path: Path, errors: list[FieldError]) -> None:
    seen: set[tuple[str, str]] = set()
    for position, device in enumerate(devices):
        place, name, target = path.index(position), device.get("name") or "", device.get("devicePath") or ""
        for key, value in (("name", name), ("devicePath", target)):
            if not value:
                errors.append(required(place.child(key)))
            elif (key, value) in seen:
                errors.append(invalid(place.child(key), value, "must be unique"))
            seen.add((key, value))
        if name not in volumes:
            errors.append(not_found(place.child("name"), name))
        elif volumes[name].keys().isdisjoint(("persistentVolumeClaim", "ephemeral")):
            text = "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode"
            errors.append(invalid(place.child("name"), name, text))
        if ".." in target.split("/"):
            errors.append(invalid(place.child("devicePath"), target, "can not contain backsteps ('..')"))


def _validate_probe(probe: Object, name: str, grace: int | None, path: Path, errors: list[FieldError]) -> None:
    _validate_handler(probe, grace, path, errors)
    for key in _NUMBERS:
        if (probe.get(key) or 0) < 0:
            errors.append(invalid(path.child(key), probe[key], _NEGATIVE))
    grace = probe.get("terminationGracePeriodSeconds")
    if grace is not None and grace <= 0:
        errors.append(invalid(path.child("terminationGracePeriodSeconds"), grace, "must be greater than 0"))
    if name == "readinessProbe":
        if grace is not None:
            errors.append(
                invalid(path.child("terminationGracePeriodSeconds"), grace, "must not be set for readinessProbes")
            )
        return
    if probe.get("successThreshold", 1) != 1:
        errors.append(invalid(path.child("successThreshold"), probe["successThreshold"], "must be 1"))


def _validate_handler(handler: Object, grace: int | None, path: Path, errors: list[FieldError]) -> None:
    kinds = [key for key in _HANDLERS if handler.get(key) is not None]
    if not kinds:
        errors.append(required(path, "must specify a handler type"))
        return
    errors.extend(forbidden(path.child(key), "may not specify more than 1 handler type") for key in kinds[1:])
    content, action_path = handler[kinds[0]], path.child(kinds[0])
    if kinds[0] == "exec":
        if not content.get("command"):
            errors.append(required(action_path.child("command")))
    elif kinds[0] == "httpGet":
        _validate_http_get(content, action_path, errors)
    elif kinds[0] == "tcpSocket":
        errors.extend(validate_port_number_or_name(content.get("port"), action_path.child("port")))
    elif kinds[0] == "grpc":
        port = content.get("port") or 0
        errors.extend(invalid(action_path.child("port"), port, text) for text in check_port_number(port))
        if content.get("mode") not in (None, *_GRPC_MODES):
            errors.append(not_supported(action_path.child("mode"), content["mode"], _GRPC_MODES))
    elif kinds[0] == "sleep" and grace is not None and not 0 <= (content.get("seconds") or 0) <= grace:
        text = f"must be non-negative and less than terminationGracePeriodSeconds ({grace})"
        errors.append(invalid(action_path, content["seconds"], text))


def _validate_http_get(action: Object, path: Path, errors: list[FieldError]) -> None:
    if not action.get("path"):
        errors.append(required(path.child("path")))
    errors.extend(validate_port_number_or_name(action.get("port"), path.child("port")))
    if action.get("scheme") not in _SCHEMES:
        errors.append(not_supported(path.child("scheme"), action.get("scheme"), _SCHEMES))
    for header in action.get("httpHeaders") or ():
        name = header.get("name") or ""
        errors.extend(invalid(path.child("httpHeaders"), name, text) for text in check_header_name(name))
    protocol = action.get("protocol")
    if protocol not in (None, *_HTTP_PROTOCOLS):
        errors.append(not_supported(path.child("protocol"), protocol, _HTTP_PROTOCOLS))
    elif protocol == "HTTP2" and action.get("scheme") != "HTTP":
        errors.append(invalid(path.child("protocol"), protocol, "is only supported with HTTP (H2C)"))
    elif protocol == "HTTP2" and action.get("host"):
        errors.append(invalid(path.child("host"), action["host"], 'must be empty when `protocol` is "HTTP2"'))


def validate_port_number_or_name(port: Any, path: Path) -> list[FieldError]:
    """Validates a port number, or the name of a container port."""
    if isinstance(port, str):
        return [invalid(path, port, text) for text in check_port_name(port)]
    return [invalid(path, port or 0, text) for text in check_port_number(port or 0)]
