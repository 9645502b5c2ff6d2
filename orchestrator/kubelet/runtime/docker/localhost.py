"""Connects to the localhost of a pod through the engine, for daemons that may not enter the network of a pod."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.images import create_from_pause
from orchestrator.kubelet.runtime.docker.pause import IMAGE
from orchestrator.kubelet.runtime.docker.session import DockerSession
from orchestrator.kubelet.runtime.docker.tool import SYSTEM, mount

if TYPE_CHECKING:
    import aiodocker

RELAY = "exec 3<>/dev/tcp/127.0.0.1/$1 4<&0 || exec 3<>/dev/tcp/::1/$1 4<&0 || exit 1; cat <&4 >&3 & cat <&3; kill $!"
"""A script for bash that copies between its own streams and port $1."""


async def open_localhost(docker: aiodocker.Docker, sandbox_id: str, port: int) -> DockerSession:
    """Connect to a port on the pod's localhost through a relay container in the pod's network.

    The session's stdin and stdout carry the connection. Raises ``RuntimeFailure``.
    """
    host: dict[str, Any] = {
        "AutoRemove": True,
        "NetworkMode": f"container:{sandbox_id}",
        "Mounts": [mount(path) for path in SYSTEM if os.path.exists(path)],  # noqa: ASYNC240
    }
    spec: dict[str, Any] = {
        "Image": IMAGE,
        "Entrypoint": ["/bin/bash", "-c", RELAY, "relay", str(port)],
        "OpenStdin": True,
        "StdinOnce": True,
        "HostConfig": host,
    }
    with engine("PortForwardFailed"):
        made = await create_from_pause(docker, spec)
        try:
            stream = made.attach(stdin=True, stdout=True)
            await stream._init()
            await made.start()
        except BaseException:
            await made.delete(force=True)
            raise

    async def code() -> int:
        return 0

    async def resize(columns: int, rows: int) -> None:
        return None

    async def end() -> None:
        with engine("PortForwardFailed", gone_is_fine=True):
            await made.delete(force=True)

    return DockerSession(stream, code, resize, end)
