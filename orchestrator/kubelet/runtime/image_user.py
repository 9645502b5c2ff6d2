"""Checks the user of a container or its image for ``runAsNonRoot``. Pure."""

from orchestrator.kubelet.runtime.errors import RuntimeFailure


def check_non_root(user: str, container: str) -> None:
    """Raise ``RuntimeFailure`` unless ``user`` is certainly not root.

    ``user`` is that of an image: ``uid``, ``name``, either with ``:group``, or "" for root. Only the image's own files
    tell which id a name has, so a name is refused, as by Kubernetes.
    """
    name = user.partition(":")[0]
    if name and not name.isdecimal():
        reason = f"image has non-numeric user ({name}), cannot verify user is non-root"
    elif not int(name or 0):
        reason = "image will run as root"
    else:
        return
    message = f"container has runAsNonRoot and {reason} (container: {container})"
    raise RuntimeFailure("CreateContainerConfigError", message)


def check_user(user: int | None, container: str, *, non_root: bool) -> None:
    """Raise ``RuntimeFailure`` if ``runAsUser`` contradicts ``runAsNonRoot``."""
    if non_root and user == 0:
        message = f"container's runAsUser breaks non-root policy (container: {container})"
        raise RuntimeFailure("CreateContainerConfigError", message)
