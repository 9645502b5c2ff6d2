"""Objects that an earlier release stored keep working, although a later rule refuses them."""

import json
from contextlib import closing, suppress
from pathlib import Path

import pytest
from msgspec.structs import replace

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cli.doctor.objects import check_objects
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection
from tests.apiserver.writes.injector import build_injector
from tests.e2e.releases import extract_release, run_python
from tests.support.polling import block_until

pytestmark = pytest.mark.slow
STORE_OBJECTS = """
import json, pathlib, sys
from orchestrator import Cluster
with Cluster.start(nodes=1, data_dir=pathlib.Path(sys.argv[1])) as cluster:
    cluster.apply(json.loads(sys.argv[2]))
    cluster.wait("deployment/deployment", "Available", timeout=90)
"""
KINDS = ("Deployment", "StatefulSet", "DaemonSet")


def build_volume(name="files", mode=644):
    return {"name": name, "projected": {"defaultMode": mode, "sources": []}}


def build_pod_spec():
    container = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "files", "mountPath": "/files"}]}
    return {"containers": [container], "volumes": [build_volume()]}


def build_workload(kind, name):
    template = {"metadata": {"labels": {"app": name}}, "spec": build_pod_spec()}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A cluster whose data directory 7b8cd725 has written."""
    data_dir, release = tmp_path_factory.mktemp("data"), extract_release("7b8cd725", tmp_path_factory.mktemp("release"))
    job_spec = {"suspend": True, "template": {"spec": build_pod_spec() | {"restartPolicy": "Never"}}}
    objects = [build_workload(kind, kind.lower()) for kind in KINDS] + [build_workload("Deployment", "spare")]
    objects.append({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"}, "spec": job_spec})
    run_python(release, "-c", STORE_OBJECTS, data_dir, json.dumps(objects))
    with Cluster.start(nodes=1, data_dir=data_dir, serve=True) as cluster:
        yield cluster


@pytest.fixture
def connection(cluster, tmp_path):
    (tmp_path / "config").write_text(cluster.kubeconfig())
    with closing(ApiConnection(load_access(str(tmp_path / "config"), None, {}, Path.home()))) as connection:
        yield connection


def wait_for_pod(cluster, app, is_wanted=lambda pod: True):
    def find_pod():
        pods = [pod for pod in cluster.list("pods", app=app) if "deletionTimestamp" not in pod.metadata]
        return next((pod for pod in pods if pod.status.phase == "Running" and is_wanted(pod)), None)

    return block_until(find_pod, timeout_seconds=60)


@pytest.mark.parametrize("kind", KINDS)
def test_a_deleted_pod_comes_back(cluster, kind):
    deleted = wait_for_pod(cluster, kind.lower())
    cluster.delete("pod", deleted.metadata.name)
    replacement = wait_for_pod(cluster, kind.lower(), lambda pod: pod.metadata.uid != deleted.metadata.uid)
    assert replacement.spec.volumes[0].projected.defaultMode == 644


def test_a_suspended_job_can_be_resumed(cluster):
    cluster.patch("job/job", {"spec": {"suspend": False}})
    assert cluster.wait("job/job", "Complete", timeout=60).status.succeeded == 1


def test_a_change_of_other_fields_rolls_out_and_the_object_can_be_deleted(cluster):
    volumes = [build_volume("first", 0o644), build_volume()]
    cluster.patch("deployment/spare", {"spec": {"template": {"spec": {"volumes": volumes, "hostname": "new"}}}})
    wait_for_pod(cluster, "spare", lambda pod: pod.spec.get("hostname") == "new")
    cluster.delete("deployment/spare")
    assert cluster.find("deployment/spare") is None


@pytest.mark.parametrize(
    ("change", "field"),
    [
        ({"volumes": [build_volume(mode=755)]}, "defaultMode"),
        ({"volumes": [build_volume(), build_volume("second", 600)]}, "defaultMode"),
        ({"hostname": "Bad Name"}, "hostname"),
    ],
)
def test_a_further_mistake_is_refused(cluster, change, field):
    with pytest.raises(StatusError, match=field):
        cluster.patch("deployment/deployment", {"spec": {"template": {"spec": change}}})


def test_a_stored_violation_does_not_excuse_another_from_admission(cluster):
    volume = 'Object.spec.volumes{name: "injected", projected: Object.spec.volumes.projected{defaultMode: MODE}}'

    def inject_and_replace_pod(mode):
        patch = f'[JSONPatch{{op: "add", path: "/spec/volumes/-", value: {volume.replace("MODE", str(mode))}}}]'
        cluster.apply(build_injector(patch))
        cluster.delete("pod", wait_for_pod(cluster, "statefulset").metadata.name)

    inject_and_replace_pod(0o644)
    wait_for_pod(cluster, "statefulset", lambda pod: pod.spec.volumes[-1].name == "injected")
    inject_and_replace_pod(755)
    event = block_until(lambda: [event for event in cluster.list("events") if event.reason == "FailedCreate"])[0]
    assert ("Invalid value: 755" in event.message, "644" in event.message) == (True, False)
    cluster.delete("mutatingadmissionpolicybinding/inject")
    wait_for_pod(cluster, "statefulset")


def test_a_client_with_the_token_of_a_controller_gets_no_exemption(connection):
    token_path = "/api/v1/namespaces/kube-system/serviceaccounts/replicaset-controller/token"
    with suppress(StatusError):
        connection.request("POST", token_path.rsplit("/", 2)[0], body={"metadata": {"name": "replicaset-controller"}})
    token = connection.request("POST", token_path, body={"spec": {}})[1]["status"]["token"]
    access = replace(connection.refresh_credentials(), certificate=b"", key=b"", token=token)
    pod = {"metadata": {"name": "new"}, "spec": build_pod_spec()}
    with closing(ApiConnection(access)) as controller, pytest.raises(StatusError, match="defaultMode"):
        controller.request("POST", "/api/v1/namespaces/default/pods", body=pod)


def test_only_a_kubelet_may_report_a_pod_status_that_breaks_a_later_rule(cluster, connection):
    pod = wait_for_pod(cluster, "daemonset")
    path = f"/api/v1/namespaces/default/pods/{pod.metadata.name}/status"
    node = {"Impersonate-User": f"system:node:{pod.spec.nodeName}", "Impersonate-Group": "system:nodes"}

    def report(status, headers):
        access = replace(connection.access, impersonation=tuple(headers.items()))
        with closing(ApiConnection(access)) as caller:
            patch, media_type = {"status": status}, "application/merge-patch+json"
            return caller.request("PATCH", path, {"dryRun": "All"}, patch, content=media_type)[1]["status"]

    assert report({"observedGeneration": -1}, node)["observedGeneration"] == -1
    with pytest.raises(StatusError, match="observedGeneration: Invalid value: -1"):
        report({"observedGeneration": -1}, {})
    with pytest.raises(StatusError, match="qosClass: Invalid value"):  # Earlier releases had this rule.
        report({"observedGeneration": -1, "qosClass": "Guaranteed"}, node)


def test_doctor_lists_the_owners_but_not_their_pods(connection):
    findings = [finding for finding in check_objects(connection) if "spare" not in finding.subject]
    names = [kind.lower() for kind in (*KINDS, "Job")]
    assert {finding.subject for finding in findings} == {f"{name}/{name} in default" for name in names}
    assert all("defaultMode: Invalid value: 644" in finding.message for finding in findings)
