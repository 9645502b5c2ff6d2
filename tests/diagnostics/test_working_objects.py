"""What ``podium why`` says about objects whose pods all run."""

from math import inf

import pytest
import yaml

from orchestrator import Behaviour, Rule
from orchestrator.client import kinds
from orchestrator.diagnostics.search import Subject
from orchestrator.embedding.diagnosis import summarize_facts
from orchestrator.ui.reasons import build_why_response
from tests.diagnostics.parts import object_
from tests.diagnostics.situations import BUDGET, CRONJOB, INGRESS, claim, job, pod, service, workload
from tests.support.grants import BOB, build_binding, build_cluster_role

pytestmark = pytest.mark.cluster(nodes=2)
TAINT = object_("Node", "node-1", "spec: {taints: [{key: gpu, effect: NoSchedule}, {key: db, effect: NoSchedule}]}")
ON_NODE_2 = "{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-2]}]}"
AFFINITY = f"{{requiredDuringSchedulingIgnoredDuringExecution: {{nodeSelectorTerms: [{ON_NODE_2}]}}}}"
SCALER = """{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web},
  spec: {minReplicas: 2, maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}"""
POLICY = """{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web},
  spec: {podSelector: {}, ingress: [{}]}}"""


async def apply_all(cluster, *manifests):
    for manifest in manifests:
        await cluster.apply(manifest)
    await cluster.advance(10)


def build_backend(name, image, container=""):
    return pod(name, image, container).replace(f"app: {name}", "app: web")


@pytest.mark.parametrize(
    ("template", "obstacle"),
    [
        ("tolerations: [{key: gpu, operator: Exists}]", "no toleration for the taint db:NoSchedule"),
        ("nodeSelector: {kubernetes.io/hostname: node-2}", "no match for nodeSelector kubernetes.io/hostname=node-2"),
        (f"affinity: {{nodeAffinity: {AFFINITY}}}", "no match for affinity.nodeAffinity"),
    ],
)
async def test_a_daemon_set_names_the_nodes_that_it_skips(cluster, template, obstacle):
    await apply_all(cluster, TAINT, workload("DaemonSet", template=template))
    assert f"skips 1 of 2 nodes: node-1 ({obstacle})" in await cluster.why("daemonset/web")
    assert await cluster.why("namespace/default") == ""


async def test_a_node_that_was_tainted_after_it_got_its_daemon_is_not_skipped(cluster):
    await apply_all(cluster, workload("DaemonSet"))
    await apply_all(cluster, TAINT)
    assert await cluster.why("daemonset/web") == ""


@pytest.mark.parametrize(
    ("container", "text"),
    [
        ("ports: [{containerPort: 6379}]", "also sends port 80 to pod/cache (spec.selector)"),
        ("", "different applications: deployment/web (app:1), pod/cache (cache:1)"),
    ],
)
async def test_a_service_and_its_ingress_name_another_application_among_the_backends(cluster, container, text):
    web, ingress = workload(container="ports: [{containerPort: 80}]"), INGRESS.replace("wbe", "web")
    await apply_all(cluster, web, build_backend("cache", "cache:1", container), service(), ingress)
    served = await cluster.client.get(kinds.INGRESSES, "web", "default")
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
    await cluster.client.update_status(kinds.INGRESSES, served | {"status": status})
    assert text in await cluster.why("service/web")
    assert text in await cluster.why("ingress/web")


async def test_a_canary_is_a_fact_and_no_problem(cluster):
    await apply_all(cluster, workload(more="replicas: 2"), build_backend("canary", "app:2"), service())
    assert await cluster.why("service/web") == ""
    assert "it leads to deployment/web (2 pods), pod/canary;" in await cluster.why("service/web", chain=True)


async def test_the_facts_of_each_kind_say_what_the_object_does(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=inf), image="app:1"))
    container = "envFrom: [{configMapRef: {name: settings}}], resources: {requests: {cpu: 100m}}"
    template = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
    await apply_all(
        cluster,
        object_("ConfigMap", "settings"),
        object_("Secret", "unused"),
        claim(""),
        workload(more="replicas: 3", container=container, template=template),
        *(service(), job(), CRONJOB, BUDGET, POLICY, SCALER, pod("single")),
    )
    expected = {
        "deployment/web": "simulated, so no real program runs; it is behind service/web; horizontalpodautoscaler/web",
        "pod/single": "nothing replaces it if it is lost",
        "job/import": "its pods are 1 active, 0 succeeded, 0 failed",
        "cronjob/nightly": "the next Job is due at",
        "configmap/settings": "it sets variables in deployment/web (3 pods), which change only at a restart",
        "secret/unused": "no pod requires it",
        "pvc/data": "it is used by deployment/web (3 pods)",
        "pdb/web": "1 of its 3 pods may be evicted now",
        "hpa/web": "it keeps deployment/web between 2 and 3 replicas",
        "networkpolicy/web": "it allows only the listed ingress; it does not limit egress",
        "node/node-1": "its runtime is simulated",
        "namespace/default": "it has deployment/web (3 pods)",
        "serviceaccount/default": "it exists, and has no conditions to check",
    }
    for title, text in expected.items():
        kind, name = await cluster._resolve_kind_and_name(title, "")
        assert text in await summarize_facts(cluster._runtime.api, kind, name, "default" * kind.namespaced, 0.0)


async def test_a_fact_that_the_user_may_not_read_is_left_out(cluster):
    role = build_cluster_role("reader", ["get"], ["pods"])
    await apply_all(cluster, pod(), service(), role, build_binding("reader"))
    subject = Subject(kinds.PODS, "default", "web")
    facts = (await build_why_response(cluster._runtime.api, BOB, subject, with_facts=True))["facts"]
    assert facts.startswith("pod/web shows no problem: it is ready at")
    assert "behind" not in facts


async def test_a_workload_names_the_config_map_that_has_changed_since_its_start(cluster):
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}
    manifest = workload(container="envFrom: [{configMapRef: {name: settings}}]")
    await apply_all(cluster, settings | {"data": {"MODE": "old"}}, manifest)
    kind, name = await cluster._resolve_kind_and_name("deployment/web", "")
    assert "configmap" not in await summarize_facts(cluster._runtime.api, kind, name, "default", 0.0)
    await apply_all(cluster, settings | {"data": {"MODE": "new"}})
    assert "configmap/settings has changed" in await summarize_facts(cluster._runtime.api, kind, name, "default", 0.0)


async def test_a_network_policy_on_simulated_nodes_needs_another_runtime(cluster):
    await apply_all(cluster, POLICY)
    await cluster.advance(5)
    assert "Next: The simulated runtime has no network" in await cluster.why("networkpolicy/web")


@pytest.mark.parametrize("used_mib", [90, 190], ids=["holds the replicas", "reaches the maximum"])
async def test_an_autoscaler_names_the_metric_that_decides(cluster, used_mib):
    cluster.behave(Rule(Behaviour(cpu_millis=2, memory_bytes=used_mib * 2**20), image="*"))
    deployment, scaler = yaml.safe_load(workload(more="replicas: 3")), yaml.safe_load(SCALER)
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"] = {
        "requests": {"cpu": "200m", "memory": "200Mi"}
    }
    target = {"type": "Utilization", "averageUtilization": 60}
    scaler["spec"]["metrics"] = [
        {"type": "Resource", "resource": {"name": name, "target": target}} for name in ("cpu", "memory")
    ]
    await apply_all(cluster, deployment, scaler)
    await cluster.advance(420)
    assert "the deciding metric is memory" in (await cluster.why("hpa/web", chain=True)).splitlines()[0]
