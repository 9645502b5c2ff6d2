from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.controllers.services.network_policy import NetworkPolicyWarningController


async def test_an_event_says_that_a_policy_is_not_enforced(cluster: Cluster) -> None:
    manifest = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
    await cluster.apply({**manifest, "spec": {"podSelector": {}}})
    await cluster.settle()
    (event,) = [item for item in await cluster.list("events") if item.involvedObject.kind == "NetworkPolicy"]
    assert (event.type, event.reason, event.involvedObject.name) == ("Warning", "NotEnforced", "closed")


@pytest.mark.parametrize("enforced", [True, False])
def test_only_a_cluster_that_enforces_nothing_says_so(enforced: bool) -> None:
    nothing: Any = None
    controller = NetworkPolicyWarningController(nothing, nothing, enforced=lambda: enforced)
    assert (controller.plan(nothing, None, datetime.now(UTC)) is None) is enforced
