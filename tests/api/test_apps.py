"""Validation of workloads, in cases without a recorded answer of Kubernetes."""

import pytest

from orchestrator.api.groups.apps import set_stateful_set_defaults, validate_stateful_set
from orchestrator.apimachinery.encoded import Object
from tests.api.create_steps import simulate_create


def stateful_set(mounted: str) -> Object:
    labels = {"app": "db"}
    mounts = [{"name": mounted, "mountPath": "/data"}]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    obj: Object = {
        "metadata": {"name": "db", "namespace": "default"},
        "spec": {
            "serviceName": "db",
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "c", "image": "db", "volumeMounts": mounts}]},
            },
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        },
    }
    set_stateful_set_defaults(obj)
    return obj


def test_a_container_may_mount_a_claim_template() -> None:
    assert validate_stateful_set(stateful_set("data")) == []


def test_a_mount_without_volume_and_claim_template_is_refused() -> None:
    assert [error.field for error in validate_stateful_set(stateful_set("other"))] == [
        "spec.template.spec.containers[0].volumeMounts[0].name"
    ]


def host_network_spec(**port: int) -> Object:
    return {"hostNetwork": True, "containers": [{"name": "c", "image": "i", "ports": [{"containerPort": 80, **port}]}]}


def workload(kind: str, spec: Object) -> tuple[str, Object]:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": spec}
    if kind == "CronJob":
        spec["restartPolicy"] = "Never"
        return "batch/v1", {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": template}}}
    return "apps/v1", {"selector": {"matchLabels": {"a": "b"}}, "template": template}


@pytest.mark.parametrize("kind", ["Deployment", "ReplicaSet", "DaemonSet", "StatefulSet", "CronJob"])
def test_a_template_on_the_host_network_gets_no_host_port(kind: str) -> None:
    api_version, spec = workload(kind, host_network_spec())
    obj, errors = simulate_create({"metadata": {"name": "x"}, "spec": spec}, api_version, kind)
    template = obj["spec"]["jobTemplate"]["spec"]["template"] if kind == "CronJob" else obj["spec"]["template"]
    assert template["spec"]["containers"][0]["ports"] == [{"containerPort": 80, "protocol": "TCP"}]
    assert not errors


def test_a_pod_on_the_host_network_gets_its_host_port() -> None:
    obj, errors = simulate_create({"metadata": {"name": "x"}, "spec": host_network_spec()}, "v1", "Pod")
    assert obj["spec"]["containers"][0]["ports"] == [{"containerPort": 80, "protocol": "TCP", "hostPort": 80}]
    assert not errors


def test_a_host_port_on_the_host_network_is_that_of_the_container() -> None:
    body = {"metadata": {"name": "x"}, "spec": workload("Deployment", host_network_spec(hostPort=81))[1]}
    assert [str(error) for error in simulate_create(body, "apps/v1", "Deployment")[1]] == [
        "spec.template.spec.containers[0].ports[0].hostPort: Invalid value: 81: "
        "must match `containerPort` when `hostNetwork` is true"
    ]
