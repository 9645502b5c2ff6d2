"""Quotas, disruption budgets and namespace deletion, together with the API server's admission."""

import pytest

from orchestrator import Cluster
from orchestrator.api.quota_usage import compute_quota_usage
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.controllers.accounts.quota_usage import UsageCounter
from orchestrator.controllers.workloads import disruption
from orchestrator.controllers.workloads.autoscaler_target import parse_scale
from tests.controllers.manifests import (
    LABELS,
    build_container,
    build_job,
    build_object,
    build_pod,
    build_scalable_definition,
)


async def get_settled_usage(cluster: Cluster) -> Object:
    await cluster.advance(seconds=5)
    return dict((await cluster.get("resourcequota/web")).status.used)


async def test_a_recount_keeps_what_admission_charged(cluster: Cluster) -> None:
    used = {"requests.cpu": "800m", "services.nodeports": "2", "count/proxies.example.com": "1", "hugepages-2Mi": "2Mi"}
    await cluster.apply([build_scalable_definition(), build_object("v1", "ResourceQuota", hard=used)])
    limits = {"hugepages-2Mi": "2Mi", "memory": "1Gi"}
    await cluster.apply(build_pod(resources={"requests": {"cpu": "800m"}, "limits": limits}))
    ports = [{"name": "http", "port": 80}, {"name": "https", "port": 443}]
    await cluster.apply(build_object("v1", "Service", type="NodePort", ports=ports))
    await cluster.apply(build_object("example.com/v1", "Proxy"))
    assert await get_settled_usage(cluster) == used
    await cluster.delete("proxies/web")
    await cluster.apply(build_object("v1", "Service", type="ClusterIP", ports=ports))
    assert await get_settled_usage(cluster) == used | {"services.nodeports": "0", "count/proxies.example.com": "0"}


async def test_every_container_must_specify_a_limited_resource(cluster: Cluster) -> None:
    await cluster.apply(build_object("v1", "ResourceQuota", hard={"cpu": "1"}))
    with pytest.raises(StatusError, match=r"must specify cpu for: setup$"):
        await cluster.client.create(
            PODS,
            build_pod(containers=[build_container(cpu="1m")], initContainers=[build_container("setup")]),
            "default",
        )


def test_a_pod_that_is_stuck_terminating_frees_its_quota() -> None:
    pod = build_pod() | {
        "metadata": {
            "name": "web",
            "namespace": "default",
            "deletionTimestamp": rfc3339(1000),
            "deletionGracePeriodSeconds": 30,
        }
    }
    counter, pods = UsageCounter({"hard": {"pods": "1"}}), MutableCache(PODS)
    pods.put(encode(pod, 1))
    for now, used in ((1020.0, "1"), (1040.0, "0")):
        counter.count_cached_objects(pods, "default", now)
        assert counter.format_usage() == {"pods": used}


def test_a_recount_follows_a_pod_that_is_resized_finishes_or_is_replaced() -> None:
    counter, pods = UsageCounter({"hard": {"requests.cpu": "9"}}), MutableCache(PODS)

    def count(cpu: str, uid: str = "a", generation: int = 1, phase: str = "Running") -> str:
        metadata = {"name": "web", "namespace": "default", "uid": uid, "generation": generation}
        pod = build_pod(containers=[build_container(cpu=cpu)]) | {"metadata": metadata, "status": {"phase": phase}}
        pods.replace([encode(pod, 1)], 1)
        counter.mark_changed("pods", "default/web")
        counter.count_cached_objects(pods, "default", 0.0)
        return counter.format_usage()["requests.cpu"]

    assert [count("1"), count("1"), count("2", generation=2)] == ["1", "1", "2"]
    assert [count("3", "b"), count("4", "c"), count("4", "c", phase="Failed")] == ["3", "4", "0"]


def test_resources_that_are_still_allocated_are_charged() -> None:
    status = {"containerStatuses": [build_container(cpu="2")]}
    pod = build_pod(containers=[build_container(cpu="1")]) | {"status": status}
    assert str(compute_quota_usage("pods", pod)["cpu"]) == "2"
    claim = build_object("v1", "PersistentVolumeClaim", resources={"requests": {"storage": "1Gi"}})
    claim["status"] = {"allocatedResources": {"storage": "2Gi"}}
    assert str(compute_quota_usage("persistentvolumeclaims", claim)["requests.storage"]) == "2Gi"


async def test_a_budget_reads_the_scale_of_a_custom_owner(cluster: Cluster) -> None:
    _, owner = await cluster.apply([build_scalable_definition(), build_object("example.com/v1", "Proxy", replicas=2)])
    reference = {"apiVersion": "example.com/v1", "kind": "Proxy", "name": "web", "uid": owner.metadata.uid}
    for name in ("first", "second"):
        metadata = {"name": name, "labels": LABELS, "ownerReferences": [reference | {"controller": True}]}
        await cluster.apply(build_pod() | {"metadata": metadata})
    await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", maxUnavailable=1, selector={}))
    assert (await cluster.wait("pdb/web", "DisruptionAllowed")).status.expectedPods == 2


async def test_a_budget_follows_the_scale_of_a_custom_owner_whose_pods_do_not_change(cluster: Cluster) -> None:
    _, owner = await cluster.apply([build_scalable_definition(), build_object("example.com/v1", "Proxy", replicas=1)])
    reference = {"apiVersion": "example.com/v1", "kind": "Proxy", "name": "web", "uid": owner.metadata.uid}
    await cluster.apply(
        build_pod() | {"metadata": {"name": "a", "ownerReferences": [reference | {"controller": True}]}}
    )
    await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", maxUnavailable=1, selector={}))
    await cluster.wait("pdb/web", "DisruptionAllowed")
    await cluster.advance(seconds=60)
    await cluster.apply(build_object("example.com/v1", "Proxy", replicas=3))
    await cluster.advance(seconds=16)
    await cluster.settle()
    status = (await cluster.get("pdb/web")).status
    assert (status.expectedPods, status.disruptionsAllowed) == (3, 0)


async def test_a_budget_rarely_reads_the_scale_of_a_custom_owner_during_an_idle_day(cluster, monkeypatch):
    scales = []
    monkeypatch.setattr(disruption, "parse_scale", lambda scale: scales.append(scale) or parse_scale(scale))
    _, owner = await cluster.apply([build_scalable_definition(), build_object("example.com/v1", "Proxy", replicas=1)])
    reference = {"apiVersion": "example.com/v1", "kind": "Proxy", "name": "web", "uid": owner.metadata.uid}
    await cluster.apply(
        build_pod() | {"metadata": {"name": "a", "ownerReferences": [reference | {"controller": True}]}}
    )
    await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", maxUnavailable=1, selector={}))
    await cluster.advance(hours=24)
    assert 0 < len(scales) < 600
    await cluster.apply(build_object("example.com/v1", "Proxy", replicas=3))
    await cluster.advance(minutes=15)
    assert (await cluster.get("pdb/web")).status.expectedPods == 3


async def test_a_relative_budget_fails_for_an_owner_without_a_scale(cluster: Cluster) -> None:
    await cluster.apply([build_job(), build_object("policy/v1", "PodDisruptionBudget", maxUnavailable=1, selector={})])
    await cluster.advance(seconds=5)
    (condition,) = (await cluster.get("pdb/web")).status.conditions
    assert condition.message == "jobs.batch does not implement the scale subresource"


async def test_a_namespace_waits_for_an_unavailable_aggregated_api(cluster: Cluster) -> None:
    spec = {"group": "example.com", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1}
    service = {"namespace": "default", "name": "absent"}
    await cluster.apply(
        build_object("apiregistration.k8s.io/v1", "APIService", "v1.example.com", service=service, **spec)
    )
    await cluster.apply(build_object("v1", "Namespace", "team"))
    await cluster.client.delete(NAMESPACES, "team")
    await cluster.wait("namespace/team", "NamespaceDeletionDiscoveryFailure")
    await cluster.delete("apiservice/v1.example.com")
    await cluster.wait("namespace/team", "deleted")
