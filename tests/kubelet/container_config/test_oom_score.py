"""Which containers are killed first when memory runs out. The numbers are those of Kubernetes' own rules."""

from typing import Any

import pytest

from orchestrator.kubelet.container_config.oom_score import oom_score
from tests.kubelet.pod_builders import container, manifest, view

CAPACITY = 10_000 * 1024 * 1024


def compute_score(name: str, *containers: dict[str, Any], qos_class: str = "Burstable", **spec: Any) -> int:
    obj = manifest(*containers, **spec)
    obj["status"]["qosClass"] = qos_class
    pod = view(obj)
    target = pod.container(name)
    assert target is not None
    return oom_score(pod, target, CAPACITY)


def container_requesting(memory: str, name: str = "app", **fields: Any) -> dict[str, Any]:
    return container(name, resources={"requests": {"memory": memory}}, **fields)


@pytest.mark.parametrize(("quality", "expected"), [("Guaranteed", 0), ("BestEffort", 1000)])
def test_best_effort_pods_are_killed_first_and_guaranteed_ones_last(quality: str, expected: int) -> None:
    assert compute_score("app", container(), qos_class=quality) == expected


@pytest.mark.parametrize(("memory", "expected"), [("0", 999), ("1Mi", 999), ("1000Mi", 900), ("10000Mi", 3)])
def test_a_burstable_container_is_protected_by_its_request(memory: str, expected: int) -> None:
    assert compute_score("app", container_requesting(memory)) == expected


def test_containers_share_what_the_pod_requests_beyond_their_sum() -> None:
    whole = {"requests": {"memory": "3000Mi"}}
    assert compute_score("app", container_requesting("1000Mi"), container("other"), resources=whole) == 800
    assert compute_score("other", container_requesting("1000Mi"), container("other"), resources=whole) == 900


def test_a_sidecar_is_not_killed_before_the_containers_that_need_it() -> None:
    sidecar = container_requesting("100Mi", "proxy", restartPolicy="Always")
    mains = (container_requesting("2000Mi"), container_requesting("3000Mi", "other"))
    assert compute_score("proxy", *mains, initContainers=[sidecar]) == 800
