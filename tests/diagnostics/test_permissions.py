"""A diagnosis concludes nothing from a read that its user may not make."""

from functools import partial

import pytest

from orchestrator import Behaviour, Rule
from orchestrator.api.reason import EXPLAINING_MANAGER
from orchestrator.client import kinds
from orchestrator.client.protocol import Options
from orchestrator.diagnostics.search import Subject
from orchestrator.embedding.diagnosis import LogSessionOwner
from orchestrator.ui.log_tail import read_log_tail
from orchestrator.ui.reasons import build_why_response
from tests.apiserver import harness
from tests.diagnostics.parts import object_
from tests.diagnostics.situations import pod, workload
from tests.support.grants import BOB, build_binding, build_cluster_role, build_role_without

pytestmark = pytest.mark.cluster(nodes=1)
JOB = "template: {spec: {restartPolicy: Never, containers: [{name: main, image: app}]}}"
CLAIM = "storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}"
BACKEND = "defaultBackend: {service: {name: web, port: {number: 80}}}"


def build_case(kind, spec, text):
    manifest = f"{{apiVersion: {kind.api_version}, kind: {kind.kind}, metadata: {{name: web}}, spec: {{{spec}}}}}"
    return kind, manifest, text


CASES = [
    build_case(kinds.SERVICES, "selector: {app: web}, ports: [{port: 80}]", "diagnosed: you may not list pods"),
    build_case(kinds.SERVICES, "ports: [{port: 80}]", "diagnosed: you may not list endpointslices"),
    build_case(kinds.NETWORKPOLICIES, "podSelector: {matchLabels: {app: web}}", "diagnosed: you may not list pods"),
    build_case(kinds.INGRESSES, f"ingressClassName: podium, {BACKEND}", "has no address; you may not get service/web"),
    build_case(kinds.PERSISTENTVOLUMECLAIMS, CLAIM, "you may not get storageclass/fast"),
    build_case(kinds.JOBS, JOB, "only in part; you may not list pods"),
    build_case(kinds.CRONJOBS, f"schedule: '@daily', jobTemplate: {{spec: {{{JOB}}}}}", "you may not list jobs"),
    (kinds.DEPLOYMENTS, workload(), "only in part; you may not list pods"),
    (kinds.PODS, pod(image="ending", container="livenessProbe: {tcpSocket: {port: 80}}"), "you may not list events"),
    (kinds.PODS, pod("other"), "you may not list events"),
]


@pytest.mark.parametrize(("kind", "manifest", "text"), CASES, ids=[case[0].resource for case in CASES])
async def test_the_missing_permission_is_named(cluster, kind, manifest, text):
    cluster.behave(
        Rule(Behaviour(run_seconds=1), image="ending"), Rule(Behaviour(run_seconds=float("inf")), image="app")
    )
    await cluster.apply([build_cluster_role("get", ["get"], [kind.resource]), build_binding("get", "default")])
    await cluster.apply(manifest)
    await cluster.advance(seconds=10)
    with cluster._runtime.let_time_pass():
        response = await build_why_response(cluster._runtime.api, BOB, Subject(kind, "default", "web"))
    assert text in response["sentence"]


@pytest.mark.parametrize("mode", ["", "Immediate", "WaitForFirstConsumer"], ids=["no class", "immediate", "delayed"])
async def test_no_cause_of_a_claim_rests_on_volumes_that_the_user_may_not_list(cluster, mode):
    if mode:
        fields = f"provisioner: kubernetes.io/no-provisioner, volumeBindingMode: {mode}"
        await cluster.apply(object_("StorageClass", "fast", fields, "storage.k8s.io/v1"))
    volume = "storageClassName: fast, accessModes: [ReadWriteOnce], capacity: {storage: 1Mi}, hostPath: {path: /a}"
    await cluster.apply(object_("PersistentVolume", "small", f"spec: {{{volume}}}"))
    await cluster.apply(object_("PersistentVolumeClaim", "web", f"spec: {{{CLAIM}}}"))
    await cluster.apply([build_role_without("persistentvolumes"), build_binding("no-persistentvolumes")])
    await cluster.advance(seconds=10)
    assert "fits no volume of its class" in await cluster.why("pvc/web")
    subject = Subject(kinds.PERSISTENTVOLUMECLAIMS, "default", "web")
    sentence = (await build_why_response(cluster._runtime.api, BOB, subject))["sentence"]
    assert "is not known" in sentence
    assert sentence.endswith("you may not list persistentvolumes")


async def test_a_dry_run_names_a_limit_range_only_to_a_user_who_may_list_limit_ranges():
    async with harness.start_api_server() as api:
        limits = [{"type": "Pod", "max": {"cpu": "1"}}]
        await api.create("limitranges", {"metadata": {"name": "bounds"}, "spec": {"limits": limits}})
        options = Options(dry_run=True, field_manager=EXPLAINING_MANAGER)
        for verb, is_named in (("create", False), ("list", True)):
            await api.create("clusterroles", build_cluster_role(verb, [verb]))
            await api.create("rolebindings", build_binding(verb, "default"))
            status = harness.body_of(await api.as_("bob").create("pods", harness.pod("web"), options=options))
            assert "maximum cpu" in status["message"]
            assert ("limitrange/bounds" in str(status)) is is_named


async def test_the_log_is_quoted_only_for_a_user_who_may_read_it(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=2, exit_code=1, log_lines=("error: no database",)), image="app:1"))
    for manifest in (pod(), build_cluster_role("reader", ["get"], ["pods"]), build_binding("reader")):
        await cluster.apply(manifest)
    await cluster.advance(25)
    assert "exit code 1: error: no database" in await cluster.why("pod/web")

    async def ask_as_user(actor):
        api, subject = cluster._runtime.api, Subject(kinds.PODS, "default", "web")
        response = await build_why_response(api, BOB, subject, read_log=partial(read_log_tail, actor, api, BOB))
        return response["sentence"]

    owners = []
    await cluster.system.spawn(LogSessionOwner, owners.append)
    assert "database" not in await ask_as_user(*owners)
    await cluster.apply(build_cluster_role("reader", ["get"], ["pods", "pods/log"]))
    await cluster.advance(1)
    assert "exit code 1: error: no database" in await ask_as_user(*owners)
