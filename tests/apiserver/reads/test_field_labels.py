"""The field selectors of built-in kinds are those of Kubernetes."""

import pytest

from orchestrator import Cluster, StatusError
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.reads.selectable_fields import FIELD_LABELS
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.client.protocol import Options


@pytest.mark.parametrize(
    ("group", "kind", "label", "message"),
    [
        ("", "Node", "metadata.namespace", "field label not supported"),
        ("", "Namespace", "name", "field label not supported"),
        ("apps", "ReplicaSet", "status.replicas", "is not a known field selector"),
        ("events.k8s.io", "Event", "involvedObject.name", "field label not supported: involvedObject.name"),
        ("events.k8s.io", "Event", "source", "field label not supported"),
        ("resource.k8s.io", "ResourceSlice", "metadata.namespace", "field label not supported"),
    ],
)
def test_a_label_that_kubernetes_lacks_is_refused(group, kind, label, message):
    with pytest.raises(StatusError, match=message):
        parse_selectors(load_schema().kind(group, "v1", kind), Options(field_selector=f"{label}=a"))


@pytest.mark.parametrize(("group", "kind"), FIELD_LABELS)
def test_every_label_reads_a_field(group, kind):
    fields = rules_of(load_schema().kind(group, "v1", kind)).fields({"metadata": {}})
    # Kubernetes accepts status.podIPs, but gives it no value.
    assert set(FIELD_LABELS[group, kind].values()) - {"status.podIPs"} <= set(fields)


async def test_slices_are_selected_by_pool_and_pods_by_the_old_name_of_their_node():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        for name in ("east", "west"):
            spec = {"driver": "gpu.example.com", "allNodes": True, "pool": {"name": name, "resourceSliceCount": 1}}
            head = {"metadata": {"name": name}}
            await cluster.apply(head | {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "spec": spec})
            spec = {"nodeName": name, "containers": [{"name": "main", "image": "app"}]}
            await cluster.apply(head | {"apiVersion": "v1", "kind": "Pod", "spec": spec})
        for kind, fields in (("resourceslices", "spec.pool.name=east"), ("pods", "spec.host=east")):
            assert [obj.metadata.name for obj in await cluster.list(kind, fields=fields)] == ["east"]
        assert await cluster.list("pods", fields="spec.nodeName=west,spec.nodeName=east") == []
