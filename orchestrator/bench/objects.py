"""The objects that the benchmark applies. A running pod takes about 2.8 KB, as in a small service."""

from orchestrator.apimachinery.encoded import Object

LOST_NODE_TOLERATION_SECONDS = 5
"""How long pods of the failure scenario stay on a node that is not ready. The default of Kubernetes is 300 s."""
_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


def build_pod_spec() -> Object:
    container = {
        "name": "web",
        "image": "registry.example.com/team/web:1.4.2",
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": "LOG_LEVEL", "value": "info"}, {"name": "REGION", "value": "eu-central"}],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}, "periodSeconds": 10},
    }
    return {"containers": [container]}


def build_deployment(name: str, replicas: int, *, fast_eviction: bool = False) -> Object:
    """Build the manifest of a Deployment. With ``fast_eviction`` its pods are evicted from a lost node after
    ``LOST_NODE_TOLERATION_SECONDS``."""
    spec = build_pod_spec()
    if fast_eviction:
        spec["tolerations"] = [
            {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": LOST_NODE_TOLERATION_SECONDS}
            for key in _TAINTS
        ]
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default", "labels": {"app": name}},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name, "tier": "front"}}, "spec": spec},
        },
    }


def build_pod(name: str) -> Object:
    labels = {"app": "churn", "tier": "front"}
    metadata = {"name": name, "namespace": "default", "labels": labels}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": build_pod_spec()}


def build_service(name: str, app: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"selector": {"app": app}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]},
    }
