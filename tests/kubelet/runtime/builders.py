"""Builds sandboxes, containers and log frames."""

from typing import Any

from orchestrator.kubelet.runtime.docker.specification import (
    EngineSpec,
    JoinedNamespaces,
    build_container_spec,
    build_sandbox_spec,
)
from orchestrator.kubelet.runtime.runtime import ContainerConfig, SandboxConfig


def frame(text: bytes, stream: int = 1) -> bytes:
    return bytes((stream, 0, 0, 0)) + len(text).to_bytes(4, "big") + text


def sandbox(**fields: Any) -> EngineSpec:
    return build_sandbox_spec("owner", SandboxConfig("uid", "default", "web", 0, **fields))


def container(image_user: str = "", target: str = "", **fields: Any) -> EngineSpec:
    config = ContainerConfig("app", 0, "image", "sha", **fields)
    pod = SandboxConfig("uid", "default", "web", 0)
    return build_container_spec("owner", pod, config, JoinedNamespaces("S", target), "/message", image_user=image_user)
