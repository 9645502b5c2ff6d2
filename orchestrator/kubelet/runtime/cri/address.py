"""Finds the socket of a container runtime: the configured one, else the usual ones of containerd and CRI-O."""

import os
from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path

from orchestrator.kubelet.runtime.docker.address import is_usable_socket

ENDPOINT_VARIABLE = "CONTAINER_RUNTIME_ENDPOINT"
"""The variable that ``crictl`` reads."""
DEFAULT_SOCKETS = (Path("/run/containerd/containerd.sock"), Path("/run/crio/crio.sock"))
UNIX_SCHEME = "unix://"


def find_socket(endpoint: str = "", environment: Mapping[str, str] | None = None) -> Path | None:
    """The socket to use; None if there is none. ``endpoint`` is the configured one, with or without ``unix://``.

    Raises ``ValueError`` for an endpoint that is no socket of this machine.
    """
    endpoint = endpoint or (os.environ if environment is None else environment).get(ENDPOINT_VARIABLE, "")
    if endpoint:
        path = endpoint.removeprefix(UNIX_SCHEME)
        if not path.startswith("/"):
            raise ValueError(f"expected a socket such as {UNIX_SCHEME}{DEFAULT_SOCKETS[0]}, found {endpoint!r}")
        return Path(path)
    return next((path for path in DEFAULT_SOCKETS if is_usable_socket(path)), None)


def is_installed() -> bool:
    """Whether the packages of the extra ``cri`` are installed."""
    return find_spec("grpclib") is not None and find_spec("google.protobuf") is not None
