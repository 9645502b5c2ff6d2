"""Refuses the paths that the API accepts but that no system call can take. Pure."""

from orchestrator.kubelet.runtime.errors import RuntimeFailure

CONTAINER_PATH_FIELDS = ("workingDir", "terminationMessagePath", "volumeMounts", "volumeDevices")
MAX_NAME_BYTES = 255


def check_paths(value: object, field: str, reason: str) -> None:
    """Raise ``RuntimeFailure`` if any text within ``value`` has a NUL character."""
    if isinstance(value, dict):
        for name, child in value.items():
            check_paths(child, f"{field}.{name}" if field else name, reason)
    elif isinstance(value, list):
        for position, child in enumerate(value):
            check_paths(child, f"{field}[{position}]", reason)
    elif isinstance(value, str) and "\0" in value:
        raise RuntimeFailure(reason, f"{field} contains a NUL character")


def has_long_name(path: str) -> bool:
    return any(len(name) > MAX_NAME_BYTES for name in path.encode().split(b"/"))


def check_sub_path(path: str) -> None:
    """Raise ``RuntimeFailure`` unless ``path`` can name a file in a volume."""
    if path.startswith("/") or ".." in path.split("/"):
        problem = f"expected a relative subPath without '..', found {path!r}"
    elif "\0" in path:
        problem = "expected a subPath without a NUL character"
    elif has_long_name(path):
        problem = f"subPath {path!r} could not be created: File name too long"
    else:
        return
    raise RuntimeFailure("CreateContainerConfigError", problem)
