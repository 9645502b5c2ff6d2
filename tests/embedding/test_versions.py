"""Clusters with other Kubernetes versions and feature gates, side by side and after a restart."""

import datetime

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import DEVICETAINTRULES
from orchestrator.cluster.errors import ConfigError
from orchestrator.embedding.objects.changes import read_revisions
from orchestrator.pki.certificates import make_ca
from tests.embedding.manifests import WEB
from tests.support.polling import wait_until

SIGNALLED = """
apiVersion: v1
kind: Pod
metadata: {name: p, labels: {round: "%s"}}
spec:
  os: {name: linux}
  hostnameOverride: other
  containers:
  - name: c
    image: app:%s
    lifecycle: {stopSignal: SIGUSR1}
    restartPolicy: OnFailure
    restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [1]}}]
"""
TAINT_RULE = """
apiVersion: resource.k8s.io/%s
kind: DeviceTaintRule
metadata: {name: r, ownerReferences: %s}
spec: {taint: {key: k, effect: NoSchedule}}
"""
WORKLOADS = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {resources: {requests: {cpu: 100m}}, containers: [{name: c, image: "db:%s"}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: db}
spec: {minReplicas: 3, maxReplicas: 4, scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}}
"""


async def test_clusters_with_different_versions_and_gates_share_a_process():
    async with (
        Cluster(version="1.34") as earlier,
        Cluster(feature_gates={"ContainerStopSignals": True}) as gated,
        Cluster() as plain,
    ):
        specs = [(await cluster.apply(SIGNALLED % (1, 1)))[0]["spec"] for cluster in (earlier, gated, plain)]
    assert ["hostnameOverride" in spec for spec in specs] == [False, True, True]
    assert ["lifecycle" in spec["containers"][0] for spec in specs] == [False, True, False]


async def test_a_resource_of_a_later_version_is_not_served():
    async with Cluster(version="1.36") as cluster:
        for request in (lambda: cluster.apply(TAINT_RULE % ("v1", [])), lambda: cluster.list("devicetaintrules")):
            with pytest.raises(StatusError, match="could not find the requested resource"):
                await request()
        async with cluster.fork() as fork:
            with pytest.raises(StatusError, match="could not find the requested resource"):
                await fork.list("devicetaintrules")


@pytest.mark.slow
async def test_controllers_settle_when_their_status_fields_are_dropped():
    async with Cluster(version="1.34", clock="virtual") as cluster:
        await cluster.apply(WEB)
        await cluster.apply(WORKLOADS % 1)
        deployment = await cluster.wait("deployment/web", "Available")
        assert "terminatingReplicas" not in deployment["status"]
        await cluster.apply((WORKLOADS % 2).replace("  replicas: 2\n", ""))
        await cluster.advance(600)
        pods = await cluster.list("pods", app="db")
        assert [pod["spec"]["containers"][0]["image"] for pod in pods] == ["db:2"] * 3
        before = await read_revisions(cluster._runtime.store.ask)
        await cluster.advance(600)
        after = await read_revisions(cluster._runtime.store.ask)
        changed = {key for key, revision in after.items() if revision != before.get(key)}
        assert changed <= {"core/nodes/node-1"}  # the heartbeat


@pytest.mark.slow
@pytest.mark.real_loop
async def test_stored_objects_keep_their_features_in_an_earlier_version(tmp_path):
    async with Cluster(data_dir=tmp_path, feature_gates="ContainerStopSignals=true") as cluster:
        await cluster.apply(SIGNALLED % (1, 1))
        (owner,) = await cluster.apply("{apiVersion: v1, kind: Namespace, metadata: {name: owner}}")
        reference = {"apiVersion": "v1", "kind": "Namespace", "name": "owner", "uid": owner["metadata"]["uid"]}
        await cluster.apply(TAINT_RULE % ("v1", [reference]))
        assert await cluster.find("apiservices", "v1.storagemigration.k8s.io")
    async with Cluster(data_dir=tmp_path, version="1.34") as cluster:
        (pod,) = await cluster.apply(SIGNALLED % (2, 2))
        assert pod["spec"]["containers"][0]["lifecycle"] == {"stopSignal": "SIGUSR1"}
        await cluster.wait("pod/p", "Ready")
        await cluster.delete("namespace/owner")
        await cluster.wait("apiservices/v1.storagemigration.k8s.io", "deleted")
        rules = await cluster._runtime.informers.synced(DEVICETAINTRULES)
        await wait_until(lambda: not rules.list())
    async with Cluster(data_dir=tmp_path) as cluster:
        assert await cluster.list("devicetaintrules") == []
        assert await cluster.find("apiservices", "v1.storagemigration.k8s.io")


@pytest.mark.slow
@pytest.mark.real_loop
async def test_pods_can_be_updated_after_a_change_to_the_newest_version_and_back(tmp_path):
    manifest = """
        apiVersion: v1
        kind: Pod
        metadata: {name: %s}
        spec: {containers: [{name: c, image: "app:%s", readinessProbe: {httpGet: {port: 80}}}]}
    """
    protocols = []
    for image, (version, names) in enumerate([("1.37", "a"), ("1.38", "ab"), ("1.37", "ab")]):
        async with Cluster(data_dir=tmp_path, version=version) as cluster:
            for name in names:
                (pod,) = await cluster.apply(manifest % (name, image))
                protocols.append(pod["spec"]["containers"][0]["readinessProbe"]["httpGet"].get("protocol"))
    assert protocols == [None, None, "HTTP1", None, "HTTP1"]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_an_object_of_a_beta_api_is_kept_by_an_upgrade(tmp_path):
    beta = {"feature_gates": "DRADeviceTaintRules=true", "runtime_config": {"resource.k8s.io/v1beta2": True}}
    async with Cluster(data_dir=tmp_path, version="1.36", **beta) as cluster:
        (rule,) = await cluster.apply(TAINT_RULE % ("v1beta2", []))
        assert rule["apiVersion"] == "resource.k8s.io/v1beta2"
    async with Cluster(data_dir=tmp_path) as cluster:
        assert (await cluster.get("devicetaintrule/r"))["apiVersion"] == "resource.k8s.io/v1"


async def test_a_cluster_runs_without_optional_groups():
    async with Cluster(runtime_config="api/all=false,api/v1=true,apps/v1=true") as cluster:
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")


def test_an_unknown_version_names_the_argument():
    with pytest.raises(ConfigError, match=r"version: expected a Kubernetes version from 1\.34 to 1\.38"):
        Cluster(version="1.20")


@pytest.mark.parametrize(("version", "generation"), [("1.37", None), ("1.38", 1)])
async def test_a_trust_bundle_has_a_generation_from_1_38_on(version, generation):
    spec = {"trustBundle": make_ca(datetime.datetime.now(datetime.UTC)).certificate.decode()}
    bundle = {"apiVersion": "certificates.k8s.io/v1", "kind": "ClusterTrustBundle", "metadata": {"name": "a"}}
    async with Cluster(version=version) as cluster:
        (created,) = await cluster.apply([bundle | {"spec": spec}])
    assert created["metadata"].get("generation") == generation
