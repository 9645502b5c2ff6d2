"""The objects that the benchmarks of reads list. No two objects have the same metadata, spec or status."""

from hashlib import sha256
from typing import Any

TOKEN_SOURCES = [
    {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
    {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
    {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": {"fieldPath": "metadata.namespace"}}]}},
]
POD_CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")


def build_pod(number: int) -> dict[str, Any]:
    """A running pod with a token volume. No scheduler or kubelet touches the pod, so its creator writes the status."""
    digest = sha256(b"%d" % number).hexdigest()
    container = {
        "name": "main",
        "image": f"registry.example.com/app-{number}:1.4.2",
        "env": [{"name": "SHARD", "value": str(number)}],
        "ports": [{"containerPort": 8080}],
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "128Mi"}},
        "volumeMounts": [{"name": f"token-{digest[:5]}", "mountPath": "/var/run/secrets/token", "readOnly": True}],
    }
    spec = {
        "containers": [container],
        "volumes": [{"name": f"token-{digest[:5]}", "projected": {"sources": TOKEN_SOURCES}}],
        "automountServiceAccountToken": False,
        "serviceAccountName": "default",
        "schedulerName": "none",
    }
    started, address = f"2026-01-01T00:{number // 60 % 60:02}:{number % 60:02}Z", f"10.244.{number >> 8}.{number % 256}"
    container_status = {
        "name": "main",
        "image": container["image"],
        "imageID": f"registry.example.com/app-{number}@sha256:{digest}",
        "containerID": f"containerd://{digest[::-1]}",
        "state": {"running": {"startedAt": started}},
        "ready": True,
        "started": True,
    }
    status = {
        "phase": "Running",
        "conditions": [{"type": name, "status": "True", "lastTransitionTime": started} for name in POD_CONDITIONS],
        "podIP": address,
        "podIPs": [{"ip": address}],
        "startTime": started,
        "containerStatuses": [container_status],
    }
    metadata = {"name": f"app-{number}-{digest[:5]}", "labels": {"app": f"app-{number}", "revision": digest[:10]}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}


def build_route(number: int) -> dict[str, Any]:
    """A custom object of the definition in ``examples/bench``, which has defaults."""
    rules = [{"path": f"/{number}/{rule}", "service": f"app-{number}"} for rule in range(6)]
    spec = {"host": f"app-{number}.example.com", "rules": rules}
    return {"apiVersion": "bench.example.com/v1", "kind": "Route", "metadata": {"name": f"app-{number}"}, "spec": spec}
