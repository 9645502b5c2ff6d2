"""Manifests for tests of controllers in a whole cluster."""

from typing import Any

from orchestrator.apimachinery.encoded import Object

LABELS = {"app": "web"}


def build_object(api_version: str, kind: str, name: str = "web", **spec: Any) -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def build_container(name: str = "main", image: str = "app:1", **requests: str) -> Object:
    return {"name": name, "image": image, "resources": {"requests": requests}}


def build_pod(name: str = "web", **spec: Any) -> Object:
    return build_object("v1", "Pod", name, **{"containers": [build_container()], **spec})


def build_workload(
    kind: str, name: str = "web", labels: Object = LABELS, pod: Object | None = None, **spec: Any
) -> Object:
    template = {"metadata": {"labels": labels}, "spec": build_pod(**pod or {})["spec"]}
    return build_object("apps/v1", kind, name, selector={"matchLabels": labels}, template=template, **spec)


def build_job(name: str = "web", **spec: Any) -> Object:
    return build_object("batch/v1", "Job", name, template={"spec": build_pod(restartPolicy="Never")["spec"]}, **spec)


def build_scalable_definition() -> Object:
    """The kind Proxy, whose plural cannot be guessed by appending an s."""
    scale = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"scale": scale}}
    return build_object(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        "proxies.example.com",
        group="example.com",
        scope="Namespaced",
        names={"plural": "proxies", "kind": "Proxy"},
        versions=[version],
    )
