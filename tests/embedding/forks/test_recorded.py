"""The dump of a real cluster as a starting state, and its audit log as a load."""

from __future__ import annotations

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


async def dumped() -> str:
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
    path.write_text(await dumped())
    dump = recorded.load(path)
    assert len(dump) > 15
    names = {fingerprint(obj) for obj in recorded.select_user_objects(dump)}
    assert {"Deployment/shop/web", "Service/shop/web", "Job/default/once", "Namespace//shop"} <= names
    assert not any(name.startswith(("Pod/", "ReplicaSet/")) for name in names)
    for held in dump:
        if held["kind"] == "Node":
            held["metadata"]["labels"]["zone"] = "a"
            held["status"]["capacity"]["cpu"] = held["status"]["allocatable"]["cpu"] = "7"
            held["spec"]["taints"] = [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    async with Cluster(nodes=0, seed=2) as cluster:
        assert await recorded.restore(cluster, dump) == []
        await cluster.wait("deployment/web", "Available", namespace="shop")
        await cluster.wait("job/once", "Complete")
        nodes = await cluster.list("nodes", zone="a")
        assert [(held.metadata.name, held.status.allocatable.cpu) for held in nodes] == [
            ("node-1", "7"),
            ("node-2", "7"),
        ]
        assert not any(held.spec.get("taints") for held in nodes)


def event(at: str, verb: str, body: Object | None, **more: Any) -> str:
    held = {
        "stage": "ResponseComplete",
        "verb": verb,
        "user": {"username": "alice"},
        "objectRef": {"resource": "configmaps", "namespace": "default", "name": "c", "apiVersion": "v1"},
        "requestReceivedTimestamp": at,
        "responseStatus": {"code": 200},
        "requestObject": body,
        **more,
    }
    return json.dumps(held)


async def test_an_audit_log_is_replayed_at_its_original_intervals() -> None:
    made = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "c", "namespace": "default"},
        "data": {"n": "1"},
    }
    lines = [
        event("2026-05-01T10:00:00.000000Z", "create", made),
        event("2026-05-01T10:00:01.000000Z", "update", made, user={"username": "system:kube-scheduler"}),
        event("2026-05-01T10:10:00.000000Z", "patch", {"data": {"n": "2"}}),
        event("2026-05-01T10:20:00.000000Z", "delete", None, responseStatus={"code": 404}),
    ]
    acts = list(recorded.audited(lines))
    assert [(act.at, act.verb) for act in acts] == [(0.0, "create"), (600.0, "patch")]
    async with Cluster(nodes=1, seed=1) as cluster:
        began = cluster.system.clock.monotonic()
        assert await recorded.replay(cluster, acts) == []
        assert (await cluster.get("configmap/c")).data.n == "2"
        assert 600.0 <= cluster.system.clock.monotonic() - began < 601.0
        (again,) = await recorded.replay(cluster, acts[:1])
        assert "already exists" in again.reason


def on(resource: str, name: str = "", subresource: str = "", group: str = "apps") -> Object:
    ref = {"resource": resource, "namespace": "default", "name": name, "apiGroup": group, "apiVersion": "v1"}
    return {"objectRef": ref | ({"subresource": subresource} if subresource else {})}


TWO: Object = {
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
    held = {"metadata": {"finalizers": ["example.com/a"]}}
    labels = [{"op": "add", "path": "/metadata/labels", "value": {"a": "b"}}]
    made = TWO | {"metadata": {**TWO["metadata"], "finalizers": ["example.com/a", "example.com/b"]}}
    lines = [
        event(NOW, "create", made, **on("deployments", "two")),
        event(NOW, "patch", image, **on("deployments", "two")),
        event(NOW, "patch", held, **on("deployments", "two")),
        event(NOW, "patch", labels, **on("deployments", "two")),
    ]
    async with Cluster(nodes=0, seed=1) as cluster:
        assert await recorded.replay(cluster, recorded.audited(lines)) == []
        found = await cluster.get("deployment/two")
    assert [one.image for one in found.spec.template.spec.containers] == ["a:1", "b:2"]
    assert (found.metadata.finalizers, found.metadata.labels) == (["example.com/a"], {"a": "b"})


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
        event(NOW, "create", limit, **on("limits", "a", group="example.com")),
        event(NOW, "patch", {"size": 2}, **on("limits", "a", group="example.com")),
        event(NOW, "create", TWO, **on("deployments", "two")),
        event(NOW, "update", scale, **on("deployments", "two", "scale")),
        event(NOW, "deletecollection", None, **on("deployments"), **query),
        event(NOW, "deletecollection", {"propagationPolicy": "Orphan"}, **on("limits", group="example.com")),
    ]
    async with Cluster(nodes=0, seed=1) as cluster:
        await cluster.apply(definition)
        await cluster.wait("crd/limits.example.com", "Established")
        assert await recorded.replay(cluster, list(recorded.audited(lines))[:5]) == []
        assert (await cluster.get("limit/a"))["size"] == 2
        assert (await cluster.get("deployment/two")).spec.replicas == 5
        assert await recorded.replay(cluster, list(recorded.audited(lines))[5:]) == []
        assert await cluster.list("limits") == []
