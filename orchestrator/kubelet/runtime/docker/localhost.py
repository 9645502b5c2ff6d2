"""Connects to the localhost of a pod through the engine, for daemons that may not enter the network of a pod."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import translate_engine_errors
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.session import DockerSession
from orchestrator.kubelet.runtime.docker.tool import SYSTEM_DIRECTORIES, bind_mount

if TYPE_CHECKING:
    import aiodocker

RELAY_SCRIPT = (
    "exec 3<>/dev/tcp/127.0.0.1/$1 4<&0 || exec 3<>/dev/tcp/::1/$1 4<&0 || exit 1; cat <&4 >&3 & cat <&3; kill $!"
)
"""A script for bash that copies between its own streams and port $1."""


async def open_localhost(docker: aiodocker.Docker, network_mode: str, port: int) -> DockerSession:
    """Connect to a port on the pod's localhost through a relay container in the pod's network.

    The session's stdin and stdout carry the connection. Raises ``RuntimeFailure``.
    """
    host: dict[str, Any] = {
        "AutoRemove": True,
        "SecurityOpt": ["label=disable"],  # SELinux would keep the relay from the programs of the machine.
        "NetworkMode": network_mode,
        "Mounts": [bind_mount(path) for path in SYSTEM_DIRECTORIES if os.path.exists(path)],  # noqa: ASYNC240
    }
    spec: dict[str, Any] = {
        "Image": PAUSE_IMAGE,
        "Entrypoint": ["/bin/bash", "-c", RELAY_SCRIPT, "relay", str(port)],
        "OpenStdin": True,
        "StdinOnce": True,
        "HostConfig": host,
    }
    with translate_engine_errors("PortForwardFailed"):
        relay = await create_pause_container(docker, spec)
        try:
            stream = relay.attach(stdin=True, stdout=True)
            await stream._init()
            await relay.start()
        except BaseException:
            await relay.delete(force=True)
            raise

    async def get_exit_code() -> int:
        return 0

    async def ignore_resize(columns: int, rows: int) -> None:
        return None

    async def remove_relay() -> None:
        with translate_engine_errors("PortForwardFailed", ignore_missing=True):
            await relay.delete(force=True)

    return DockerSession(stream, get_exit_code, ignore_resize, remove_relay)
