"""The default roles and bindings: those of Kubernetes, from ``default_roles.json``, and a role for the metrics API."""

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

import orjson

from orchestrator.api.features.gated_roles import select_gated_items
from orchestrator.api.features.selection import Features
from orchestrator.api.generated import read_generated_file
from orchestrator.apimachinery.encoded import Object

RBAC = "rbac.authorization.k8s.io"
AUTO_UPDATE = "rbac.authorization.kubernetes.io/autoupdate"
"""Unless this annotation is "false", each start of the server completes a default role or binding."""
METRICS_READER: Object = {
    "kind": "ClusterRole",
    "name": "podium:metrics-reader",
    "labels": {f"{RBAC}/aggregate-to-view": "true"},
    "rules": [{"apiGroups": ["metrics.k8s.io"], "resources": ["pods", "nodes"], "verbs": ["get", "list", "watch"]}],
}
"""On Kubernetes, metrics-server installs such a role."""


def build_roles_and_bindings(features: Features | None = None) -> list[Object]:
    """Aggregated roles have their complete rules, so that they work without the aggregation controller."""
    features = features or Features()
    objects: list[Object] = orjson.loads(_encode_roles_and_bindings(features.minor, features.gates))
    return objects


@lru_cache(maxsize=1)
def _encode_roles_and_bindings(minor: int, gates: frozenset[str]) -> bytes:
    """The result is JSON, so that the clusters of a process share no object."""
    defaults = orjson.loads(read_generated_file("default_roles.json", minor))
    objects = [_build_rbac_object(**facts) for facts in (*select_gated_items(defaults, gates), METRICS_READER)]
    for obj in objects:
        if "aggregationRule" in obj:
            obj["rules"] = list(_iter_aggregated_rules(obj, objects))
    return orjson.dumps(objects)


def _build_rbac_object(name: str, namespace: str = "", labels: Object | None = None, **fields: Any) -> Object:
    metadata = {
        "name": name,
        **({"namespace": namespace} if namespace else {}),
        "annotations": {AUTO_UPDATE: "true"},
        "labels": {"kubernetes.io/bootstrapping": "rbac-defaults", **(labels or {})},
    }
    return {"apiVersion": f"{RBAC}/v1", "metadata": metadata, **fields}


def _iter_aggregated_rules(role: Object, objects: list[Object]) -> Iterator[Object]:
    [selector] = role["aggregationRule"]["clusterRoleSelectors"]
    [label] = selector["matchLabels"]
    parts = {obj["metadata"]["name"]: obj for obj in objects if label in obj["metadata"]["labels"]}
    for _, part in sorted(parts.items()):
        yield from _iter_aggregated_rules(part, objects) if "aggregationRule" in part else part["rules"]
