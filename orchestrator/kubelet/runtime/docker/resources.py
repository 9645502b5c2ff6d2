"""Translates requests and limits to the engine's settings, as ``pkg/kubelet/cm/helpers_linux.go`` does. Pure."""

from typing import Any

from orchestrator.kubelet.runtime.runtime import UNUSABLE_MEMORY_BYTES, ContainerConfig, ContainerSize

PERIOD_MICROSECONDS = 100_000
MIN_QUOTA_MICROSECONDS = 1000
"""The smallest CPU quota that the kernel accepts. It corresponds to a CPU limit of 10m."""
SHARES_PER_CPU = 1024
MIN_SHARES = 2
MAX_SHARES = 262_144
MIN_MEMORY_BYTES = 6 * 2**20
"""The smallest memory limit that Docker accepts."""
SWAP_BYTES = 1
"""The swap that a container with a memory limit may use, which the kernel rounds down to no page. runc does not pass a
limit of 0 to systemd, so the next ``systemctl daemon-reload`` would remove that limit."""


def resource_settings(config: ContainerConfig) -> dict[str, Any]:
    """The part of the ``HostConfig`` that limits a container."""
    return {"OomScoreAdj": config.oom_score, **cpu_and_memory_settings(config)}


def cpu_and_memory_settings(config: ContainerConfig | ContainerSize) -> dict[str, Any]:
    """The CPU and memory settings of the ``HostConfig``, which can be changed while the container runs."""
    shares = config.cpu_request_millis * SHARES_PER_CPU // 1000
    # Without the minimum, a container that requests nothing would get as much as one that requests a whole CPU.
    settings: dict[str, Any] = {"CpuShares": min(max(shares, MIN_SHARES), MAX_SHARES)}
    if config.cpu_millis:
        quota = config.cpu_millis * PERIOD_MICROSECONDS // 1000
        settings |= {"CpuPeriod": PERIOD_MICROSECONDS, "CpuQuota": max(quota, MIN_QUOTA_MICROSECONDS)}
    if config.memory_bytes:
        settings |= _memory_settings(config.memory_bytes)
    return settings


def _memory_settings(memory_bytes: int) -> dict[str, int]:
    """``MemorySwap`` limits memory and swap together. Without it, the container could use as much swap again."""
    return {"Memory": memory_bytes, "MemorySwap": memory_bytes + SWAP_BYTES}


def raise_to_minimum_memory(settings: dict[str, Any]) -> dict[str, Any]:
    """The settings with a memory limit that Docker accepts. Kubernetes and CRI have no such minimum.

    An unusable limit is kept, so that Docker refuses the container.
    """
    is_too_small = UNUSABLE_MEMORY_BYTES < settings.get("Memory", MIN_MEMORY_BYTES) < MIN_MEMORY_BYTES
    return settings | _memory_settings(MIN_MEMORY_BYTES) if is_too_small else settings
