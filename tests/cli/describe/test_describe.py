from typing import Any

import pytest

from orchestrator.cli.describe import generic, node, pod, service, workload

EVENT = {"type": "Normal", "reason": "Started", "message": "it runs", "lastTimestamp": "1970-01-01T00:00:50Z"}
CONTAINER = {
    "name": "web",
    "image": "web:1",
    "ports": [{"containerPort": 80}],
    "env": [
        {"name": "A", "value": "b"},
        {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}},
    ],
    "livenessProbe": {"httpGet": {"path": "/ok", "port": 80}},
    "resources": {"requests": {"cpu": "500m", "memory": "64Mi"}},
}
POD: dict[str, Any] = {
    "kind": "Pod",
    "metadata": {
        "name": "web-1",
        "namespace": "shop",
        "labels": {"b": "2", "a": "1"},
        "ownerReferences": [{"kind": "ReplicaSet", "name": "web", "controller": True, "uid": "u"}],
        "creationTimestamp": "1970-01-01T00:00:10Z",
    },
    "spec": {"nodeName": "node-1", "containers": [CONTAINER]},
    "status": {
        "phase": "Running",
        "hostIP": "10.0.0.1",
        "containerStatuses": [
            {
                "name": "web",
                "ready": False,
                "restartCount": 3,
                "state": {"waiting": {"reason": "CrashLoopBackOff"}},
                "lastState": {"terminated": {"exitCode": 1, "startedAt": "1970-01-01T00:00:20Z"}},
            }
        ],
        "conditions": [{"type": "Ready", "status": "False", "reason": "ContainersNotReady", "message": "web is not"}],
    },
}


def has_line(lines: list[str], *words: str) -> bool:
    """Whether a line consists of these words, separated by any amount of space."""
    return " ".join(words) in [" ".join(line.split()) for line in lines]


def test_a_pod_shows_its_node_its_controller_and_its_containers() -> None:
    lines = pod.describe_pod(POD, [EVENT], now=60.0)
    assert has_line(lines, "Node:", "node-1/10.0.0.1")
    assert has_line(lines, "Controlled By:", "ReplicaSet/web")
    assert has_line(lines, "Labels:", "a=1")
    assert has_line(lines, "State:", "Waiting")
    assert has_line(lines, "Reason: CrashLoopBackOff")
    assert has_line(lines, "Exit Code: 1")
    assert has_line(lines, "Restart Count:", "3")
    assert has_line(lines, "Liveness:", "http-get http://:80/ok delay=0s timeout=1s period=10s #success=1 #failure=3")
    assert has_line(lines, "Ready", "False", "ContainersNotReady", "web is not")
    assert has_line(lines, "Normal", "Started", "10s", "it runs")


def test_an_environment_variable_shows_the_name_of_a_secret_not_its_value() -> None:
    lines = pod.describe_pod(POD, [], now=60.0)
    assert has_line(lines, "PASSWORD:", "<set to the key 'k' in secret 's'>")
    assert has_line(lines, "Events:", "<none>")


def test_the_values_of_a_page_are_aligned() -> None:
    lines = pod.describe_pod(POD, [], now=60.0)
    starts = {line.index(value) for line, value in ((line, "web-1") for line in lines if line.startswith("Name:"))}
    starts |= {line.index("shop") for line in lines if line.startswith("Namespace:")}
    assert len(starts) == 1


def test_a_node_shows_the_sum_of_the_requests_of_its_pods() -> None:
    obj = {
        "metadata": {"name": "node-1", "labels": {"node-role.kubernetes.io/control-plane": ""}},
        "spec": {"taints": [{"key": "a", "effect": "NoSchedule"}], "unschedulable": True},
        "status": {"allocatable": {"cpu": "2", "memory": "128Mi"}},
    }
    done = {**POD, "status": {"phase": "Succeeded"}}
    lines = node.describe_node(obj, None, [POD, POD, done], [], now=60.0)
    assert has_line(lines, "Roles:", "control-plane")
    assert has_line(lines, "Taints:", "a:NoSchedule")
    assert has_line(lines, "Unschedulable:", "true")
    assert has_line(lines, "Non-terminated Pods (2 in total):")
    assert has_line(lines, "cpu", "1 (50%)", "0 (0%)")
    assert has_line(lines, "memory", "128Mi (100%)", "0 (0%)")


@pytest.mark.parametrize(
    ("fields", "cpu"),
    [
        ({"initContainers": [{"resources": {"requests": {"cpu": "300m"}}}]}, "500m"),
        ({"initContainers": [{"resources": {"requests": {"cpu": "300m"}}, "restartPolicy": "Always"}]}, "800m"),
        ({"overhead": {"cpu": "100m"}}, "600m"),
        ({"resources": {"requests": {"cpu": "900m"}}}, "900m"),
    ],
)
def test_a_node_counts_sidecars_overhead_and_pod_level_requests(fields, cpu) -> None:
    pods = [POD | {"spec": POD["spec"] | fields}]
    lines = node.describe_node({"metadata": {"name": "node-1"}, "spec": {}}, None, pods, [], 60.0)
    assert has_line(lines, "cpu", cpu, "0")


def test_a_service_shows_the_ready_addresses_of_each_port_and_counts_the_rest() -> None:
    obj = {
        "metadata": {"name": "web"},
        "spec": {"type": "ClusterIP", "ports": [{"name": "http", "port": 80, "targetPort": 8080}]},
    }
    endpoints = [{"addresses": [f"10.0.0.{number}"], "conditions": {"ready": number != 5}} for number in range(1, 14)]
    slices = [{"ports": [{"name": "http", "port": 8080}], "endpoints": endpoints}]
    lines = service.describe_service(obj, slices, [], now=0.0)
    endpoints_line = next(line for line in lines if line.startswith("Endpoints:"))
    assert "10.0.0.1:8080," in endpoints_line
    assert "10.0.0.5:8080" not in endpoints_line
    assert endpoints_line.endswith(" + 2 more...")
    assert has_line(lines, "TargetPort:", "8080/TCP")


def replica_set(name: str, revision: str) -> dict[str, Any]:
    metadata = {"name": name, "annotations": {"deployment.kubernetes.io/revision": revision}}
    return {"metadata": metadata, "spec": {"replicas": 2}, "status": {"replicas": 1}}


def test_a_deployment_shows_its_new_and_old_replica_sets() -> None:
    obj = {
        "kind": "Deployment",
        "metadata": {"name": "web", "annotations": {"deployment.kubernetes.io/revision": "2"}},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {"spec": {"containers": [CONTAINER]}},
        },
        "status": {"updatedReplicas": 1, "replicas": 2},
    }
    lines = workload.describe_workload(obj, [replica_set("old", "1"), replica_set("new", "2")], [], now=0.0)
    assert has_line(lines, "Replicas:", "2 desired | 1 updated | 2 total | 0 available | 0 unavailable")
    assert has_line(lines, "OldReplicaSets:", "old (1/2 replicas created)")
    assert has_line(lines, "NewReplicaSet:", "new (1/2 replicas created)")
    assert has_line(lines, "Selector:", "app=web")


def test_a_secret_shows_only_the_sizes_of_its_values() -> None:
    obj = {"kind": "Secret", "metadata": {"name": "s"}, "data": {"password": "c2VjcmV0"}}
    lines = generic.describe_object(obj, [], now=0.0)
    assert has_line(lines, "password:", "6 bytes")
    assert not any("c2VjcmV0" in line for line in lines)


def test_other_kinds_show_their_fields_and_keep_the_keys_of_maps() -> None:
    obj = {
        "kind": "X",
        "apiVersion": "x.io/v1",
        "metadata": {"name": "x"},
        "spec": {"maxReplicas": 3, "items": [{"a": 1}]},
        "data": {"aB": "c"},
    }
    lines = generic.describe_object(obj, [], now=0.0)
    assert has_line(lines, "Max Replicas:", "3")
    assert has_line(lines, "-", "A:", "1")
    assert has_line(lines, "aB:", "c")
