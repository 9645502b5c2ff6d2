"""The dump of a real cluster as a starting state, and its audit log as a load."""

import json
from pathlib import Path
from typing import Any

import yaml

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.forks import recorded
from tests.embedding.manifests import WEB


def fingerprint(obj: Object) -> str:
    return f"{obj['kind']}/{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"


async def dump_sample_cluster() -> str:
    """The output of ``kubectl get -A -o yaml`` for a cluster in use."""
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
        await cluster.apply(WEB, namespace="shop")
        service = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
        await cluster.apply(
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": service}, namespace="shop"
        )
        job = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "work:1"}]}}}
        await cluster.apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "once"}, "spec": job})
        await cluster.wait("deployment/web", "Available", namespace="shop")
        await cluster.wait("job/once", "Complete")
        kinds = (
            "namespaces",
            "nodes",
            "pods",
            "services",
            "deployments",
            "replicasets",
            "jobs",
            "endpointslices",
            "serviceaccounts",
            "configmaps",
        )
        items: list[Any] = [
            json.loads(json.dumps(obj)) for kind in kinds for obj in await cluster.list(kind, namespace=None)
        ]
    return yaml.safe_dump({"apiVersion": "v1", "kind": "List", "items": items})


async def test_a_dump_is_restored(tmp_path: Path) -> None:
    path = tmp_path / "dump.yaml"
    path.write_text(await dump_sample_cluster())
    dump = recorded.load(path)
    assert len(dump) > 15
    names = {fingerprint(obj) for obj in recorded.select_user_objects(dump)}
    assert {"Deployment/shop/web", "Service/shop/web", "Job/default/once", "Namespace//shop"} <= names
    assert not any(name.startswith(("Pod/", "ReplicaSet/")) for name in names)
    for obj in dump:
        if obj["kind"] == "Node":
            obj["metadata"]["labels"]["zone"] = "a"
            obj["status"]["capacity"]["cpu"] = obj["status"]["allocatable"]["cpu"] = "7"
            obj["spec"]["taints"] = [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    async with Cluster(nodes=0, seed=2) as cluster:
        assert await recorded.restore(cluster, dump) == []
        await cluster.wait("deployment/web", "Available", namespace="shop")
        await cluster.wait("job/once", "Complete")
        nodes = await cluster.list("nodes", zone="a")
        assert [(node.metadata.name, node.status.allocatable.cpu) for node in nodes] == [
            ("node-1", "7"),
            ("node-2", "7"),
        ]
        assert not any(node.spec.get("taints") for node in nodes)


def audit_event(timestamp: str, verb: str, body: Object | None, **fields: Any) -> str:
    record = {
        "stage": "ResponseComplete",
        "verb": verb,
        "user": {"username": "alice"},
        "objectRef": {"resource": "configmaps", "namespace": "default", "name": "c", "apiVersion": "v1"},
        "requestReceivedTimestamp": timestamp,
        "responseStatus": {"code": 200},
        "requestObject": body,
        **fields,
    }
    return json.dumps(record)


async def test_an_audit_log_is_replayed_at_its_original_intervals() -> None:
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "c", "namespace": "default"},
        "data": {"n": "1"},
    }
    lines = [
        audit_event("2026-05-01T10:00:00.000000Z", "create", config_map),
        audit_event("2026-05-01T10:00:01.000000Z", "update", config_map, user={"username": "system:kube-scheduler"}),
        audit_event("2026-05-01T10:10:00.000000Z", "patch", {"data": {"n": "2"}}),
        audit_event("2026-05-01T10:20:00.000000Z", "delete", None, responseStatus={"code": 404}),
    ]
    actions = list(recorded.audited(lines))
    assert [(action.at, action.verb) for action in actions] == [(0.0, "create"), (600.0, "patch")]
    async with Cluster(nodes=1, seed=1) as cluster:
        began = cluster.system.clock.monotonic()
        assert await recorded.replay(cluster, actions) == []
        assert (await cluster.get("configmap/c")).data.n == "2"
        assert 600.0 <= cluster.system.clock.monotonic() - began < 601.0
        (failure,) = await recorded.replay(cluster, actions[:1])
        assert "already exists" in failure.reason


def object_ref(resource: str, name: str = "", subresource: str = "", group: str = "apps") -> Object:
    ref = {"resource": resource, "namespace": "default", "name": name, "apiGroup": group, "apiVersion": "v1"}
    return {"objectRef": ref | ({"subresource": subresource} if subresource else {})}


TWO_CONTAINER_DEPLOYMENT: Object = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "two", "namespace": "default"},
    "spec": {
        "selector": {"matchLabels": {"app": "two"}},
        "template": {
            "metadata": {"labels": {"app": "two"}},
            "spec": {"containers": [{"name": "a", "image": "a:1"}, {"name": "b", "image": "b:1"}]},
        },
    },
}
NOW = "2026-05-01T10:00:00.000000Z"


async def test_patches_are_replayed_as_the_client_meant_them() -> None:
    image = {"spec": {"template": {"spec": {"containers": [{"name": "b", "image": "b:2"}]}}}}
    finalizers = {"metadata": {"finalizers": ["example.com/a"]}}
    labels = [{"op": "add", "path": "/metadata/labels", "value": {"a": "b"}}]
    deployment = TWO_CONTAINER_DEPLOYMENT | {
        "metadata": {**TWO_CONTAINER_DEPLOYMENT["metadata"], "finalizers": ["example.com/a", "example.com/b"]}
    }
    lines = [
        audit_event(NOW, "create", deployment, **object_ref("deployments", "two")),
        audit_event(NOW, "patch", image, **object_ref("deployments", "two")),
        audit_event(NOW, "patch", finalizers, **object_ref("deployments", "two")),
        audit_event(NOW, "patch", labels, **object_ref("deployments", "two")),
    ]
    async with Cluster(nodes=0, seed=1) as cluster:
        assert await recorded.replay(cluster, recorded.audited(lines)) == []
        stored = await cluster.get("deployment/two")
    assert [container.image for container in stored.spec.template.spec.containers] == ["a:1", "b:2"]
    assert (stored.metadata.finalizers, stored.metadata.labels) == (["example.com/a"], {"a": "b"})


async def test_subresources_custom_objects_and_collections_are_replayed() -> None:
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "limits.example.com"},
        "spec": {
            "group": "example.com",
            "scope": "Namespaced",
            "names": {"plural": "limits", "kind": "Limit"},
            "versions": [
                {
                    "name": "v1",
                    "served": True,
                    "storage": True,
                    "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
                }
            ],
        },
    }
    limit = {"apiVersion": "example.com/v1", "kind": "Limit", "metadata": {"name": "a", "namespace": "default"}}
    scale = {
        "apiVersion": "autoscaling/v1",
        "kind": "Scale",
        "metadata": {"name": "two", "namespace": "default", "uid": "old"},
        "spec": {"replicas": 5},
    }
    query = {"requestURI": "/apis/apps/v1/namespaces/default/deployments?labelSelector=app%3Dother"}
    lines = [
        audit_event(NOW, "create", limit, **object_ref("limits", "a", group="example.com")),
        audit_event(NOW, "patch", {"size": 2}, **object_ref("limits", "a", group="example.com")),
        audit_event(NOW, "create", TWO_CONTAINER_DEPLOYMENT, **object_ref("deployments", "two")),
        audit_event(NOW, "update", scale, **object_ref("deployments", "two", "scale")),
        audit_event(NOW, "deletecollection", None, **object_ref("deployments"), **query),
        audit_event(
            NOW, "deletecollection", {"propagationPolicy": "Orphan"}, **object_ref("limits", group="example.com")
        ),
    ]
    async with Cluster(nodes=0, seed=1) as cluster:
        await cluster.apply(definition)
        await cluster.wait("crd/limits.example.com", "Established")
        assert await recorded.replay(cluster, list(recorded.audited(lines))[:5]) == []
        assert (await cluster.get("limit/a"))["size"] == 2
        assert (await cluster.get("deployment/two")).spec.replicas == 5
        assert await recorded.replay(cluster, list(recorded.audited(lines))[5:]) == []
        assert await cluster.list("limits") == []
