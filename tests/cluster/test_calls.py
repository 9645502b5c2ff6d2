"""Calls are counted, not time, because their number is the same on every machine."""

from __future__ import annotations

import sys
from typing import Any

import pytest

from actors.encoding.typed import TypedCodec
from orchestrator import Cluster
from tests.cluster.workloads import deployment

FEW, MANY = 50, 250


async def count_calls_until_ready(replicas: int) -> int:
    calls = 0

    def count(frame: Any, event: str, argument: Any) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")

    async with Cluster(nodes=20, seed=1, normal_events=False) as cluster:
        sys.setprofile(count)
        try:
            await cluster.apply(deployment(replicas))
            await cluster.wait("deployment/web", "Available", timeout=120.0)
            await cluster.settle()
        finally:
            sys.setprofile(None)
    return calls


@pytest.mark.slow
async def test_a_ready_pod_costs_few_function_calls(monkeypatch) -> None:
    # The checks of each type's first values are a fixed cost of the process. Checks that never end still count.
    monkeypatch.setattr(TypedCodec, "is_checked", property(lambda codec: codec._declared.has_subclassed_record))
    await count_calls_until_ready(FEW)  # fills caches
    calls_per_pod = (await count_calls_until_ready(MANY) - await count_calls_until_ready(FEW)) / (MANY - FEW)
    assert 500 < calls_per_pod < 1_700
