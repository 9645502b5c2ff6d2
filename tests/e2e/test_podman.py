"""An ordinary user who has only Podman gets real containers."""

import json
import os
import re
import shlex

import pytest

from orchestrator.kubelet.runtime.docker.specification import POD_UID
from tests.e2e import pod_fields
from tests.e2e.images import USERS, build_busybox_archive
from tests.e2e.podman_machine import USE_OVERLAY, start_podman_machine
from tests.e2e.registry import PASSWORD, USER
from tests.e2e.workloads import pod, service

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")]

CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}
POLICIES = ("Always", "Never")
FETCH = "podium exec web -- busybox timeout 5 busybox wget -qO- http://web.default.svc.cluster.local/page"


def build_pod(name, image, *command, **spec):
    container = {"name": "c", "image": image, "command": command, "ports": [{"name": "http", "containerPort": 8080}]}
    container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    return pod(name, container, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}], **spec)


def deploy_web_server(machine):
    login = f"--docker-server={machine.registry} --docker-username={USER} --docker-password={PASSWORD}"
    machine.run(f"podium create secret docker-registry login {login}")
    command = ("busybox", "httpd", "-f", "-p", "8080", "-h", "/data")
    server = build_pod("web", f"{machine.registry}/web:1", *command, imagePullSecrets=[{"name": "login"}])
    machine.apply(CLAIM, server, service("web", ports=[{"port": 80, "targetPort": 8080}]))


def kill_daemon(machine):
    machine.run(f"kill -9 {json.loads((machine.data_dir / 'daemon.json').read_text())['pid']}")


def test_a_new_cluster_runs_on_podman_and_its_pods_outlive_the_service_and_the_daemon():
    with start_podman_machine() as machine:
        assert "docker runtime (Podman)" in machine.run("podium up -d")
        machine.run("podman run -d --name foreign --network none podium.dev/pause:2")
        deploy_web_server(machine)
        machine.wait("podium exec web -- busybox sh -c 'echo hello | busybox tee /data/page'")
        assert machine.wait(FETCH) == "hello\n"
        containers = machine.run("podman ps -q --filter name=k8s_")
        machine.run("kill -9 $(pgrep -f '^podman system service')")
        assert machine.wait(FETCH) == "hello\n"
        kill_daemon(machine)
        machine.run("podium up -d")
        assert machine.wait(FETCH) == "hello\n"
        assert machine.run("podman ps -q --filter name=k8s_") == containers
        kill_daemon(machine)
        machine.run("podium reset --yes")
        assert machine.run("podman ps -a --format '{{.Names}} {{.Exited}}'") == "foreign false\n"
        assert "system service" not in machine.run("ps ax")


@pytest.fixture(scope="module")
def running():
    """A machine with a cluster that has a claim, and with the image ``USERS``."""
    with start_podman_machine() as machine:
        (machine.user.home / "image.tar").write_bytes(build_busybox_archive())
        machine.run(f"podman import --change 'ENV PATH=/bin' image.tar {USERS}; podium up -d")
        machine.apply(CLAIM)
        yield machine


def test_podman_waits_for_the_network_container_without_a_busy_loop_and_notices_its_exit(running):
    count_sleeps = (
        "cat /proc/$(pgrep -nf '^podman system service')/task/*/status | awk '/^vol/ {n += $2} END {print n}'"
    )
    before, after = map(int, running.run(f"{count_sleeps}; sleep 2; {count_sleeps}").split())
    assert after - before < 1000
    container = running.run("podman ps -q --filter name=-network").strip()
    running.run(f"podman kill {container}")
    running.wait(f"podman ps -q --filter name=-network | grep -v {container}")


def test_a_pod_runs_in_the_namespaces_of_the_host(running):
    script = "hostname >/data/page; exec httpd -f -p 8080 -h /data"
    running.apply(build_pod("web", USERS, "sh", "-c", script, hostNetwork=True, hostPID=True))
    assert running.wait("curl -fs http://127.0.0.1:8080/page") == running.run("uname -n")


def test_the_tail_of_a_log_has_an_unfinished_line(running):
    running.apply(build_pod("writer", USERS, "printf", "first\\nlast", restartPolicy="Never"))
    running.wait("podium get pod writer | grep Completed")
    assert running.run("podium logs writer --tail 1") == "last"


def test_the_log_of_a_failed_container_becomes_its_termination_message(running):
    failing = build_pod("failing", USERS, "sh", "-c", "printf reason; exit 1", restartPolicy="Never")
    failing["spec"]["containers"][0]["terminationMessagePolicy"] = "FallbackToLogsOnError"
    running.apply(failing)
    running.wait("podium get pod failing -o jsonpath='{.status.phase}' | grep Failed")
    assert running.run("podium get pod failing -o jsonpath='{..terminated.message}'").strip() == "reason"


def test_a_missing_program_fails_the_pod(running):
    running.apply(build_pod("missing", USERS, "absent", restartPolicy="Never"))
    running.wait("podium get pod missing -o jsonpath='{.status.phase}' | grep Failed")
    assert "StartError" in running.run("podium get pod missing")


def test_a_pod_starts_although_an_interrupted_creation_has_reserved_its_names(running):
    running.apply(build_pod("late", USERS, "sleep", "9999", schedulingGates=[{"name": "test"}]))
    uid = running.run("podium get pod late -o jsonpath={.metadata.uid}").strip()
    # A Podman with another database leaves entries in the shared storage that the cluster's Podman does not list.
    settings = '[engine]\nruntime = "runc"\nstatic_dir = "%s/other"\n'
    running.run(f"printf '{settings}' $HOME >other.conf")
    for container in "POD", "c":
        name = f"k8s_{container}_late_default_{uid}_0"
        running.run(f"CONTAINERS_CONF=other.conf podman create --network none --name {name} {USERS} true")
    assert running.run("podman ps --all --external | grep -c 'Storage.*_late_'") == "2\n"
    running.run("""podium patch pod late --type merge -p '{"spec": {"schedulingGates": null}}'""")
    running.run("podium wait pod/late --for condition=Ready --timeout 1m")
    assert "Storage" not in running.run("podman ps --all --external")


def test_a_user_outside_the_subordinate_ids_is_explained(running):
    running.apply(build_pod("high", USERS, "true", securityContext={"runAsUser": 1_000_680_000}))
    running.wait("podium why pod/high | grep /etc/subuid")
    running.run("podium delete pod high")


def test_a_built_image_is_removed_by_its_short_name(running):
    assert "removed" in running.run(f"podman tag {USERS} hello:1; podium image remove hello:1")
    assert "hello" not in running.run("podman images")


def test_a_pod_that_was_stopped_with_its_cluster_has_no_problem(running):
    running.apply(build_pod("sleeper", USERS, "sleep", "9999"))
    running.run("podium wait pod/sleeper --for condition=Ready --timeout 2m")
    running.run("podium down --grace-period 1; podium up -d")
    running.wait("podium get pod sleeper -o jsonpath='{..ready} {..restartCount}' | grep 'true 1'")
    assert "exit code" not in running.run("podium why pod/sleeper")


@pytest.mark.nightly
def test_the_advice_moves_a_cluster_of_processes_to_containers_with_its_objects_and_volumes():
    with start_podman_machine() as machine:
        machine.run("podium up dev -d --runtime process")
        deploy_web_server(machine)
        script = "echo kept >$PODIUM_ROOT/data/page"
        machine.apply(build_pod("writer", "podium/sh", "sh", "-c", script, restartPolicy="Never"))
        machine.wait("podium get pod writer | grep Completed")
        [move] = re.findall("`(.*?)`", machine.wait("podium why pod/web | grep 'real containers'"))
        [stop] = re.findall("`(.*?)` first", machine.run(move))
        machine.run(f"{stop}; {move}")
        assert machine.wait(FETCH) == "kept\n"
        assert machine.run("podium why").startswith("no problem")


def test_a_podman_that_cannot_run_containers_leads_to_processes_and_stops_no_cluster():
    with start_podman_machine(subordinate_ids="") as machine:
        assert re.search(r"process runtime \(Podman cannot run a container: .*/etc/subuid", machine.run("podium up -d"))
        refusal = machine.run("podium up -d --runtime docker")
        assert "Podman cannot run a container" in refusal
        assert "` first" not in refusal


@pytest.mark.nightly
def test_every_field_has_the_same_effect_as_for_root_or_an_event():
    with start_podman_machine() as machine:
        (machine.user.home / "image.tar").write_bytes(build_busybox_archive())
        machine.run(f"podman import --change 'ENV PATH=/bin' image.tar {USERS}; podium up -d")
        machine.apply(*pod_fields.build_manifests())
        machine.wait("podium get pod seen | grep Completed || { podium describe pod seen; false; }")
        differences = pod_fields.find_differences(lambda name: machine.run(f"podium logs seen -c {name}"))
        events = machine.run("podium get events --field-selector reason=NotEnforced")
        events = events.replace("emptyDir.medium", "emptyDir.sizeLimit")
        assert {field: result for field, result in differences.items() if f"spec.{field}:" not in events} == {}


@pytest.mark.nightly
def test_on_root_mismatch_keeps_the_modes_that_a_database_has_set():
    security = {"runAsUser": 100, "fsGroup": 999, "fsGroupChangePolicy": "OnRootMismatch"}
    with start_podman_machine() as machine:
        machine.run("podium up -d")
        for name in ("first", "second"):
            command = ("sh", "-c", "mkdir -p -m 700 /data/db; ls -lnd /data/db")
            machine.apply(
                CLAIM, build_pod(name, "podium/sh", *command, securityContext=security, restartPolicy="Never")
            )
            assert re.match(r"drwx--[S-]--- +\d+ 100 +999 ", machine.wait(f"podium logs {name}"))
            machine.run(f"podium delete pod {name}")


@pytest.mark.nightly
def test_the_advice_about_vfs_ends_the_warning_and_keeps_the_cluster():
    with start_podman_machine() as machine:
        machine.run(USE_OVERLAY.replace("overlay", "vfs"))
        [warning] = re.findall("warning: .*vfs.*", machine.run("podium up -d 2>&1"))
        machine.apply(CLAIM, build_pod("web", "podium/sh", "sleep", "9999"))
        machine.wait("podium exec web -- sh -c 'echo kept | tee /data/page'")
        machine.run("podium down --grace-period 0")
        assert "storage driver vfs" in machine.run("podium doctor")
        reset, *lines = re.findall("`(.*?)`", warning)
        machine.run(f"echo y | {reset}")
        machine.run(f"cat >{warning.split()[-1].removesuffix('.')}", "\n".join(lines))
        assert "vfs" not in machine.run("podium doctor; podium up -d 2>&1")
        assert machine.wait("podium exec web -- cat /data/page") == "kept\n"


def test_after_a_power_cut_the_pods_follow_their_restart_policies_and_a_stuck_leftover_fails_alone():
    with start_podman_machine() as machine:
        (machine.user.home / "image.tar").write_bytes(build_busybox_archive())
        machine.run(f"podman import --change 'ENV PATH=/bin' image.tar {USERS}; podium up -d")
        command = ("sh", "-c", "echo began; sleep 1000")
        machine.apply(CLAIM, *(build_pod(name.lower(), USERS, *command, restartPolicy=name) for name in POLICIES))
        machine.wait("podium logs always | grep began && podium logs never")
        sandbox = json.loads(machine.run("podman inspect $(podman ps -q --filter name=k8s_POD_never)"))[0]
        labels = sandbox["Config"]["Labels"] | {POD_UID: "gone"}
        flags = shlex.join(f"--label={name}={value}" for name, value in labels.items())
        machine.run(f"podman create --name stuck {flags} podium.dev/pause:2")
        machine.run("podman create --name foreign --network container:stuck podium.dev/pause:2")
        machine.cut_power()
        machine.run("podium up -d")
        machine.wait("podium exec always -- echo runs")
        assert machine.run("podium logs always --previous") == "began\n"
        machine.wait("podium get pod never -o jsonpath={.status.phase} | grep Failed")
        assert machine.run("podium logs never") == "began\n"
        machine.wait("podium status | grep 'earlier start is not removed (stuck: '")
        machine.run("podman rm foreign")
        machine.wait("podium status | grep 'earlier start' >/dev/null || echo gone")


@pytest.mark.nightly
def test_a_followed_log_has_every_line_across_rotations_and_an_ingress_shows_its_port():
    with start_podman_machine() as machine:
        (machine.user.home / "image.tar").write_bytes(build_busybox_archive())
        (machine.user.home / "podium.yaml").write_text("kubelet: {containerLogMaxSize: 100Ki}")
        machine.run(f"podman import --change 'ENV PATH=/bin' image.tar {USERS}; podium up -d --config podium.yaml")
        script = "echo 0; until [ -e /go ]; do sleep 1; done; "
        script += "for n in 0 1500 3000; do busybox seq $((n + 1)) $((n + 1500)); sleep 2; done"
        machine.apply(CLAIM, build_pod("writer", USERS, "sh", "-c", script, restartPolicy="Never"))
        machine.wait("podium logs writer")
        machine.run("""
            podium logs -f writer >followed &
            until [ -s followed ]; do sleep 0.2; done; podium exec writer -- touch /go; wait $!
        """)
        assert machine.run("cat followed").split() == list(map(str, range(4501)))
        assert len(machine.run("podium logs writer").split()) < 4500

        machine.run("podium create ingress web --rule=/*=web:80")
        address, port = machine.wait("podium get ingress web --no-headers | grep 127").split()[3:5]
        assert "503" in machine.run(f"busybox wget -O- http://{address}:{port} 2>&1 || true")
