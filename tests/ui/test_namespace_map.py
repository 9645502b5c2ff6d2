"""The nodes and links of the map. ``tests/e2e/test_ui_map.py`` repairs the planted mistakes in a browser."""

import pytest

from orchestrator import Behaviour, Rule
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.ui import namespace_map
from orchestrator.ui.reasons import build_problems_response, perform_search
from tests.diagnostics.parts import MINUTELY_CRONJOB, MOUNT, object_
from tests.diagnostics.situations import claim, job, pod, service, workload
from tests.support.grants import BOB, build_binding, build_cluster_role
from tests.ui.mistakes import build_application, build_autoscaler, build_deployment, build_ingress

TWO_SECRETS = "envFrom: [{secretRef: {name: first}}, {secretRef: {name: second}}]"


async def read_map(cluster, *manifests, user=ADMIN_IDENTITY):
    for manifest in manifests:
        await cluster.apply(manifest)
    await cluster.advance(70)
    search = namespace_map.build_map("default")
    graph = await perform_search(cluster._runtime.api, user, search, None, cluster.system.clock.time())
    return graph | {"nodes": {node["id"]: node for node in graph["nodes"] if node["id"] != "service/kubernetes"}}


def list_targets(graph):
    """Whether the link to each target is broken."""
    return {link["target"]: "why" in link for link in graph["links"]}


def grant(*resources, verbs=("get", "list"), names=()):
    return [build_cluster_role(resources[0], list(verbs), resources, names), build_binding(resources[0], "default")]


async def test_a_workload_stands_for_its_pods_and_revisions(cluster):
    graph = await read_map(
        cluster, workload(), workload(more="replicas: 3", image="app:2"), service(), MINUTELY_CRONJOB
    )
    assert set(graph["nodes"]) == {"service/web", "deployment/web", "cronjob/nightly"}
    assert graph["nodes"]["deployment/web"]["detail"] == "3/3 ready"
    assert graph["nodes"]["cronjob/nightly"]["pods"]
    assert graph["links"] == [{"source": "service/web", "target": "deployment/web"}]


async def test_every_broken_reference_is_reported_also_without_pods(cluster):
    graph = await read_map(cluster, workload(more="replicas: 0", container=TWO_SECRETS), service())
    assert list_targets(graph) == {"deployment/web": False, "secret/first": True, "secret/second": True}


async def test_the_list_of_problems_names_each_broken_link_of_the_map_once(cluster):
    await cluster.apply(object_("Secret", "gone"))
    await read_map(cluster, build_deployment("running", "envFrom: [{secretRef: {name: gone}}]"))
    await cluster.delete("secret/gone")
    idle = build_deployment("idle", "envFrom: [{secretRef: {name: unused}}]", more="replicas: 0")
    manifests = (workload(container=TWO_SECRETS), build_ingress("shop", "cart", "pay"), build_autoscaler("nobody"))
    graph = await read_map(cluster, idle, *manifests)
    survey = await build_problems_response(cluster._runtime.api, ADMIN_IDENTITY, now=cluster.system.clock.time())
    sentences = [entry["sentence"] for entry in survey["problems"]] + survey["notes"]
    names = [target.partition("/")[2] for target, is_broken in list_targets(graph).items() if is_broken]
    assert sorted(names) == ["cart", "first", "gone", "nobody", "pay", "second", "unused"]
    for name in names:
        assert sum(f'"{name}"' in sentence or f"/{name}," in sentence for sentence in sentences) == 1, name


async def test_a_note_names_only_the_idle_workloads_that_lack_the_same_object(cluster):
    await cluster.apply(object_("ConfigMap", "rollout"))
    uid = (await cluster.get("configmap/rollout")).metadata.uid
    owner = f"ownerReferences: [{{apiVersion: v1, kind: ConfigMap, name: rollout, uid: {uid}, controller: true}}]"
    old_revision = workload("ReplicaSet", more="replicas: 0", container="envFrom: [{secretRef: {name: pruned}}]")
    await read_map(
        cluster,
        old_revision.replace("{name: web}", f"{{name: web, {owner}}}", 1),
        build_deployment("both", TWO_SECRETS, more="replicas: 0"),
        build_deployment("one", "envFrom: [{secretRef: {name: second}}]", more="replicas: 0"),
    )
    survey = await build_problems_response(cluster._runtime.api, ADMIN_IDENTITY, now=cluster.system.clock.time())
    assert [note for note in survey["notes"] if "not found" in note] == [
        'deployment/both: secret "first" not found (envFrom.secretRef)',
        'deployment/both: secret "second" not found (envFrom.secretRef); likewise deployment/one',
    ]


async def test_only_the_workload_that_lacks_the_port_of_a_service_has_a_broken_link(cluster):
    with_port = workload("StatefulSet", container="ports: [{name: http, containerPort: 80}]")
    graph = await read_map(cluster, workload(), with_port, service(port="port: 80, targetPort: http"))
    assert list_targets(graph) == {"deployment/web": True, "statefulset/web": False}


async def test_an_optional_reference_is_never_broken(cluster):
    variable = "env: [{name: A, valueFrom: {secretKeyRef: {name: first, key: absent, optional: true}}}]"
    spec = "imagePullSecrets: [{name: registry}], volumes: [{name: v, configMap: {name: extra, optional: true}}]"
    graph = await read_map(cluster, object_("Secret", "first"), pod(container=f"{variable}, {MOUNT}", spec=spec))
    assert list_targets(graph) == {"secret/first": False}
    assert set(graph["nodes"]) == {"pod/web", "secret/first"}


async def test_a_missing_pull_secret_is_broken_when_the_registry_wants_a_password(cluster):
    cluster.behave(Rule(Behaviour(pull_error="unauthorized: authentication required"), image="app:1"))
    graph = await read_map(cluster, workload(template="imagePullSecrets: [{name: registry}]"))
    assert list_targets(graph) == {"secret/registry": True}


async def test_a_finished_job_no_longer_needs_its_secrets(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=1), image="app:1"))
    manifest = job().replace("name: main", f"name: main, {TWO_SECRETS}")
    await read_map(cluster, object_("Secret", "first"), object_("Secret", "second"), manifest)
    await cluster.delete("secret/second")
    assert list_targets(await read_map(cluster)) == {"secret/first": False}


async def test_a_claim_template_replaces_the_volume_of_its_name(cluster):
    spec = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
    claims = f"volumeClaimTemplates: [{{metadata: {{name: v}}, spec: {spec}}}]"
    volumes = "volumes: [{name: v, persistentVolumeClaim: {claimName: placeholder}}]"
    graph = await read_map(cluster, workload("StatefulSet", claims, volumes, container=MOUNT))
    assert list_targets(graph) == {"persistentvolumeclaim/v-web-0": False}


async def test_the_map_is_the_same_whether_or_not_forbidden_objects_exist(cluster):
    volumes = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
    web = workload(more="replicas: 0", container=TWO_SECRETS, template=volumes)
    ingress = build_ingress("web", more="tls: [{secretName: first}], ")
    before = await read_map(cluster, web, ingress, grant("deployments", "ingresses"), user=BOB)
    assert (set(before["nodes"]), before["links"]) == ({"ingress/web", "deployment/web"}, [])
    assert before["unchecked"][0].endswith("secrets, which you may not list")
    assert await read_map(cluster, object_("Secret", "first"), service(), claim(""), pod(), user=BOB) == before


async def test_a_secret_that_the_user_may_get_by_name_is_shown(cluster):
    grants = grant("pods") + grant("secrets", verbs=["get"], names=["second"])
    assert list_targets(await read_map(cluster, pod(container=TWO_SECRETS), grants, user=BOB)) == {
        "secret/second": True
    }


async def test_a_selector_is_not_broken_for_a_user_who_may_not_list_pods(cluster):
    graph = await read_map(cluster, pod(), service(), grant("services"), user=BOB)
    assert (list(graph["nodes"]), graph["links"]) == (["service/web"], [])


async def test_the_pods_of_a_forbidden_workload_share_a_node(cluster):
    graph = await read_map(cluster, workload(more="replicas: 3"), grant("pods"), user=BOB)
    assert [(node["kind"], len(node["pods"])) for node in graph["nodes"].values()] == [("Pod", 3)]


async def test_a_namespace_with_too_many_objects_is_refused(cluster, monkeypatch):
    monkeypatch.setattr(namespace_map, "MAX_MAP_OBJECTS", len(await cluster.list("services")) + 2)
    assert len((await read_map(cluster, build_application("web")))["nodes"]) == 2
    with pytest.raises(StatusError, match="a map shows at most"):
        await read_map(cluster, pod("extra"))


async def test_a_ready_stateful_set_without_its_service_gets_only_a_note(cluster):
    graph = await read_map(cluster, workload("StatefulSet", "serviceName: absent"))
    assert graph["nodes"]["statefulset/web"]["why"]["state"] == "note"


async def test_an_autoscaler_is_linked_to_its_target_also_if_that_is_missing(cluster):
    graph = await read_map(cluster, workload(), build_autoscaler("web"), build_autoscaler("gone"))
    assert list_targets(graph) == {"deployment/web": False, "deployment/gone": True}
    assert graph["nodes"]["deployment/gone"]["missing"]
    assert graph["nodes"]["deployment/web"]["detail"].endswith("ready")
