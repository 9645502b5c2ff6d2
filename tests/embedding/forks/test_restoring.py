"""A copy has every object of the original, or names the object in ``skipped``."""

import asyncio

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.embedding.cluster import Fork
from orchestrator.embedding.forks.dump import decode_value, select_object_values
from orchestrator.embedding.forks.inventory import identify_object
from orchestrator.store.protocol import Range
from tests.embedding.forks.objects import DEFINITION, build

pytestmark = pytest.mark.slow

HOLD = ["example.com/hold"]
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
STATUS = {"phase": "Ready", "observedGeneration": 2}


def build_pod_spec(image="app:1", **fields):
    return {"containers": [{"name": "main", "image": image}], **fields}


def build_workload(kind, name, meta=None, image="app:1", **spec):
    template = {"metadata": {"labels": {"app": name}}, "spec": build_pod_spec(image)}
    return build(
        kind, name, "apps/v1", meta, spec={"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    )


def build_job(name, image, **spec):
    return build(
        "Job", name, "batch/v1", spec={"template": {"spec": build_pod_spec(image, restartPolicy="Never")}, **spec}
    )


async def fill_cluster(cluster):
    for kind in ("Database", "Job", "Lease"):
        await cluster.apply(DEFINITION.replace("PLURAL", f"{kind.lower()}s").replace("KIND", kind))
        await cluster.apply(build(kind, "shop", "example.com/v1", spec={"size": 1}))
    (shop,) = await cluster.apply(build("Database", "shop", "example.com/v1", spec={"size": 2}))
    await cluster.client.patch(
        await cluster.kind("databases"), "shop", "default", {"status": STATUS}, subresource="status"
    )
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "shop", "uid": shop.metadata.uid}
    owned = {"ownerReferences": [{**owner, "controller": True}]}
    claims = [{"metadata": {"name": "data"}, "spec": STORAGE}]
    volume = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}}
    await cluster.apply(
        [
            build_workload("StatefulSet", "db", owned, serviceName="db", volumeClaimTemplates=claims),
            build_workload("Deployment", "web", owned),
            build_workload("DaemonSet", "agent"),
            build_workload("Deployment", "dns", {"namespace": "kube-system"}),
            build("Pod", "operand", meta=owned, spec=build_pod_spec()),
            build("Secret", "shared", meta={"ownerReferences": [owner]}),
            build("ServiceAccount", "default", imagePullSecrets=[{"name": "shared"}]),
            build("Service", "external", spec={"ports": [{"port": 80}]}),
            build("Endpoints", "external", subsets=[{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 80}]}]),
            build("Lease", "leader", "coordination.k8s.io/v1", spec={"holderIdentity": "a"}),
            build("PersistentVolume", "static", spec=volume),
            build("PersistentVolumeClaim", "static", spec={**STORAGE, "storageClassName": ""}),
            build_job("done", "app:1"),
            build_job("busy", "slow:1", completions=3),
            build("Namespace", "old"),
            build("ConfigMap", "held", meta={"namespace": "old", "finalizers": HOLD}),
            build("Database", "held", "example.com/v1", {"finalizers": HOLD}),
            build("Pod", "held", meta={"finalizers": HOLD}, spec=build_pod_spec()),
            build("Pod", "leaving", spec=build_pod_spec("stubborn:1")),
        ]
    )
    await cluster.advance(seconds=10)
    await cluster.apply(
        [build_workload("Deployment", "web", owned, "app:2"), build_workload("DaemonSet", "agent", None, "app:2")]
    )
    await cluster.advance(seconds=1000)
    for title in ("namespace/old", "database/held", "pod/held", "pod/leaving"):
        await cluster.delete(title)
    await cluster.advance(seconds=10)


async def read_objects(cluster):
    objects = map(decode_value, select_object_values((await cluster._runtime.store.ask(Range(""))).values))
    return {identify_object(obj): obj for obj in objects}


@pytest.fixture(scope="module")
def forked():
    """The objects of a cluster, the objects of its copy, and what the copy has skipped."""

    async def fork():
        rules = [
            Rule(Behaviour(run_seconds=600), image="slow:*"),
            Rule(Behaviour(stop_seconds=600), image="stubborn:*"),
        ]
        async with Cluster(nodes=2, clock="virtual", behaviours=rules) as cluster:
            await fill_cluster(cluster)
            async with cluster.fork() as copy:
                assert await copy.changes() == []
                return await read_objects(cluster), await read_objects(copy), copy.skipped

    return asyncio.run(fork())


def get_copy(forked, kind, name, group=""):
    return next(obj for key, obj in forked[1].items() if (key.group, key.kind, key.name) == (group, kind, name))


def test_only_an_object_whose_deletion_finishes_is_missing_and_it_is_listed(forked):
    originals, copies, skipped = forked
    missing = [key for key in originals.keys() - copies.keys() if key.kind != "EndpointSlice"]
    assert [(key.kind, key.name) for key in missing] == [("Pod", "leaving")]
    assert [(entry.what, "deletion" in entry.reason) for entry in skipped] == [("Pod default/leaving", True)]
    assert [key for key in copies.keys() - originals.keys() if key.kind not in ("EndpointSlice", "Event")] == []


def test_each_object_has_its_owners_and_its_deletion(forked):
    originals, copies, _ = forked
    uids = {obj["metadata"]["uid"] for obj in copies.values()}
    for key in originals.keys() & copies.keys():
        original, copy = originals[key]["metadata"], copies[key]["metadata"]
        owners = copy.get("ownerReferences", [])
        assert [owner["name"] for owner in owners] == [owner["name"] for owner in original.get("ownerReferences", [])]
        assert {owner["uid"] for owner in owners} <= uids
        for field in ("deletionTimestamp", "finalizers"):
            assert copy.get(field) == original.get(field), key


def test_a_custom_object_keeps_its_status_and_its_generation(forked):
    shop = get_copy(forked, "Database", "shop", "example.com")
    assert (shop["status"], shop["metadata"]["generation"]) == (STATUS, 2)


def test_jobs_keep_their_progress(forked):
    done, busy = (get_copy(forked, "Job", name, "batch") for name in ("done", "busy"))
    assert (done["status"]["succeeded"], busy["status"]["succeeded"], busy["status"]["active"]) == (1, 1, 1)
    assert "managedBy" not in busy["spec"]


def test_claims_keep_their_volumes_and_services_their_addresses(forked):
    originals, copies, _ = forked
    for key in (key for key in originals if key.kind in ("PersistentVolumeClaim", "Service", "ServiceAccount")):
        for field in ("spec", "imagePullSecrets"):
            assert copies[key].get(field) == originals[key].get(field), key
        assert copies[key].get("status", {}).get("phase") == originals[key].get("status", {}).get("phase"), key


async def test_a_foreign_address_is_replaced_and_refused_objects_and_lost_owners_are_listed():
    owner = {"apiVersion": "example.com/v1", "kind": "Unknown", "name": "a", "uid": "1"}
    dump = [
        build("Service", "web", spec={"clusterIP": "172.20.0.5", "ports": [{"port": 80}]}),
        build("Unknown", "a", "example.com/v1"),
        build("Secret", "b", meta={"ownerReferences": [owner]}),
        build_workload("StatefulSet", "c", minReadySeconds=-1),
    ]
    for obj in dump:
        obj["metadata"]["namespace"] = "default"
    async with Fork(dump) as copy:
        assert (await copy.get("service/web")).spec.clusterIP.startswith("10.")
        assert [entry.what for entry in copy.skipped] == [
            "Unknown default/a",
            "StatefulSet default/c",
            "the owner of Secret default/b",
        ]


async def test_rules_that_are_newer_than_a_pod_neither_change_nor_refuse_its_copy():
    async with Cluster(cpu="2", clock="virtual") as cluster:
        await cluster.apply(build_workload("Deployment", "web", replicas=4))
        await cluster.wait("deployment/web", "Available")
        await cluster.apply(
            build("LimitRange", "cpu", spec={"limits": [{"type": "Container", "default": {"cpu": "1"}}]})
        )
        await cluster.apply(build("ResourceQuota", "pods", spec={"hard": {"pods": "2"}}))
        await cluster.settle()
        await cluster.apply(build_workload("Deployment", "refused", replicas=1))
        await cluster.settle()
        async with cluster.fork() as copy:
            pods = await copy.list("pods")
            assert [(pod.status.phase, pod.spec.containers[0].resources) for pod in pods] == [("Running", {})] * 4
            assert copy.skipped == []


async def test_a_pod_that_starts_anew_and_is_ready_only_in_the_original_is_listed():
    async def crash(stage):
        return 1

    async with Cluster(clock="virtual") as cluster:
        await cluster.apply(build("Pod", "web", spec=build_pod_spec()))
        await cluster.wait("pod/web", "Ready")
        cluster.behave(Rule(Behaviour(play=crash), image="app:1"))
        async with cluster.fork() as copy:
            assert [entry.what for entry in copy.skipped] == ["the readiness of Pod default/web"]


async def test_pods_that_could_not_be_created_today_are_copied():
    service = {"name": "absent", "namespace": "default"}
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    webhook = {"name": "pods.example.com", "clientConfig": {"service": service}, "rules": [rule]}
    webhook |= {"sideEffects": "None", "admissionReviewVersions": ["v1"]}
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.apply(build("PriorityClass", "gone", "scheduling.k8s.io/v1", value=7))
        await cluster.apply(build("ServiceAccount", "gone"))
        specs = {"debugged": {}, "important": {"priorityClassName": "gone"}, "orphan": {"serviceAccountName": "gone"}}
        for name, spec in specs.items():
            await cluster.apply(build("Pod", name, spec=build_pod_spec(**spec)))
            await cluster.wait(f"pod/{name}", "Ready")
        debugger = {"spec": {"ephemeralContainers": [{"name": "debugger", "image": "busybox"}]}}
        await cluster.patch("pod/debugged", debugger, subresource="ephemeralcontainers")
        await cluster.delete("priorityclass/gone")
        await cluster.delete("serviceaccount/gone")
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        await cluster.patch("namespace/default", {"metadata": {"labels": labels}})
        await cluster.apply(
            build("ValidatingWebhookConfiguration", "pods", "admissionregistration.k8s.io/v1", webhooks=[webhook])
        )
        await cluster.settle()
        originals = [(pod.spec, "Running") for pod in await cluster.list("pods")]
        async with cluster.fork() as copy:
            assert [(pod.spec, pod.status.phase) for pod in await copy.list("pods")] == originals
            assert copy.skipped == []
