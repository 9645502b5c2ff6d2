"""The manifests of a scenario's workloads. Pure."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.testing.swarm.scenario import TIGHT_PODS, ScenarioWorkload

TIGHT_NAMESPACE = "tight"
CROWDED_NAMESPACE = "crowded"
HOST_PORT = 8080
TIGHT_REPLICAS = TIGHT_PODS + 3


def build_workload_manifests(workload: ScenarioWorkload) -> list[Object]:
    """The workload, and a Service unless it is a Job."""
    manifest = _build_workload_object(workload)
    return [manifest] if workload.kind == "Job" else [build_service(workload.name), manifest]


def _build_workload_object(workload: ScenarioWorkload) -> Object:
    labels = {"app": workload.name}
    template: dict[str, Any] = {"metadata": {"labels": labels}, "spec": {"containers": [_build_container(workload)]}}
    spec: dict[str, Any] = {"selector": {"matchLabels": labels}, "template": template}
    if workload.kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        spec = {"completions": workload.replicas, "parallelism": 2, "backoffLimit": 1000, "template": template}
        return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": workload.name}, "spec": spec}
    if workload.kind != "DaemonSet":
        spec["replicas"] = workload.replicas
    if workload.kind == "StatefulSet":
        spec["serviceName"] = workload.name
    return {"apiVersion": "apps/v1", "kind": workload.kind, "metadata": {"name": workload.name}, "spec": spec}


def _build_container(workload: ScenarioWorkload) -> Object:
    container: dict[str, Any] = {
        "name": "main",
        "image": f"app:{workload.version}",
        "resources": {"requests": {"cpu": f"{workload.cpu_millis}m"}},
    }
    if workload.probe:
        container["readinessProbe"] = {"httpGet": {"port": 80}, "periodSeconds": 1}
    return container


def build_service(name: str) -> Object:
    spec = {"selector": {"app": name}, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def build_crowded_manifests(nodes: int) -> list[Object]:
    """A Deployment with a host port and two pods more than there are nodes: two pods stay pending."""
    deployment = _build_workload_object(ScenarioWorkload("Deployment", "porter", nodes + 2))
    deployment["metadata"]["namespace"] = CROWDED_NAMESPACE
    container = deployment["spec"]["template"]["spec"]["containers"][0]
    container["ports"] = [{"containerPort": 80, "hostPort": HOST_PORT}]
    return [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": CROWDED_NAMESPACE}}, deployment]


def build_tight_manifests() -> list[Object]:
    """A Deployment that wants more pods than the quota of its namespace allows."""
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "few", "namespace": TIGHT_NAMESPACE},
        "spec": {"hard": {"pods": str(TIGHT_PODS)}},
    }
    deployment = _build_workload_object(ScenarioWorkload("Deployment", "greedy", TIGHT_REPLICAS))
    deployment["metadata"]["namespace"] = TIGHT_NAMESPACE
    return [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": TIGHT_NAMESPACE}}, quota, deployment]
