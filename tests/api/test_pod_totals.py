"""The resources that a pod occupies during a resize."""

import pytest

from orchestrator.api.pod_totals import include_actual_resources, sum_pod_resources

INFEASIBLE = [{"type": "PodResizePending", "reason": "Infeasible"}]


def build_resources(cpu: str):
    return {"resources": {"requests": {"cpu": cpu}}}


def build_containers(*amounts: str):
    return [{"name": f"c{number}", **build_resources(cpu)} for number, cpu in enumerate(amounts)]


def compute_occupied_cpu(spec, status) -> str:
    return sum_pod_resources(include_actual_resources(spec, status, 2))["requests"]["cpu"]


def test_moving_cpu_between_containers_occupies_no_more() -> None:
    status = {"containerStatuses": build_containers("1", "3")}
    assert compute_occupied_cpu({"containers": build_containers("3", "1")}, status) == "4"


def test_an_allocation_counts_before_it_takes_effect() -> None:
    status = {"containerStatuses": [build_containers("1")[0] | {"allocatedResources": {"cpu": "5"}}]}
    assert compute_occupied_cpu({"containers": build_containers("2")}, status) == "5"


@pytest.mark.parametrize(
    ("desired", "conditions", "occupied"), [("1", [], "2"), ("8", [], "8"), ("8", INFEASIBLE, "2")]
)
def test_a_pod_level_resize_occupies_the_larger_amount_unless_refused(desired, conditions, occupied) -> None:
    spec = {"containers": [{"name": "c"}], **build_resources(desired)}
    assert compute_occupied_cpu(spec, {"conditions": conditions, **build_resources("2")}) == occupied


def test_a_pod_without_a_resize_keeps_its_spec() -> None:
    spec = {"containers": build_containers("1", "2")}
    status = {"containerStatuses": build_containers("1", "2"), **build_resources("3")}
    assert include_actual_resources(spec, status, 1) is spec
