from typing import Any

from orchestrator.bench.recount import check_endpoints, check_placement, check_replica_counts


def pod(name: str, node: str = "n", *, ready: bool = True, ip: str = "", cpu: str = "1", owner: str = "rs") -> Any:
    return {
        "metadata": {
            "name": name,
            "namespace": "default",
            "labels": {"app": "web"},
            "ownerReferences": [{"uid": owner}],
        },
        "spec": {"nodeName": node, "containers": [{"resources": {"requests": {"cpu": cpu}}}]},
        "status": {
            "phase": "Running",
            "podIP": ip or name,
            "conditions": [{"type": "Ready", "status": "True" if ready else "False"}],
        },
    }


NODES: Any = {"n": {"metadata": {"name": "n"}, "status": {"allocatable": {"cpu": "2", "pods": "10"}}}}


def test_pods_that_fit_on_existing_nodes_are_correct() -> None:
    assert check_placement([pod("a"), pod("b")], NODES) == []


def test_an_overcommitted_node_is_reported() -> None:
    assert check_placement([pod("a"), pod("b", cpu="1500m")], NODES) == ["node n has 2 of cpu, its pods ask for 2500m"]


def test_a_pod_without_an_existing_node_is_reported() -> None:
    assert len(check_placement([pod("a", ""), pod("b", "gone")], NODES)) == 2


def test_two_pods_with_the_same_address_are_reported() -> None:
    assert len(check_placement([pod("a", ip="1"), pod("b", ip="1")], NODES)) == 2


def test_a_wrong_count_in_a_status_is_reported() -> None:
    owner = {"metadata": {"name": "web", "uid": "rs"}, "status": {"replicas": 2, "readyReplicas": 2}}
    errors = check_replica_counts([pod("a"), pod("b", ready=False)], [owner], [])
    assert errors == ["ReplicaSet web says 2 readyReplicas, there are 1"]


def test_wrong_endpoints_of_a_service_are_reported() -> None:
    service = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"selector": {"app": "web"}}}
    labels = {"kubernetes.io/service-name": "web"}
    endpoint = {"addresses": ["a"], "conditions": {"ready": True}}
    endpoint_slice = {"metadata": {"name": "web-1", "namespace": "default", "labels": labels}, "endpoints": [endpoint]}
    assert check_endpoints([pod("a")], [service], [endpoint_slice]) == []
    assert len(check_endpoints([pod("a"), pod("b")], [service], [endpoint_slice])) == 1
