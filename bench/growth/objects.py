"""Manifests of numbered applications."""

from typing import Any

Object = dict[str, Any]


def build_object(version: str, kind: str, name: str, *, metadata: Object | None = None, **fields: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def build_labels(number: int) -> dict[str, str]:
    """The labels of one release of a Helm chart. Only the second label distinguishes the applications."""
    return {
        "app.kubernetes.io/component": "server",
        "app.kubernetes.io/instance": f"app-{number}",
        "app.kubernetes.io/name": "shop",
    }


def build_selector(number: int) -> Object:
    return {"matchLabels": build_labels(number)}


def build_template(number: int, container: Object | None = None, **pod_spec: Any) -> Object:
    main = {"name": "main", "image": f"app:{number}", "resources": {"requests": {"cpu": "10m"}}, **(container or {})}
    return {"metadata": {"labels": build_labels(number)}, "spec": {"containers": [main], **pod_spec}}


def build_pod(number: int, container: Object | None = None, **pod_spec: Any) -> Object:
    return build_object("v1", "Pod", f"app-{number}", **build_template(number, container, **pod_spec))


def build_workload(kind: str, number: int, **spec: Any) -> Object:
    """Build a Deployment, ReplicaSet, StatefulSet or DaemonSet."""
    defaults = {"selector": build_selector(number), "template": build_template(number)}
    return build_object("apps/v1", kind, f"app-{number}", spec=defaults | spec)


def build_service(number: int, **spec: Any) -> Object:
    defaults = {"selector": build_labels(number), "ports": [{"port": 80}]}
    return build_object("v1", "Service", f"app-{number}", spec=defaults | spec)


def build_claim_spec(**spec: Any) -> Object:
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}, **spec}
