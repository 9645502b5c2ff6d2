"""The list of everything that needs attention."""

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.client.kinds import EVENTS, NODES, PODS, SERVICES
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.diagnostics.survey.problems import MAX_ENTRIES
from orchestrator.ui.reasons import build_problems_response
from tests.diagnostics.parts import WEB_INGRESS, object_, probe
from tests.diagnostics.situations import CRONJOB, claim, pod, service, workload
from tests.support.grants import BOB, build_binding, build_cluster_role

pytestmark = pytest.mark.cluster(nodes=2)


async def survey_after(cluster, *manifests, seconds=60, user=ADMIN_IDENTITY, namespace=""):
    for manifest in manifests:
        await cluster.apply(manifest)
    await cluster.advance(seconds)
    return await build_problems_response(cluster._runtime.api, user, namespace, now=cluster.system.clock.time())


def list_titles(entries):
    return [[named["object"] for named in (entry, *entry["affected"])] for entry in entries]


async def record_warning(cluster, obj, reason, message, type="Warning", **fields):
    about = {"kind": obj.kind, "namespace": "default", "name": obj.metadata.name, "uid": obj.metadata.uid}
    event = {"metadata": {"generateName": "event-"}, "involvedObject": about, "type": type, "reason": reason}
    event |= fields
    await cluster.client.create(EVENTS, {"apiVersion": "v1", "kind": "Event", "message": message, **event}, "default")


async def test_a_cluster_that_works_has_no_entries(cluster):
    survey = await survey_after(cluster, workload(container=probe("readinessProbe")), service())
    assert survey == {"problems": [], "inProgress": [], "notes": [], "unchecked": []}


async def test_the_objects_that_one_cause_breaks_share_an_entry(cluster):
    uses_claim = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
    web = workload(more="replicas: 3", template=uses_claim)
    survey = await survey_after(cluster, claim("storageClassName: fast, "), web, service(), WEB_INGRESS)
    assert list_titles(survey["problems"]) == [
        ["persistentvolumeclaim/data", "deployment/web", "service/web", "ingress/web"]
    ]


async def test_pods_that_lack_the_same_secret_share_an_entry(cluster):
    pods = [pod(name, container=f"envFrom: [{{secretRef: {{name: {name[0]}}}}}]") for name in ("a1", "a2", "b1")]
    assert list_titles((await survey_after(cluster, *pods))["problems"]) == [["pod/a1", "pod/a2"], ["pod/b1"]]


async def test_a_pod_is_starting_until_its_probe_has_failed_for_too_long(cluster):
    cluster.behave(Rule(Behaviour(ready=False), image="app:1"))
    survey = await survey_after(cluster, pod(container=probe("readinessProbe", failures=20)), seconds=5)
    assert survey["problems"] == []
    assert survey["inProgress"][0]["sentence"].startswith("pod/web is starting")
    assert "readinessProbe" in (await survey_after(cluster))["problems"][0]["sentence"]


async def test_what_a_setting_holds_back_is_a_note(cluster):
    survey = await survey_after(cluster, workload(more="replicas: 0"), CRONJOB)
    assert survey["problems"] == []
    assert survey["notes"][0].endswith("cronjob/nightly, deployment/web")


async def test_the_usual_taint_of_a_control_plane_node_is_no_note_but_its_cordon_is(cluster):
    taint = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
    await cluster.client.patch(NODES, "node-1", "", {"spec": {"taints": [taint]}})
    assert (await survey_after(cluster, seconds=1))["notes"] == []
    await cluster.client.patch(NODES, "node-1", "", {"spec": {"unschedulable": True}})
    assert (await survey_after(cluster, seconds=1))["notes"][0].endswith("node/node-1")


async def test_a_service_of_a_workload_without_replicas_is_a_problem(cluster):
    survey = await survey_after(cluster, workload(more="replicas: 0"), service())
    assert list_titles(survey["problems"]) == [["service/web"]]


async def test_a_port_that_no_probe_tests_is_named_as_not_checked(cluster):
    [gap] = (await survey_after(cluster, workload(), service()))["unchecked"]
    assert "`podium why service/web`" in gap


async def test_kinds_that_the_user_may_not_list_are_named(cluster):
    grants = build_cluster_role("reader", ["list"], ["pods"]), build_binding("reader")
    survey = await survey_after(cluster, *grants, pod(spec="schedulerName: other"), user=BOB)
    assert list_titles(survey["problems"]) == [["pod/web"]]
    assert all(resource in survey["unchecked"][0] for resource in ("nodes", "services", "events"))


async def test_a_namespace_has_only_its_own_problems(cluster):
    await cluster.apply(object_("Namespace", "shop"))
    await cluster.apply(service(), namespace="shop")
    survey = await survey_after(cluster, pod(spec="schedulerName: other"), namespace="shop")
    assert list_titles(survey["problems"]) == [["service/web"]]


async def test_a_list_that_is_cut_says_so(cluster):
    pods = [pod(f"p{number}", spec="schedulerName: other") for number in range(MAX_ENTRIES + 1)]
    survey = await survey_after(cluster, *pods)
    assert len(survey["problems"]) == MAX_ENTRIES
    assert "more objects" in survey["unchecked"][-1]


async def test_a_cluster_without_nodes_has_one_problem():
    async with Cluster(clock="virtual", nodes=0) as cluster:
        assert list_titles((await survey_after(cluster, workload()))["problems"]) == [["nodes", "deployment/web"]]


async def test_an_unknown_warning_of_a_pod_is_quoted_for_its_service(cluster):
    await survey_after(cluster, pod(), service())
    await record_warning(cluster, await cluster.get("pod/web"), "MeshFailed", "no sidecar")
    quote = "pod/web has the warning MeshFailed: no sidecar"
    assert quote in await cluster.why("service/web", chain=True)
    assert quote in (await survey_after(cluster))["notes"][0]


@pytest.mark.parametrize("end", ["withdrawn", "not repeated", "other port"])
async def test_a_port_that_the_proxy_cannot_open_is_a_problem_until_that_ends(cluster, end):
    await survey_after(cluster, pod(), service())
    web = await cluster.get("service/web")
    await record_warning(cluster, web, "ListenFailed", "cannot listen on TCP 127.1.0.1:80: Permission denied; ask root")
    [entry] = (await survey_after(cluster))["problems"]
    assert (entry["sentence"].startswith("service/web does not answer at"), entry["next"]) == (True, "Ask root.")
    if end == "withdrawn":
        await record_warning(
            cluster, web, "ListenFailureEnded", "no longer fails to listen on TCP 127.1.0.1:80", "Normal"
        )
    elif end == "other port":
        await cluster.apply(service(port="port: 8080"))
    assert (await survey_after(cluster, seconds=700 if end == "not repeated" else 1))["problems"] == []


@pytest.mark.parametrize(("host", "problems"), [("node-1", 0), ("node-2", 1)])
async def test_only_the_machine_that_cannot_open_a_port_withdraws_its_warning(cluster, host, problems):
    await survey_after(cluster, pod(), service())
    web, address = await cluster.get("service/web"), "TCP 127.1.0.1:80"
    failure, end = f"cannot listen on {address}: Permission denied; ask root", f"no longer fails to listen on {address}"
    await record_warning(cluster, web, "ListenFailed", failure, source={"host": "node-1"})
    await record_warning(cluster, web, "ListenFailureEnded", end, "Normal", source={"host": host})
    assert len((await survey_after(cluster, seconds=1))["problems"]) == problems


@pytest.mark.parametrize(("service_type", "problems"), [("NodePort", 0), ("ClusterIP", 1)])
async def test_a_port_that_needs_root_is_a_note_if_the_service_answers_elsewhere(cluster, service_type, problems):
    await survey_after(cluster, pod(), service())
    await cluster.client.patch(SERVICES, "web", "default", {"spec": {"type": service_type}})
    web = await cluster.get("service/web")
    message = f"cannot listen on TCP {web['spec']['clusterIP']}:80: Permission denied; ask root"
    await record_warning(cluster, web, "ListenFailed", message)
    survey = await survey_after(cluster)
    assert (len(survey["problems"]), len(survey["notes"])) == (problems, 1 - problems)


async def test_a_deleted_pod_names_the_driver_that_it_waits_for(cluster):
    cluster.behave(Rule(Behaviour(stop_seconds=999), image="app:1"))
    await survey_after(cluster, pod())
    await cluster.delete("pod/web")
    await record_warning(cluster, await cluster.get("pod/web"), "FailedUnmount", "the CSI driver disks has not")
    assert "is being deleted, but the CSI driver disks has not" in await cluster.why("pod/web")


async def test_a_policy_has_no_effect_only_until_it_is_reported_as_enforced(cluster):
    metadata = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}}
    survey = await survey_after(cluster, metadata | {"spec": {"podSelector": {}}})
    assert (survey["problems"], ["has no effect" in note for note in survey["notes"]]) == ([], [True])
    await record_warning(cluster, await cluster.get("networkpolicy/deny"), "Enforced", "enforced", "Normal")
    assert (await survey_after(cluster))["notes"] == []
    assert "no effect" not in await cluster.why("networkpolicy/deny")


async def test_a_refused_signal_explains_why_a_deleted_pod_stays(cluster):
    cluster.behave(Rule(Behaviour(stop_seconds=999), image="app:1"))
    await survey_after(cluster, pod())
    await cluster.delete("pod/web")
    await record_warning(cluster, await cluster.get("pod/web"), "FailedKillPod", "permission denied")
    assert "the container runtime did not stop it: permission denied" in await cluster.why("pod/web")


@pytest.mark.parametrize("host_network", [False, True])
async def test_pods_with_one_address_are_named_unless_they_use_the_nodes_network(cluster, host_network):
    spec = {"nodeName": "far", "hostNetwork": host_network, "containers": [{"name": "main", "image": "app:1"}]}
    for name, address in {"a": "10.1.2.3", "b": "10.1.2.3", "c": "10.1.2.4"}.items():
        await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
        status = {"status": {"phase": "Running", "podIP": address, "conditions": [{"type": "Ready", "status": "True"}]}}
        await cluster.client.patch(PODS, name, "default", status, subresource="status")
    survey = await build_problems_response(cluster._runtime.api, ADMIN_IDENTITY, "", now=cluster.system.clock.time())
    assert list_titles(survey["problems"]) == ([] if host_network else [["pod/a", "pod/b"]])
    assert ("pod/b on far have the same address 10.1.2.3" in str(await cluster.why("pod/a"))) != host_network


async def test_a_pod_that_cannot_terminate_is_listed_although_its_workload_is_ready(cluster):
    await survey_after(cluster, workload(), seconds=5)
    [name] = [obj["metadata"]["name"] for obj in (await cluster.client.list(PODS, "default")).objects()]
    await cluster.client.patch(PODS, name, "default", {"metadata": {"finalizers": ["example.com/hold"]}})
    await cluster.client.delete(PODS, name, "default")
    assert list_titles((await survey_after(cluster, seconds=120))["problems"]) == [[f"pod/{name}"]]
