"""Short histories, each of which ends with a change that a component could easily miss."""

from base64 import b64encode
from collections import Counter

import pytest

from orchestrator import Cluster
from tests.histories.edits import KINDS, THEMES, Edit, end_faults, perform_edit
from tests.histories.objects import ZONE
from tests.histories.simulation import find_differences


def apply(resource, name="a", metadata=(), **fields):
    kind = KINDS[resource]
    metadata = {"name": name, **({"namespace": "east"} if kind.namespaced else {}), **dict(metadata)}
    return change(
        "apply", resource, {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, **fields}
    )


def change(verb, resource, argument=None):
    """Changes the first object of the resource, and waits until all effects have ended."""
    return Edit(verb, resource, 0, argument, 12)


def hide_lifetime(resource, cause):
    """The object that ``cause`` creates is deleted again while the watches of its resource get no events."""
    return [
        Edit("blind", resource, 0, None, 1),
        cause,
        change("delete", resource, "Background"),
    ]


def relabel(resource, labels):
    return change("patch", resource, {"metadata": {"labels": labels}})


def apply_secret(name="a", text=b"certificate 1"):
    return apply("secrets", name, data=dict.fromkeys(("tls.crt", "tls.key"), b64encode(text).decode()))


def apply_ingress(name="a"):
    spec = {"defaultBackend": {"service": {"name": "a", "port": {"number": 80}}}}
    return apply("ingresses", name, spec=spec | {"tls": [{"hosts": ["shop.test"], "secretName": name}]})


def apply_service(name="a", **spec):
    return apply("services", name, spec={"selector": LABELS, "ports": [{"port": 80}], **spec})


def apply_pod(name="a", cpu="1", **spec):
    containers = [{"name": "main", "image": "lingering", "resources": {"requests": {"cpu": cpu}}}]
    return apply("pods", name, {"labels": LABELS}, spec={"containers": containers, **spec})


def apply_node(name="a", cpu="2"):
    return apply("nodes", name, {"labels": {ZONE: name}}, status={"capacity": {"cpu": cpu}})


LABELS = {"team": "red"}
ACCESS = {"accessModes": ["ReadWriteOnce"], "storageClassName": "a"}
TEMPLATE = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "main", "image": "server"}]}}
WORKLOAD = {"selector": {"matchLabels": LABELS}, "template": TEMPLATE}
LISTENER = {"name": "https", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "a"}]}}
GATEWAY = [apply_secret(), apply("gateways", spec={"gatewayClassName": "podium", "listeners": [LISTENER]})]
INGRESS = [apply_secret(), apply_ingress()]
BACKEND = [apply_node(), apply_pod()]
HISTORIES = {
    "ingresses: an Opaque Secret is renewed": [*INGRESS, apply_secret(text=b"certificate 2")],
    "ingresses: two Ingresses have one host": [apply_secret("b", b"certificate 2"), apply_ingress("b"), *INGRESS],
    "ingresses: an Ingress begins to terminate": [*INGRESS, change("hold", "ingresses")],
    "ingresses: the status is removed": [*INGRESS, change("patch", "ingresses", {"status": {"loadBalancer": None}})],
    "gateways: an Opaque Secret is renewed": [*GATEWAY, apply_secret(text=b"certificate 2")],
    "gateways: the EndpointSlice is deleted": [*GATEWAY, change("delete", "endpointslices", "Background")],
    "gateways: the port of the Service is changed": [
        *GATEWAY,
        change("patch", "services", {"spec": {"ports": [{"name": "other", "port": 1}]}}),
    ],
    "gateways: no watch shows the Service": [apply_secret(), *hide_lifetime("services", GATEWAY[1])],
    "gateways: no watch shows the EndpointSlice": [apply_secret(), *hide_lifetime("endpointslices", GATEWAY[1])],
    "services: no watch shows the Endpoints": hide_lifetime("endpoints", apply_service()),
    "services: no watch shows the EndpointSlice": hide_lifetime("endpointslices", apply_service()),
    "workloads: no watch shows the pod of a ReplicaSet": hide_lifetime("pods", apply("replicasets", spec=WORKLOAD)),
    "workloads: no watch shows the ReplicaSet": hide_lifetime("replicasets", apply("deployments", spec=WORKLOAD)),
    "sets: no watch shows the pod of a StatefulSet": hide_lifetime("pods", apply("statefulsets", spec=WORKLOAD)),
    "gateways: the status is removed": [*GATEWAY, change("patch", "gateways", {"status": {"conditions": []}})],
    "services: a Service goes to another proxy": [
        apply_service(selector={}),
        apply(
            "endpointslices",
            metadata={"labels": {"kubernetes.io/service-name": "a"}},
            addressType="IPv4",
            ports=[{"port": 80}],
            endpoints=[{"addresses": ["198.51.100.1"]}],
        ),
        relabel("services", {"service.kubernetes.io/service-proxy-name": "other"}),
    ],
    "services: two Services claim one address": [
        *BACKEND,
        apply_service("b", externalIPs=["203.0.113.1"], ports=[{"port": 80, "targetPort": 81}]),
        apply_service("a", externalIPs=["203.0.113.1"]),
    ],
    "services: a client's node moves to another zone": [
        *map(apply_node, "abc"),
        *(apply_pod(name, nodeName=name) for name in "abc"),
        apply_service(trafficDistribution="PreferSameZone"),
        relabel("services", LABELS),
        relabel("nodes", {ZONE: "c"}),
    ],
    "volumes: the class that delays a binding is deleted": [
        apply("storageclasses", provisioner="kubernetes.io/no-provisioner", volumeBindingMode="WaitForFirstConsumer"),
        apply("persistentvolumes", spec={"capacity": {"storage": "1Gi"}, "hostPath": {"path": "/srv"}, **ACCESS}),
        apply("persistentvolumeclaims", spec={"resources": {"requests": {"storage": "1Gi"}}, **ACCESS}),
        change("delete", "storageclasses", "Background"),
    ],
    "volumes: a class is created for a claim that names its provisioner": [
        apply_node(),
        apply(
            "persistentvolumeclaims",
            metadata={"annotations": {"volume.kubernetes.io/storage-provisioner": "podium.io/local"}},
            spec={"resources": {"requests": {"storage": "1Gi"}}, **ACCESS},
        ),
        apply("storageclasses", provisioner="podium.io/local"),
    ],
    "placement: a resize is deferred": [
        apply_node(cpu="1"),
        apply_pod(cpu="100m"),
        apply_pod("b", "500m"),
        change("resize", "pods", "1"),
    ],
    "placement: a pod is resized after its deadline": [
        apply_node(),
        apply_pod(activeDeadlineSeconds=1, terminationGracePeriodSeconds=100_000),
        change("resize", "pods", "50m"),
    ],
    "placement: a node loses its containers": [*BACKEND, change("recreate", "nodes", "seen")],
    "placement: a nominated node is deleted": [
        apply_node(),
        apply_pod(terminationGracePeriodSeconds=100_000),
        apply_pod("b", "2", priorityClassName="c"),
        apply_node("b", cpu="1"),
        Edit("delete", "nodes", 0, "Background"),
    ],
    **{
        f"sets: an orphaned revision appears beside {resource}": [
            apply(resource, spec={"selector": {"matchLabels": LABELS}, "template": TEMPLATE}),
            apply("controllerrevisions", metadata={"labels": LABELS}, revision=0, data={}),
        ]
        for resource in ("statefulsets", "daemonsets")
    },
    "devices: the claim of a running pod is orphaned": [
        apply_node(),
        apply("resourceclaimtemplates", spec={"spec": {"devices": {}}}),
        apply_pod(resourceClaims=[{"name": "card", "resourceClaimTemplateName": "a"}]),
        change("patch", "resourceclaims", {"metadata": {"ownerReferences": None}}),
    ],
    "workloads: a pod outlives its grace period": [
        apply("resourcequotas", spec={"hard": {"pods": "9"}}),
        apply_pod(nodeName="lost", terminationGracePeriodSeconds=2)._replace(pause_seconds=0),
        Edit("delete", "pods", 0, "Background"),
    ],
    "workloads: a terminating ReplicaSet loses its labels": [
        apply("deployments", spec={"selector": {"matchLabels": LABELS}, "template": TEMPLATE}),
        change("hold", "replicasets"),
        relabel("replicasets", {"team": None}),
    ],
}


def play(name):
    events = Counter()
    differences = find_differences(list(THEMES).index(name.partition(":")[0]), HISTORIES[name], events)
    assert not events["refused edit"]
    return differences


@pytest.mark.parametrize("name", HISTORIES)
def test_a_restart_changes_nothing(name):
    assert play(name) == {}


def test_a_missed_change_is_a_difference(monkeypatch):
    monkeypatch.setattr("orchestrator.network.changes.ChangeLog.follow_lookups", lambda *_: lambda old, new: ())
    assert list(play("ingresses: an Opaque Secret is renewed")) == ["certificates shop.test certificate"]


async def test_a_dependent_is_collected_although_no_watch_has_shown_its_owner():
    async with Cluster(0, clock="virtual") as cluster:
        await perform_edit(cluster, change("blind", "configmaps"))
        owner = await cluster.client.create(KINDS["configmaps"], {"metadata": {"name": "owner"}}, "default")
        references = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}]
        dependent = {"metadata": {"name": "dependent", "ownerReferences": references}}
        await cluster.client.create(KINDS["serviceaccounts"], dependent, "default")
        await cluster.advance(1)
        await cluster.delete("configmap/owner")
        await end_faults(cluster)
        await cluster.advance(20)
        assert await cluster.find("serviceaccount/dependent") is None
