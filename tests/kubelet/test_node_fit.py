"""Pods that were bound to the node past the scheduler."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.kubelet.node_fit import check_fit
from orchestrator.kubelet.pods.resize import spec_resources
from tests.kubelet.pod_builders import container, pod

NODE = {
    "metadata": {"name": "node-1", "labels": {"zone": "a"}},
    "status": {"allocatable": {"cpu": "2", "memory": "1Gi", "pods": "3", "example.com/card": "1"}},
}


def container_requesting(**requests: str) -> dict[str, Any]:
    return container(
        resources={
            "requests": {name.replace("card", "example.com/card"): quantity for name, quantity in requests.items()}
        }
    )


def affinity(zone: str) -> dict[str, Any]:
    term = {"matchExpressions": [{"key": "zone", "operator": "In", "values": [zone]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.parametrize(
    ("one", "spec", "expected"),
    [
        (container_requesting(cpu="1500m", memory="1Gi"), {}, ""),
        (container_requesting(cpu="1501m"), {}, "OutOfcpu"),
        (container_requesting(memory="2Gi"), {}, "OutOfmemory"),
        (container_requesting(card="2"), {}, "OutOfexample.com/card"),
        (container(resources={"requests": {"example.com/unknown": "9"}}), {}, ""),
        (container(), {"resources": {"requests": {"cpu": "3"}}}, "OutOfcpu"),
        (container(), {"overhead": {"cpu": "3"}}, "OutOfcpu"),
        (container(), {"nodeSelector": {"zone": "a"}}, ""),
        (container(), {"nodeSelector": {"zone": "b"}}, "NodeAffinity"),
        (container(), affinity("a"), ""),
        (container(), affinity("b"), "NodeAffinity"),
    ],
)
def test_a_pod_must_fit_beside_the_others(one: dict[str, Any], spec: dict[str, Any], expected: str) -> None:
    other = pod(container_requesting(cpu="500m")).spec
    verdict = check_fit(pod(one, **spec).spec, NODE, (1, [(other, spec_resources(other))]))
    assert (verdict.reason if verdict is not None else "") == expected


def test_a_full_node_takes_no_pod() -> None:
    verdict = check_fit(pod().spec, NODE, (3, []))
    assert verdict is not None
    assert verdict.reason == "OutOfpods"
    assert verdict.message.endswith("enough resource: pods, requested: 1, used: 3, capacity: 3")
