"""Pods that were bound to the node past the scheduler."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import encode_part
from orchestrator.kubelet.node_fit import check_fit
from orchestrator.kubelet.pods.state import PodState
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


def build_neighbour(cpu):
    metadata, rest = (
        {"name": "other", "namespace": "default", "uid": "1"},
        {"spec": {"containers": [container_requesting(cpu=cpu)]}},
    )
    return PodState(encode_part(metadata), encode_part({}), encode_part(rest), 1, 0.0)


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
    verdict = check_fit(pod(one, **spec).spec, NODE, [build_neighbour("500m")])
    assert (verdict.reason if verdict is not None else "") == expected


def test_a_full_node_takes_no_pod() -> None:
    verdict = check_fit(pod().spec, NODE, [build_neighbour("0")] * 3)
    assert verdict is not None
    assert verdict.reason == "OutOfpods"
    assert verdict.message.endswith("enough resource: pods, requested: 1, used: 3, capacity: 3")


def test_a_neighbour_counts_with_its_current_spec():
    neighbour, spec = build_neighbour("2"), pod(container_requesting(cpu="1")).spec
    assert check_fit(spec, NODE, [neighbour]) is not None
    neighbour.rest = build_neighbour("1").rest
    neighbour.drop_decoded_view()
    assert check_fit(spec, NODE, [neighbour]) is None


def test_a_claimed_resource_does_not_count_against_a_removed_device_plugin():
    spec = pod(container(resources={"requests": {"x.io/gpu": "1"}})).spec
    node = {"metadata": {"name": "n"}, "status": {"allocatable": {"x.io/gpu": "0"}}}
    assert check_fit(spec, node, []).reason == "OutOfx.io/gpu"
    assert check_fit(spec, node, [], {"x.io/gpu"}) is None
