"""The CustomResourceDefinitions of Gateway API."""

from typing import Any

GROUP = "gateway.networking.k8s.io"
KINDS = {"GatewayClass": "Cluster", "Gateway": "Namespaced", "HTTPRoute": "Namespaced", "ReferenceGrant": "Namespaced"}


def definition(kind: str, scope: str) -> dict[str, Any]:
    """A definition that takes any object of the kind."""
    plural = f"{kind.lower()}es" if kind.endswith("s") else f"{kind.lower()}s"
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {
        "name": "v1",
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": schema},
        "subresources": {"status": {}},
    }
    names = {"kind": kind, "plural": plural, "singular": kind.lower()}
    annotations = {"api-approved.kubernetes.io": "https://github.com/kubernetes-sigs/gateway-api/pull/891"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}", "annotations": annotations},
        "spec": {"group": GROUP, "scope": scope, "names": names, "versions": [version]},
    }
