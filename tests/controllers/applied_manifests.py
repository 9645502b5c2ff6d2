"""Manifests whose fields the server defaults, rewrites or merges, for tests of applies that change nothing."""

LABELS = {"app": "web"}
CONTAINER = {
    "name": "web",
    "image": "web:1",
    "args": ["--fast", ""],
    "ports": [{"containerPort": 80}, {"containerPort": 53, "protocol": "UDP"}],
    "env": [{"name": "B", "value": ""}, {"name": "A", "value": "1"}],
    "resources": {"requests": {"cpu": 0.5, "memory": "1024Mi"}},
}
TEMPLATE = {"metadata": {"labels": LABELS}, "spec": {"hostNetwork": False, "containers": [CONTAINER]}}
WORKLOAD = {"selector": {"matchLabels": LABELS}, "template": TEMPLATE}
CLAIM = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
NAMED = {"name": "web"}
RECOGNIZED = [
    {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": NAMED, "spec": WORKLOAD | {"replicas": 0}},
    {"apiVersion": "v1", "kind": "Service", "metadata": NAMED, "spec": {"selector": LABELS, "ports": ({"port": 80},)}},
    {"apiVersion": "v1", "kind": "Secret", "metadata": NAMED, "stringData": {"a": "ä", "empty": ""}},
    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": NAMED | {"labels": {}, "finalizers": ["example.com/a"]}},
]
"""The object alone shows that these manifests are applied."""
DEFAULTED = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "metadata": NAMED,
    "spec": WORKLOAD | {"replicas": 0, "volumeClaimTemplates": [CLAIM]},
}
"""The server adds defaults within a list that is replaced as a whole."""
KINDS = ("deployments.apps", "services", "secrets", "configmaps", "statefulsets.apps")
