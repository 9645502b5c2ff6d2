"""Validation of the sysctls of a pod, and the namespaces that the kernel keeps them in."""

import re

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, required
from orchestrator.apimachinery.names import normalize_sysctl_name

MAX_NAME = 253
_SEGMENT = "[a-z0-9]([-_a-z0-9]*[a-z0-9])?"
_FORMAT = rf"^({_SEGMENT}[\./])*{_SEGMENT}$"
_NAME = re.compile(_FORMAT[:-1])
_NAMESPACES = (("net.", "hostNetwork"), ("kernel.shm", "hostIPC"), ("kernel.msg", "hostIPC"), ("fs.mqueue.", "hostIPC"))
"""For each sysctl name prefix: the pod spec field that makes the pod share that kernel namespace with the node."""


def validate_sysctls(spec: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, sysctl in enumerate(spec["securityContext"]["sysctls"]):
        place, name = path.index(position).child("name"), sysctl.get("name") or ""
        if not name:
            errors.append(required(place))
        elif len(name) > MAX_NAME or not _NAME.fullmatch(name):
            errors.append(invalid(place, name, f"must have at most {MAX_NAME} characters and match regex {_FORMAT}"))
        elif name in seen:
            errors.append(duplicate(place, name))
        field = host_namespace_field(name)
        if field and spec.get(field):
            errors.append(invalid(place, name, f"may not be specified when '{field}' is true"))
        seen.add(name)
    return errors


def host_namespace_field(name: str) -> str:
    """The pod spec field, such as ``hostIPC``, with which this sysctl would affect the node; "" if there is none."""
    dotted = normalize_sysctl_name(name)
    if dotted == "kernel.sem":
        return "hostIPC"
    return next((field for prefix, field in _NAMESPACES if dotted.startswith(prefix)), "")
