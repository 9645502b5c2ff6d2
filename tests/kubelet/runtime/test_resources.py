"""The limits of Docker containers, with the values that the kubelet of Kubernetes sets."""

import pytest

from orchestrator.kubelet.runtime.docker.resources import resource_settings
from orchestrator.kubelet.runtime.runtime import ContainerConfig

BASE_SETTINGS = {"CpuShares": 2, "OomScoreAdj": 0}
"""Of a container without requests and limits."""


def make_config(cpu_millis: int = 0, cpu_request_millis: int = 0, memory_bytes: int = 0) -> ContainerConfig:
    limits = {"cpu_millis": cpu_millis, "cpu_request_millis": cpu_request_millis, "memory_bytes": memory_bytes}
    return ContainerConfig("app", 0, "image", "sha", **limits)


@pytest.mark.parametrize(
    ("request_millis", "shares"), [(0, 2), (1, 2), (2, 2), (3, 3), (250, 256), (1000, 1024), (256_000, 262_144)]
)
def test_shares_follow_the_request(request_millis: int, shares: int) -> None:
    assert resource_settings(make_config(cpu_request_millis=request_millis)) == {"CpuShares": shares, "OomScoreAdj": 0}


@pytest.mark.parametrize(("limit_millis", "quota"), [(1, 1000), (10, 1000), (11, 1100), (500, 50_000), (2000, 200_000)])
def test_the_quota_follows_the_limit(limit_millis: int, quota: int) -> None:
    assert resource_settings(make_config(limit_millis)) == {**BASE_SETTINGS, "CpuPeriod": 100_000, "CpuQuota": quota}


def test_a_memory_limit_includes_swap() -> None:
    assert resource_settings(make_config(memory_bytes=1 << 26)) == {
        **BASE_SETTINGS,
        "Memory": 1 << 26,
        "MemorySwap": (1 << 26) + 1,
    }
