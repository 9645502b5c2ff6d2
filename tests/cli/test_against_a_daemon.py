"""Runs the verbs as processes against a daemon and checks their output."""

import json
import os
import signal
import ssl
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.podium_cli import WEB, PodiumCli
from tests.embedding.manifests import define_kind_with_object

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


@pytest.fixture(scope="module")
def podium(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PodiumCli]:
    folder = tmp_path_factory.mktemp("podium")
    cli = PodiumCli(folder)
    data_dir_flag = ("--data-dir", str(folder / "data"))
    cli.says("up", "--detach", *data_dir_flag, "--runtime", "simulated", "--nodes", "3", "--listen", "127.0.0.1:0")
    yield cli
    cli.run("down", *data_dir_flag)


@pytest.fixture(scope="module")
def web(podium: PodiumCli) -> str:
    output = podium.says("apply", "-f", "-", stdin=WEB)
    podium.says("rollout", "status", "deploy/web", "--timeout", "30s")
    return output


def test_an_object_is_applied_once(podium: PodiumCli, web: str) -> None:
    assert web == "deployment.apps/web created\n"
    assert podium.says("apply", "-f", "-", stdin=WEB) == "deployment.apps/web unchanged\n"


@pytest.mark.parametrize(("verb", "kind"), [("apply", "Widget"), ("create", "Gadget")])
def test_a_definition_and_an_object_of_its_kind_come_from_one_file(podium: PodiumCli, verb: str, kind: str) -> None:
    output = podium.says(verb, "-f", "-", stdin=define_kind_with_object(kind, f"{kind.lower()}s"))
    assert output.splitlines()[1] == f"{kind.lower()}.example.com/first created"


def test_a_definition_whose_names_are_taken_is_named_as_the_cause(podium: PodiumCli) -> None:
    text = define_kind_with_object("Bolt", "bolts") + "---" + define_kind_with_object("Nut", "bolt")
    process = podium.run("apply", "-f", "-", stdin=text)
    assert process.returncode == 1
    assert 'the definition bolt.example.com is not accepted: "bolt" is already in use' in process.stderr


def test_get_prints_the_tables_of_the_server(podium: PodiumCli, web: str) -> None:
    head, row = podium.says("get", "deploy/web").splitlines()
    assert head.split() == ["NAME", "READY", "UP-TO-DATE", "AVAILABLE", "AGE"]
    assert row.split()[:2] == ["web", "2/2"]
    assert podium.says("get", "no", "-o", "name").split() == ["node/node-1", "node/node-2", "node/node-3"]


def test_a_missing_object_or_type_is_a_one_line_error(podium: PodiumCli) -> None:
    assert podium.refuses("get", "deploy", "nope") == 'deployments.apps "nope" not found'
    assert podium.refuses("get", "unicorns").startswith("the server has no resource type 'unicorns'")
    assert podium.run("get", "deploy", "nope", "--ignore-not-found").returncode == 0


def test_a_rollout_is_undone(podium: PodiumCli, web: str) -> None:
    change = '{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"web:2"}]}}}}'
    podium.says("patch", "deploy/web", "-p", change)
    assert "successfully rolled out" in podium.says("rollout", "status", "deploy/web", "--timeout", "30s")
    assert podium.says("rollout", "history", "deploy/web").split()[-4:] == ["1", "<none>", "2", "<none>"]
    assert podium.says("rollout", "undo", "deploy/web") == "deployment.apps/web rolled back to revision 1\n"
    image = "jsonpath={.spec.template.spec.containers[0].image}"
    assert podium.says("get", "deploy/web", "-o", image) == "web:1\n"


def test_fields_of_containers_are_set(podium: PodiumCli) -> None:
    podium.says("create", "deployment", "set", "--image=x")
    dry = ("--dry-run=server",)
    assert podium.says("set", "image", "deploy/set", "*=y:2", *dry).endswith("/set image updated (server dry run)\n")
    assert podium.says("set", "image", "deploy/set", "*=y:2") == "deployment.apps/set image updated\n"
    assert podium.says("set", "image", "deploy/set", "x=y:2") == "deployment.apps/set unchanged\n"
    podium.says("set", "env", "deploy/set", "A=1", "B=2")
    podium.says("set", "env", "deploy/set", "A-")
    podium.says("set", "resources", "deploy/set", "--limits", "cpu=1")
    [container] = json.loads(podium.says("get", "deploy/set", "-o", "json"))["spec"]["template"]["spec"]["containers"]
    fields = container["image"], container["env"], container["resources"]
    assert fields == ("y:2", [{"name": "B", "value": "2"}], {"limits": {"cpu": "1"}})


def test_permissions_are_reported(podium: PodiumCli) -> None:
    assert podium.says("auth", "whoami") == "podium-admin  groups system:masters, system:authenticated\n"
    assert podium.says("auth", "can-i", "delete", "deploy/web") == "yes\n"
    assert podium.says("auth", "can-i", "*", "*") == "yes\n"
    podium.says("create", "role", "reader", "--verb=get", "--resource=pods")
    assert "no resource type 'unicorns'" in podium.refuses("auth", "can-i", "get", "unicorns")


def test_replicas_are_scaled_and_waited_for(podium: PodiumCli) -> None:
    podium.says("create", "deployment", "sized", "--image=x", "--replicas=1")
    assert podium.says("scale", "deploy/sized", "--replicas=2") == "deployment.apps/sized scaled\n"
    podium.says("wait", "deploy/sized", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=30s")
    assert "has no condition Nope" in podium.refuses("wait", "deploy/sized", "--for=condition=Nope", "--timeout=1s")


def test_a_deleted_object_is_gone_when_the_command_ends(podium: PodiumCli) -> None:
    podium.says("run", "one", "--image=x")
    podium.says("wait", "pod/one", "--for=condition=Ready", "--timeout=30s")
    assert podium.says("delete", "pod", "one") == "pod/one deleted\n"
    assert podium.refuses("get", "pod/one") == 'pods "one" not found'


def test_labels_are_not_overwritten_by_accident(podium: PodiumCli) -> None:
    podium.says("create", "cm", "marked", "--from-literal=a=b")
    assert podium.says("label", "cm", "marked", "x=1") == "configmap/marked labeled\n"
    assert podium.refuses("label", "cm/marked", "x=2") == "configmap/marked has x=1 already; --overwrite changes it"
    assert podium.says("get", "cm", "-l", "x=1", "-o", "name") == "configmap/marked\n"


def test_an_edit_is_written_and_a_refused_one_is_kept(podium: PodiumCli) -> None:
    podium.says("create", "cm", "edited", "--from-literal=a=before")
    podium.environment["KUBE_EDITOR"] = "sed -i s/before/after/"
    assert podium.says("edit", "cm/edited") == "configmap/edited edited\n"
    podium.environment["KUBE_EDITOR"] = "sed -i s/^data:/dota:/"
    assert "your text is kept in" in podium.refuses("edit", "cm/edited")


def test_a_node_is_drained(podium: PodiumCli, web: str) -> None:
    assert podium.says("drain", "node-1", "--force").splitlines()[-1] == "node/node-1 drained"
    assert podium.says("get", "pods", "-A", "--field-selector", "spec.nodeName=node-1", "-o", "name") == ""
    assert podium.says("uncordon", "node-1") == "node/node-1 uncordoned\n"


def test_a_description_has_the_events(podium: PodiumCli, web: str) -> None:
    lines = podium.says("describe", "deploy/web")
    assert "ScalingReplicaSet" in lines
    assert "StrategyType:" in lines


def test_a_field_is_explained(podium: PodiumCli) -> None:
    assert "FIELD: replicas <integer>" in podium.says("explain", "deploy.spec.replicas")
    assert "has no field 'nope'" in podium.refuses("explain", "deploy.spec.nope")


def test_ui_prints_a_link_that_works_once(podium: PodiumCli) -> None:
    link = podium.says("ui", "--print").strip()
    address, _, code = link.partition("/ui/#login=")
    assert address.startswith("https://127.0.0.1:")
    context = ssl._create_unverified_context()
    request = urllib.request.Request(f"{address}/ui/session", json.dumps({"code": code}).encode(), method="POST")
    with urllib.request.urlopen(request, context=context) as response:
        assert json.load(response)["user"] == "podium-admin"
    with pytest.raises(urllib.error.HTTPError, match="401"):
        urllib.request.urlopen(request, context=context)


def test_why_names_the_cause_and_the_next_step(podium: PodiumCli) -> None:
    spec = "{selector: {a: b}, ports: [{port: 80}]}"
    podium.says("apply", "-f", "-", stdin=f"{{apiVersion: v1, kind: Service, metadata: {{name: lost}}, spec: {spec}}}")
    (line,) = podium.says("why", "service/lost", "--short").splitlines()
    cause, _, step = line.partition(". Next: ")
    assert cause == "service/lost has no endpoints: no pod has the labels of spec.selector a=b"
    assert step.startswith("Correct spec.selector")


def test_why_prefers_the_object_of_a_name_that_has_a_problem(podium: PodiumCli) -> None:
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: twin}, spec: {containers: [{name: main, image: app}]}}"
    service = "{apiVersion: v1, kind: Service, metadata: {name: twin}, spec: {selector: {a: b}, ports: [{port: 80}]}}"
    podium.says("apply", "-f", "-", stdin=f"{pod}\n---\n{service}")
    podium.says("wait", "pod/twin", "--for=condition=Ready")
    assert podium.says("why", "twin", "--short").startswith("service/twin has no endpoints")
    podium.says("delete", "pod/twin", "service/twin")
    assert "found no object named 'twin' in default" in podium.refuses("why", "twin")


def test_why_asks_admission_and_the_scheduler(podium: PodiumCli) -> None:
    containers = "containers: [{name: main, image: app}]"
    pod = f"{{apiVersion: v1, kind: Pod, metadata: {{name: picky}}, spec: {{nodeSelector: {{a: b}}, {containers}}}}}"
    template = f"{{spec: {{restartPolicy: Never, priorityClassName: absent, {containers}}}}}"
    job = f"{{apiVersion: batch/v1, kind: Job, metadata: {{name: refused}}, spec: {{template: {template}}}}}"
    podium.says("apply", "-f", "-", stdin=f"{pod}\n---\n{job}")
    assert "none has the labels of spec.nodeSelector a=b" in podium.says("why", "pod/picky", "--short")
    assert "the pod names that class (spec.priorityClassName)" in podium.says("why", "job/refused")
    podium.says("delete", "pod/picky", "job/refused")


@pytest.mark.usefixtures("web")
def test_why_tells_who_made_a_pod_and_why_it_has_its_node(podium: PodiumCli) -> None:
    name = podium.says("get", "pods", "-l", "app=web", "-o", "name").split()[0]
    first, *others = podium.says("why", name, "--history").splitlines()
    assert first.startswith(f"{name} shows no problem: it is ready at ")
    assert podium.says("why", name.removeprefix("pod/")).splitlines() == [first]
    assert any(line.endswith(f"the replicaset controller created {name}") for line in others), others
    explanation = json.loads(podium.says("why", name, "--json"))
    assert explanation["steps"][0]["object"] == "deployment/web"
    assert explanation["placement"]["node"] == explanation["placement"]["ranked"][0]["node"]


def test_a_simulated_daemon_takes_faults(podium: PodiumCli) -> None:
    podium.says("fault", "refuse", "403", "--path", "configmaps", "--times", "1", "--message", "not now")
    assert "not now" in podium.refuses("get", "configmaps")
    podium.says("get", "configmaps")
    assert podium.says("fault", "clock-skew", "0", "-l", "kubernetes.io/os=linux").count("node-") == 3
    assert "needs a simulated disk" in podium.refuses("fault", "slow-disk", "1")
    assert "needs virtual time" in podium.refuses("advance", "1h")


@pytest.mark.parametrize("allowed", [False, True])
def test_a_daemon_with_real_containers_takes_faults_only_by_its_setting(tmp_path: Path, allowed: bool) -> None:
    podium, data_dir_flag = PodiumCli(tmp_path), ("--data-dir", str(tmp_path / "data"))
    (tmp_path / "podium.yaml").write_text("runtime: process\nlisten: 127.0.0.1:0\n" + "faults: true\n" * allowed)
    podium.says("up", "--detach", *data_dir_flag, "--config", str(tmp_path / "podium.yaml"))
    try:
        if allowed:
            podium.says("fault", "kill", "control-plane/scheduler")
        error = podium.refuses("fault", "power-off", "node-1")
        assert ("needs simulated nodes" if allowed else "needs the setting `faults: true`") in error
    finally:
        podium.run("down", *data_dir_flag)


def test_a_deleted_object_comes_back_as_it_was(podium: PodiumCli) -> None:
    podium.says("create", "configmap", "colours", "--from-literal=sky=blue")
    podium.says("patch", "configmap", "colours", "-p", '{"data": {"sky": "grey"}}')
    assert "  data.sky: blue -> grey" in podium.says("history", "configmap/colours").splitlines()
    podium.says("delete", "configmap", "colours")
    assert "was deleted since" in podium.says("history", "configmap/colours")
    assert podium.says("undelete", "configmap/colours") == "configmap/colours created again\n"
    assert "sky: grey" in podium.says("get", "configmap", "colours", "-o", "yaml")
    assert "exists" in podium.refuses("undelete", "configmap/colours")
    assert "is unknown" in podium.refuses("undelete", "configmap/never")


def test_objects_are_printed_and_compared_as_they_were(podium: PodiumCli) -> None:
    podium.says("create", "namespace", "past")
    for name, number in (("one", "1"), ("two", "1"), ("gone", "1")):
        podium.says("create", "configmap", name, f"--from-literal=x={number}", "-n", "past")
    revision = podium.says("get", "cm", "gone", "-n", "past", "-o", "jsonpath={.metadata.resourceVersion}").strip()
    podium.says("patch", "cm", "one", "-n", "past", "-p", '{"data": {"x": "2"}}')
    podium.says("delete", "cm", "gone", "-n", "past")
    then = ("-n", "past", "--at", revision)
    assert podium.says("get", "cm", "one", *then, "-o", "jsonpath={.data.x}") == "1\n"
    names = ["configmap/gone", "configmap/kube-root-ca.crt", "configmap/one", "configmap/two"]
    assert podium.says("get", "cm", *then, "-o", "name").split() == names
    assert "  x:  1" in podium.says("describe", "cm/gone", *then).splitlines()
    compared = podium.run("diff", "cm", *then)
    assert compared.returncode == 1
    assert compared.stdout.splitlines() == ["configmap/gone deleted", "configmap/one changed", "  data.x: 1 -> 2"]
    assert podium.run("diff", "cm", *then, "--to", revision).returncode == 0
    assert podium.refuses("get", "cm", "--at", "999999999").startswith("revision 999999999 does not exist yet")
    assert "before the recorded history, which begins at" in podium.refuses("get", "cm", "--at", "2020-01-01T00:00:00Z")


def test_diff_prints_what_apply_would_change(podium: PodiumCli) -> None:
    manifest = "{apiVersion: v1, kind: ConfigMap, metadata: {name: planned}, data: {x: '%s'}}"
    assert podium.run("diff", "-f", "-", stdin=manifest % 1).stdout == "configmap/planned created\n"
    podium.says("apply", "-f", "-", stdin=manifest % 1)
    assert podium.says("diff", "-f", "-", stdin=manifest % 1) == ""
    assert "  data.x: 1 -> 2" in podium.run("diff", "-f", "-", stdin=manifest % 2).stdout.splitlines()


def test_a_killed_daemon_loses_nothing_of_the_history(tmp_path: Path) -> None:
    podium, data_dir_flag = PodiumCli(tmp_path), ("--data-dir", str(tmp_path / "data"))
    up = ("up", "--detach", *data_dir_flag, "--runtime", "simulated", "--nodes", "0", "--listen", "127.0.0.1:0")
    podium.says(*up)
    podium.says("create", "configmap", "counted", "--from-literal=x=0")
    for number in range(1, 4):
        podium.says("patch", "cm", "counted", "-p", f'{{"data": {{"x": "{number}"}}}}')
    os.kill(json.loads((tmp_path / "data" / "daemon.json").read_text())["pid"], signal.SIGKILL)
    podium.says(*up)
    try:
        versions = json.loads(podium.says("history", "cm/counted", "-o", "json"))["versions"]
        assert [version["object"]["data"]["x"] for version in versions] == ["0", "1", "2", "3"]
        assert all(version["time"] and version["by"] for version in versions)
    finally:
        podium.says("down", *data_dir_flag)


def test_a_fork_shows_what_a_command_would_do(podium: PodiumCli, web: str) -> None:
    before = podium.says("get", "pods", "-o", "name")
    command = (sys.executable, "-m", "orchestrator.cli.main", "scale", "deploy/web", "--replicas=6")
    output = podium.says("fork", "--", *command)
    assert "deployment default/web: 6 ready, 2 before" in output
    assert podium.says("get", "pods", "-o", "name") == before
    failed = podium.run("fork", "--", "false")
    assert failed.returncode == 1
    assert "the command has failed with exit status 1" in failed.stdout


def test_a_fork_begins_at_an_earlier_revision_or_in_a_snapshot(podium: PodiumCli, web: str) -> None:
    podium.says("create", "deployment", "forked", "--image=x", "--replicas=2")
    podium.says("wait", "deploy/forked", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=30s")
    revision = podium.says("get", "deploy", "forked", "-o", "jsonpath={.metadata.resourceVersion}").strip()
    saved = str(podium.folder / "saved")
    podium.says("store", "snapshot", "save", saved, "--data-dir", str(podium.folder / "data"))
    podium.says("delete", "deploy", "forked")
    command = (sys.executable, "-m", "orchestrator.cli.main", "scale", "deploy/forked", "--replicas=4")
    for source in (("--at", revision), ("--snapshot", saved)):
        assert "deployment default/forked: 4 ready, 2 before" in podium.says("fork", *source, "--", *command)
    assert "is no whole snapshot" in podium.refuses("fork", "--snapshot", sys.executable, "--", "true")


def test_simulated_nodes_need_no_images(podium: PodiumCli) -> None:
    note = "simulated containers run no program, so every image name works"
    assert podium.run("image", "list").stderr == f"node-1, node-2, node-3: {note}\n"
    assert podium.says("image", "load", "web:1") == f"nothing to load: {note} (node-1, node-2, node-3)\n"
    assert podium.refuses("image", "remove", "web:1") == f"no node has an image web:1; node-1, node-2, node-3: {note}"
