"""The names that Kubernetes and container images use for kinds of processors."""

_NAMES = {"x86_64": "amd64", "aarch64": "arm64"}


def name_architecture(machine: str) -> str:
    """Go's name for a machine as ``uname`` names it."""
    return _NAMES.get(machine, machine)
