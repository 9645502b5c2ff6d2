"""The environment variables of a container: services, ``envFrom``, ``env``, and ``$(NAME)`` references. Pure."""

import base64
import re
from collections.abc import Iterable, Mapping
from typing import Any

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.container_config.downward import PodPlacement, resolve_field_ref, resolve_resource_field_ref
from orchestrator.kubelet.container_config.env_file import EnvFiles, resolve_file_key_ref
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure

MAX_EXPANDED_CHARACTERS = 6 * 1024 * 1024
"""The maximum size of a container's environment, and of its command or arguments, after references are resolved. Linux
passes no more to a program. Without a limit, 40 variables that each repeat the previous variable would need a terabyte.
"""
_REFERENCE = re.compile(r"\$(\$|\(([^()]+)\))")

ReferencedObjects = Mapping[tuple[str, str], Object | None]
"""The ConfigMaps and Secrets that a container refers to, by kind (``configmap``, ``secret``) and name."""


class _SizeBudget:
    """Counts the characters of text before the text is built."""

    def __init__(self, subject: str) -> None:
        self._subject = subject
        self._remaining = MAX_EXPANDED_CHARACTERS

    def charge(self, characters: int) -> None:
        self._remaining -= characters
        if self._remaining < 0:
            message = f"{self._subject} would have more than {MAX_EXPANDED_CHARACTERS} characters"
            raise RuntimeFailure("CreateContainerConfigError", message)


def expand_references(text: str, values: Mapping[str, str]) -> str:
    """Replace ``$(NAME)`` by its value and ``$$`` by ``$``. References to unknown names stay unchanged.

    Raises ``RuntimeFailure`` if the result is too large.
    """
    return _expand_within_budget(text, values, _SizeBudget("the expanded text"))


def expand_sub_path(expression: str, values: Mapping[str, str]) -> str:
    """Expand a ``subPathExpr``. Raises ``RuntimeFailure`` if a variable in the expression is undefined or empty."""
    if missing_names := {name for _, name in _REFERENCE.findall(expression) if name and not values.get(name)}:
        raise RuntimeFailure("CreateContainerConfigError", f"missing value for {', '.join(sorted(missing_names))}")
    return expand_references(expression, values)


def expand_arguments(arguments: Iterable[str], values: Mapping[str, str]) -> tuple[str, ...]:
    """Expand the references in a container's command or arguments. Raises ``RuntimeFailure`` if they are too large."""
    budget = _SizeBudget("the container's arguments")
    return tuple(_expand_within_budget(argument, values, budget) for argument in arguments)


def _expand_within_budget(text: str, values: Mapping[str, str], budget: _SizeBudget) -> str:
    def substitute_match(match: re.Match[str]) -> str:
        replacement = "$" if match[1] == "$" else values.get(match[2], match[0])
        budget.charge(len(replacement) - len(match[0]))
        return replacement

    budget.charge(len(text))
    return _REFERENCE.sub(substitute_match, text)


def find_container(spec: Object, name: str) -> Object:
    """The container of this name in a pod's spec."""
    container: Object = next(
        candidate
        for field in ("containers", "initContainers", "ephemeralContainers")
        for candidate in spec.get(field) or ()
        if candidate["name"] == name
    )
    return container


def referenced_objects(container: Object) -> list[tuple[str, str]]:
    """The ConfigMaps and Secrets that the environment refers to."""
    references = []
    for source in container.get("envFrom") or ():
        for kind, field in (("configmap", "configMapRef"), ("secret", "secretRef")):
            if field in source:
                references.append((kind, source[field].get("name")))
    for variable in container.get("env") or ():
        source = variable.get("valueFrom") or {}
        for kind, field in (("configmap", "configMapKeyRef"), ("secret", "secretKeyRef")):
            if field in source:
                references.append((kind, source[field].get("name")))
    return [(kind, name) for kind, name in references if name]


def referenced_files(container: Object) -> list[tuple[str, str]]:
    """The volume and path of each file that the environment refers to."""
    sources = [(variable.get("valueFrom") or {}).get("fileKeyRef") for variable in container.get("env") or ()]
    return [(source["volumeName"], source["path"]) for source in sources if source]


def build_environment(
    pod: Pod,
    container: Object,
    objects: ReferencedObjects,
    services: list[Object],
    placement: PodPlacement,
    files: EnvFiles | None = None,
) -> dict[str, str]:
    """All variables in order. Raises ``RuntimeFailure`` if a required source is missing or they are too large.

    ``files`` are those of ``referenced_files``; None on a node without files, where such variables are left out.
    """
    values: dict[str, str] = service_variables(services, pod.metadata.namespace)
    budget = _SizeBudget("the container's environment")
    for source in container.get("envFrom") or ():
        prefix = source.get("prefix") or ""
        for key, text in _resolve_env_from(source, objects, pod.metadata.namespace).items():
            budget.charge(len(prefix) + len(key) + len(text))
            values[prefix + key] = text
    for variable in container.get("env") or ():
        name = variable["name"]
        budget.charge(len(name))
        if "valueFrom" in variable:
            source = variable["valueFrom"]
            if "fileKeyRef" in source:
                value = None if files is None else resolve_file_key_ref(source["fileKeyRef"], files)
            else:
                value = _resolve_value_from(pod, source, container["name"], objects, placement)
            if value is not None:
                budget.charge(len(value))
                values[name] = value
        else:
            values[name] = _expand_within_budget(variable.get("value") or "", values, budget)
    return values


def require_reference_name(reference: Object, namespace: str, reason: str) -> str:
    """The name of a ConfigMap or Secret. As in Kubernetes, a reference without a name fails even if it is optional."""
    name: str | None = reference.get("name")
    if not name:
        raise RuntimeFailure(reason, f'object "{namespace}"/"" not registered')
    return name


def _not_found_error(kind: str, name: str, namespace: str) -> RuntimeFailure:
    return RuntimeFailure("CreateContainerConfigError", f'{kind} "{name}" not found')


def decode_data(kind: str, obj: Object) -> dict[str, bytes]:
    """The decoded data of a ConfigMap or Secret."""
    if kind == "secret":
        return {key: base64.b64decode(value) for key, value in (obj.get("data") or {}).items()}
    data = {key: str(value).encode() for key, value in (obj.get("data") or {}).items()}
    return data | {key: base64.b64decode(value) for key, value in (obj.get("binaryData") or {}).items()}


def _resolve_env_from(source: Object, objects: ReferencedObjects, namespace: str) -> dict[str, str]:
    kind, field = ("configmap", "configMapRef") if "configMapRef" in source else ("secret", "secretRef")
    reference: dict[str, Any] = source[field]
    obj = objects.get((kind, require_reference_name(reference, namespace, "CreateContainerConfigError")))
    if obj is None:
        if reference.get("optional"):
            return {}
        raise _not_found_error(kind, reference["name"], namespace)
    data = decode_data(kind, {"data": obj.get("data")})  # ``envFrom`` ignores ``binaryData``.
    return {key: data[key].decode(errors="replace") for key in sorted(data)}


def _resolve_value_from(
    pod: Pod, source: Object, container: str, objects: ReferencedObjects, placement: PodPlacement
) -> str | None:
    if "fieldRef" in source:
        return resolve_field_ref(pod, source["fieldRef"]["fieldPath"], placement)
    if "resourceFieldRef" in source:
        if (name := source["resourceFieldRef"].get("containerName")) and pod.container(name) is None:
            raise RuntimeFailure("CreateContainerConfigError", f"container {name} not found")
        return resolve_resource_field_ref(pod, source["resourceFieldRef"], container, placement)
    for kind, field in (("configmap", "configMapKeyRef"), ("secret", "secretKeyRef")):
        if field in source:
            return _resolve_key_ref(kind, source[field], objects, pod.metadata.namespace)
    return None


def _resolve_key_ref(kind: str, reference: Object, objects: ReferencedObjects, namespace: str) -> str | None:
    name, key = require_reference_name(reference, namespace, "CreateContainerConfigError"), reference.get("key", "")
    obj = objects.get((kind, name))
    data = decode_data(kind, _select_key(obj, key)) if obj is not None else {}
    if key in data:
        return data[key].decode(errors="replace")
    if reference.get("optional"):
        return None
    if obj is None:
        raise _not_found_error(kind, name, namespace)
    title = "ConfigMap" if kind == "configmap" else "Secret"
    raise RuntimeFailure("CreateContainerConfigError", f"couldn't find key {key} in {title} {namespace}/{name}")


def _select_key(obj: Object, key: str) -> Object:
    """The data of a ConfigMap or Secret with one key only, so that a reference does not decode all other keys."""
    return {field: {key: obj[field][key]} for field in ("data", "binaryData") if key in (obj.get(field) or ())}


def service_variables(services: list[Object], namespace: str) -> dict[str, str]:
    """The variables of all services with a cluster IP: ``WEB_SERVICE_HOST``, ``WEB_SERVICE_PORT`` and the Docker link
    variables."""
    values: dict[str, str] = {}
    for service in services:
        address = service.get("spec", {}).get("clusterIP")
        ports = service.get("spec", {}).get("ports") or []
        if not address or address == "None" or not ports:
            continue
        name = service["metadata"]["name"].upper().replace("-", "_")
        values[f"{name}_SERVICE_HOST"] = address
        values[f"{name}_SERVICE_PORT"] = str(ports[0]["port"])
        for port in ports:
            if port.get("name"):
                values[f"{name}_SERVICE_PORT_{port['name'].upper().replace('-', '_')}"] = str(port["port"])
        values |= _docker_link_variables(name, address, ports)
    return values


def _docker_link_variables(name: str, address: str, ports: list[Object]) -> dict[str, str]:
    values: dict[str, str] = {}
    for index, port in enumerate(ports):
        protocol = (port.get("protocol") or "TCP").lower()
        url = f"{protocol}://{format_url_host(address)}:{port['port']}"
        if index == 0:
            values[f"{name}_PORT"] = url
        prefix = f"{name}_PORT_{port['port']}_{protocol.upper()}"
        values[prefix] = url
        values[f"{prefix}_PROTO"] = protocol
        values[f"{prefix}_PORT"] = str(port["port"])
        values[f"{prefix}_ADDR"] = address
    return values
