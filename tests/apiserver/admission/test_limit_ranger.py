from typing import Any

from orchestrator.api.pod_totals import sum_pod_resources


def container(cpu: str, **fields: Any) -> dict[str, Any]:
    return {"resources": {"requests": {"cpu": cpu}}, **fields}


def test_a_pod_needs_what_its_containers_need_at_the_same_time() -> None:
    sidecar = container("200m", restartPolicy="Always")
    spec = {"containers": [container("1"), container("1")], "initContainers": [container("3"), sidecar]}
    assert sum_pod_resources(spec)["requests"] == {"cpu": "3"}
    spec["initContainers"].reverse()  # then the first one runs beside the sidecar
    assert sum_pod_resources(spec)["requests"] == {"cpu": "3200m"}


def test_the_resources_of_a_pod_itself_replace_the_sum_of_its_containers() -> None:
    spec = {
        "containers": [container("1"), container("1")],
        "resources": {"requests": {"cpu": "4"}, "limits": {"memory": "1Gi"}},
        "overhead": {"cpu": "500m", "memory": "1Gi"},
    }
    assert sum_pod_resources(spec) == {"requests": {"cpu": "4500m", "memory": "1Gi"}, "limits": {"memory": "2Gi"}}
