"""What the scheduler reads from a pod on a node: its resources during a resize, its start and its preemption."""

from typing import Any

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import View
from orchestrator.scheduler.pod_info import is_pod_unchanged, read_pod_info
from orchestrator.scheduler.requests import pod_requests
from tests.controllers.views import view


def build_pod(desired: str = "1", actual: str = "1", *conditions: dict[str, Any], **metadata: Any) -> View:
    spec = {"nodeName": "n", "containers": [{"name": "c", "resources": {"requests": {"cpu": desired}}}]}
    statuses = [{"name": "c", "resources": {"requests": {"cpu": actual}}}]
    status = {"containerStatuses": statuses, "conditions": list(conditions)}
    return view({"metadata": {"name": "p", "generation": 2, **metadata}, "spec": spec, "status": status})


@pytest.mark.parametrize(
    ("desired", "actual", "reason", "millicores"),
    [("1", "3", "", 3000), ("3", "1", "Deferred", 3000), ("3", "1", "Infeasible", 1000)],
)
def test_a_resized_pod_occupies_what_it_has_or_may_get(desired: str, actual: str, reason: str, millicores: int) -> None:
    pod = build_pod(desired, actual, {"type": "PodResizePending", "reason": reason})
    assert pod_requests(read_pod_info(pod).spec) == {"cpu": millicores}


def test_the_end_of_a_resize_reaches_the_scheduler() -> None:
    assert not is_pod_unchanged(build_pod("1", "3"), build_pod("1", "1"))
    assert is_pod_unchanged(build_pod("3", "1"), build_pod("3", "3"))


def test_a_pod_without_a_start_time_is_as_old_as_its_binding() -> None:
    pod = build_pod("1", "1", {"type": "PodScheduled", "lastTransitionTime": rfc3339(500.0)})
    assert read_pod_info(pod).started == 500.0
