"""Cases in which admission, controllers, the scheduler and kubelets process the largest pods and workloads."""

from collections.abc import Callable
from typing import Any

from bench.stalls.cases import Calls, HttpCall, build_config_map, build_path, case, create_namespace
from bench.stalls.webhook import start_webhook
from orchestrator.api.pod import size_limits

WEBHOOK_PATH = "/apis/admissionregistration.k8s.io/v1/{}webhookconfigurations"
AUDITED_NAMESPACE = "audited"
"""The daemon's audit policy records the bodies of requests and responses in this namespace."""

SpecBuilder = Callable[[int], dict[str, Any]]


def build_container(name: str = "c", **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "i", **fields}


def with_variables(size: int) -> dict[str, Any]:
    return {"containers": [build_container(env=[{"name": f"E{number}", "value": "a"} for number in range(size)])]}


def with_containers(size: int) -> dict[str, Any]:
    env = [{"name": f"E{number}", "value": "$(E0)"} for number in range(50)]
    return {"containers": [build_container(f"c{number}", env=env) for number in range(size)]}


def with_volumes(size: int) -> dict[str, Any]:
    mounts = [{"name": f"v{number}", "mountPath": f"/v{number}"} for number in range(size)]
    volumes = [{"name": f"v{number}", "emptyDir": {}} for number in range(size)]
    return {"containers": [build_container(volumeMounts=mounts)], "volumes": volumes}


def with_host_ports(size: int) -> dict[str, Any]:
    ports = [{"containerPort": port, "hostPort": port} for port in range(size, 2 * size)]
    return {"containers": [build_container(ports=ports)]}


def with_tolerations(size: int) -> dict[str, Any]:
    tolerations = [{"key": f"k{number}", "operator": "Exists"} for number in range(size)]
    return {"containers": [build_container()], "tolerations": tolerations}


def with_affinity_terms(size: int) -> dict[str, Any]:
    terms = [{"topologyKey": "zone", "labelSelector": {"matchLabels": {"k": f"v{number}"}}} for number in range(size)]
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    return {"containers": [build_container()], "affinity": affinity}


@case("pod: affinity terms", size_limits.MAX_PLACEMENT_FIELDS // 4 - 1, with_affinity_terms)
@case("pod: tolerations", size_limits.MAX_TOLERATIONS - 2, with_tolerations)
@case("pod: host ports", size_limits.MAX_PORTS, with_host_ports)
@case("pod: volumes", size_limits.MAX_VOLUMES - 1, with_volumes)
@case("pod: containers", size_limits.MAX_CONTAINERS, with_containers)
@case("pod: variables", 35_000, with_variables)
def create_pod(name: str, size: int, build_spec: SpecBuilder) -> Calls:
    yield HttpCall("POST", build_path(name, "pods"), {"metadata": {"name": "a"}, "spec": build_spec(size)})


@case("Job: variables", 30_000, "batch/v1", "jobs")
@case("DaemonSet: variables", 30_000, "apps/v1", "daemonsets")
@case("StatefulSet: variables", 30_000, "apps/v1", "statefulsets")
@case("Deployment: variables", 30_000, "apps/v1", "deployments")
def create_workload(name: str, size: int, api_version: str, resource: str) -> Calls:
    template = {"metadata": {"labels": {"app": "a"}}, "spec": with_variables(size)}
    spec: dict[str, Any] = {"template": template}
    if resource == "jobs":
        template["spec"]["restartPolicy"] = "Never"
    else:
        spec["selector"] = {"matchLabels": {"app": "a"}}
    path = f"/apis/{api_version}/namespaces/{name}/{resource}"
    yield HttpCall("POST", path, {"metadata": {"name": "a"}, "spec": spec})


@case("Deployment: replicas with 1,000 variables", 100)
def create_replicas(name: str, size: int) -> Calls:
    template = {"metadata": {"labels": {"app": "a"}}, "spec": with_variables(1000)}
    spec = {"replicas": size, "selector": {"matchLabels": {"app": "a"}}, "template": template}
    yield HttpCall("POST", f"/apis/apps/v1/namespaces/{name}/deployments", {"metadata": {"name": "a"}, "spec": spec})


@case("quota: containers of a pod", size_limits.MAX_CONTAINERS)
def create_pod_with_quota(name: str, size: int) -> Calls:
    quota = {"metadata": {"name": "a"}, "spec": {"hard": {"pods": "5", "requests.cpu": "1000"}}}
    yield HttpCall("POST", build_path(name, "resourcequotas"), quota)
    resources = {"requests": {"cpu": "1m"}}
    containers = [build_container(f"c{number}", resources=resources) for number in range(size)]
    spec = {"containers": containers, "schedulerName": "none"}
    yield HttpCall("POST", build_path(name, "pods"), {"metadata": {"name": "a"}, "spec": spec})


@case("audit of request and response: keys", 120_000)
def create_audited_object(name: str, size: int) -> Calls:
    yield create_namespace(AUDITED_NAMESPACE)
    yield HttpCall("POST", build_path(AUDITED_NAMESPACE, "configmaps"), build_config_map(name, size))


@case("validating webhook: keys", 120_000, "validating")
@case("mutating webhook: keys", 120_000, "mutating")
def create_with_webhook(name: str, size: int, phase: str) -> Calls:
    url, ca_bundle = start_webhook()
    webhook = {
        "name": "bench.podium.test",
        "clientConfig": {"url": f"{url}/{phase}", "caBundle": ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "timeoutSeconds": 30,
    }
    yield HttpCall("POST", WEBHOOK_PATH.format(phase), {"metadata": {"name": name}, "webhooks": [webhook]})
    yield HttpCall("POST", build_path(name, "configmaps"), build_config_map("a", size))
