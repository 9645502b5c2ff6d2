"""What the programs of a pod see of its fields, on all runtimes with real programs."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.host.ports import free_port
from orchestrator.kubelet.runtime import pod_cgroup
from tests.charts.stand_in import replace
from tests.e2e import seen
from tests.e2e.binaries import unavailable
from tests.e2e.daemon import CommandFailed
from tests.e2e.images import USERS
from tests.e2e.space import Space, fetch

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="pods need networks of their own"),
    pytest.mark.parametrize("runtime", ["process", "docker", "cri"], indirect=True, scope="module"),
]

ENDS = {"restartPolicy": "Never"}
FOREVER = ["sh", "-c", "while :; do sleep 0.2; done"]


def image(space: Space) -> str:
    return "podium/sh" if space.runtime == "process" else "busybox:e2e"


def pod(space: Space, name: str, *containers: dict[str, Any], **spec: Any) -> dict[str, Any]:
    made = [{"name": f"c{number}", "image": image(space), **one} for number, one in enumerate(containers)]
    full = {"terminationGracePeriodSeconds": 0, "containers": made, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": full}


def test_names_of_the_pod_and_its_aliases_are_in_its_hosts_file(space: Space) -> None:
    aliases = [{"ip": "192.0.2.7", "hostnames": ["one.example", "two"]}]
    space.apply(pod(space, "named", {"command": FOREVER}, subdomain="db", hostAliases=aliases))
    space.ready("named")
    ip = space.json("get", "pod", "named")["status"]["podIP"]
    lines = space.exec("named", "cat /etc/hosts").splitlines()
    assert f"{ip}\tnamed.db.{space.namespace}.svc.cluster.local\tnamed" in lines
    assert lines[-1] == "192.0.2.7\tone.example\ttwo"


def test_a_host_port_leads_to_the_pod(space: Space) -> None:
    port = free_port()
    serve = "mkdir -p /tmp/$0; echo found > /tmp/$0/index.html; exec busybox httpd -f -p 8080 -h /tmp/$0"
    ports = [{"containerPort": 8080, "hostPort": port}]
    space.apply(pod(space, "served", {"command": ["sh", "-c", serve, space.namespace], "ports": ports}))
    space.ready("served")
    assert space.wait("the page", lambda: fetch(f"http://127.0.0.1:{port}/")) == "found\n"
    address = space.json("get", "pod", "served")["status"]["hostIP"]
    assert fetch(f"http://{address}:{port}/") == "found\n"


def test_a_volume_in_memory_has_a_size(space: Space) -> None:
    volumes = [{"name": "fast", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}]
    mounts = [{"name": "fast", "mountPath": "/fast"}]
    space.apply(pod(space, "fast", {"command": FOREVER, "volumeMounts": mounts}, volumes=volumes))
    space.ready("fast")
    folder = "fast" if space.runtime == "process" else "/fast"
    script = f"head -c 3000000 /dev/zero > {folder}/large 2>&1; busybox stat -c %s {folder}/large"
    assert space.exec("fast", script).splitlines()[-1] == str(1024 * 1024)


def test_piped_input_ends_the_program(space: Space) -> None:
    words = ("run", "cat", "-i", "--rm", "--restart=Never", f"--image={image(space)}", "--command", "--", "cat")
    assert "hello" in space(*words, stdin="hello\n", timeout=60)


def test_an_attached_program_that_fails_ends_the_command_with_its_code(space: Space) -> None:
    program = ("--", "sh", "-c", "read word; echo got $word; exit 3")
    with pytest.raises(CommandFailed) as failed:
        space("run", "fails", "-i", "--rm", "--restart=Never", f"--image={image(space)}", *program, stdin="this\n")
    assert failed.value.code == 3
    assert failed.value.output.count("got this") == 1
    assert "couldn't attach" not in failed.value.output


def test_an_exit_code_may_restart_a_container_that_never_restarts(space: Space) -> None:
    rules = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]
    fields = {"restartPolicy": "Never", "restartPolicyRules": rules}
    space.apply(pod(space, "again", {"command": ["sh", "-c", "exit 42"], **fields}, restartPolicy="Never"))
    space.wait("a restart", lambda: space.restarts("again") >= 1)


def test_all_containers_restart_together(space: Space) -> None:
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [9]}}]
    fields = {"restartPolicy": "Never", "restartPolicyRules": rules}
    init = [{"name": "init", "image": image(space), "command": ["sh", "-c", "exit 0"]}]
    ends = {"command": ["sh", "-c", "sleep 1; exit 9"], **fields}
    space.apply(pod(space, "all", ends, {"command": FOREVER}, initContainers=init))
    space.wait("the restart of the other container", lambda: counts(space, "all") == [1, 1, 1])


def counts(space: Space, name: str) -> list[int]:
    status = space.json("get", "pod", name)["status"]
    return [one["restartCount"] for one in (*status["initContainerStatuses"], *status["containerStatuses"])]


def test_an_unsafe_sysctl_is_refused_and_a_missing_feature_is_named(space: Space) -> None:
    sysctls = {"sysctls": [{"name": "kernel.msgmax", "value": "1"}]}
    space.apply(pod(space, "unsafe", {"command": FOREVER}, securityContext=sysctls))
    space.told("SysctlForbidden", 'forbidden sysctl: "kernel.msgmax" not allowlisted')
    space.apply(pod(space, "mapped", {"command": FOREVER}, hostUsers=False))
    space.told("FailedCreatePodSandBox", "does not support spec.hostUsers")


def test_containers_of_a_pod_share_what_they_should(space: Space) -> None:
    if space.runtime == "process":
        pytest.skip("processes share everything")
    security = {"runAsGroup": 3000, "sysctls": [{"name": "net.ipv4.ip_local_port_range", "value": "2000 3000"}]}
    free = {"command": FOREVER, "securityContext": {"seccompProfile": {"type": "Unconfined"}}}
    space.apply(pod(space, "shared", {"command": FOREVER}, free, shareProcessNamespace=True, securityContext=security))
    space.ready("shared")
    see = "busybox readlink /proc/self/ns/ipc; busybox readlink /proc/self/ns/pid"
    assert space.exec("shared", see, container="c0") == space.exec("shared", see, container="c1")
    seccomp = "busybox grep Seccomp: /proc/self/status; cat /proc/sys/net/ipv4/ip_local_port_range; busybox id -g"
    assert space.exec("shared", seccomp, container="c0").split() == ["Seccomp:", "2", "2000", "3000", "3000"]
    assert space.exec("shared", seccomp, container="c1").split()[1] == "0"
    if space.runtime == "cri":
        return
    listed = subprocess.run(["docker", "ps", "--format", "{{.Names}}"], capture_output=True, text=True, check=True)
    assert f"k8s_POD_shared_{space.namespace}" in listed.stdout


def test_the_pod_of_a_database_chart_may_write_where_it_should(space: Space) -> None:
    only_with_images(space)
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    space.apply(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "auth"}, "stringData": {"password": "x"}},
    )
    spec = {
        "securityContext": {"fsGroup": 1001, "supplementalGroups": [2002], "fsGroupChangePolicy": "Always"},
        "terminationGracePeriodSeconds": 0,
        "containers": [
            {
                "name": "db",
                "securityContext": {
                    "runAsUser": 1001,
                    "runAsGroup": 1001,
                    "runAsNonRoot": True,
                    "readOnlyRootFilesystem": True,
                    "allowPrivilegeEscalation": False,
                    "capabilities": {"drop": ["ALL"]},
                },
                "ports": [{"name": "tcp", "containerPort": 5432}, {"name": "http", "containerPort": 8080}],
                "readinessProbe": {"tcpSocket": {"port": "tcp"}, "periodSeconds": 1},
                "startupProbe": {"httpGet": {"path": "/healthy", "port": "http"}, "periodSeconds": 1},
                "volumeMounts": [
                    {"name": "data", "mountPath": "/bitnami/db"},
                    {"name": "data", "mountPath": "/logs", "subPath": "own/logs"},
                    {"name": "empty", "mountPath": "/tmp", "subPath": "tmp-dir"},
                    {"name": "auth", "mountPath": "/secrets"},
                    {"name": "auth", "mountPath": "/password", "subPath": "password", "readOnly": True},
                ],
            }
        ],
        "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
            {"name": "empty", "emptyDir": {}},
            {"name": "auth", "secret": {"secretName": "auth", "defaultMode": 0o400}},
        ],
    }
    replaced, [told] = replace(spec, image(space))
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": replaced})
    space.ready("db")
    assert told.expected - set(space("logs", "db").splitlines()) == set()
    assert len(told.expected) == 11


def only_with_images(space: Space) -> None:
    if space.runtime == "process":
        pytest.skip("its programs see the files of the node")


def container(script: str, **fields: Any) -> dict[str, Any]:
    return {"image": USERS, "command": ["sh", "-c", script], **fields}


def output(space: Space, name: str, container: str = "c0") -> str:
    """What a container has printed until it ended."""
    space("wait", "--for=jsonpath={.status.phase}=Succeeded", f"pod/{name}", "--timeout=60s")
    return space("logs", name, "-c", container)


def test_every_field_has_its_effect(space: Space) -> None:
    only_with_images(space)
    space.apply(*seen.manifests())
    logs = {name: seen.told(output(space, "seen", name)) for name in seen.CONTAINERS}
    found = {row.field: logs[row.container].get(row.field) for row in seen.ROWS}
    assert found == {row.field: row.expected for row in seen.ROWS}
    statuses = space.json("get", "pod", "seen")["status"]["containerStatuses"]
    assert next(one for one in statuses if one["name"] == "plain")["state"]["terminated"]["message"] == "bye\n"


def test_a_pod_sees_the_namespaces_of_the_node_that_it_asks_for(space: Space) -> None:
    only_with_images(space)
    names = ("ipc", "net", "pid")
    script = "; ".join(f"busybox readlink /proc/self/ns/{name}" for name in names)
    space.apply(
        pod(space, "node", container(script), hostIPC=True, hostNetwork=True, hostPID=True, **ENDS),
        pod(space, "own", container(script), **ENDS),
    )
    here = [os.readlink(f"/proc/self/ns/{name}") for name in names]
    assert output(space, "node").split() == here
    assert set(output(space, "own").split()) & set(here) == set()


def test_strict_groups_leave_out_those_of_the_image(space: Space) -> None:
    only_with_images(space)
    security = {"runAsUser": 1000, "supplementalGroups": [4000], "supplementalGroupsPolicy": "Strict"}
    space.apply(pod(space, "strict", container(seen.GROUPS), securityContext=security, **ENDS))
    if space.runtime == "cri":  # Debian's containerd 1.6
        space.told("FailedCreatePodSandBox", "supplementalGroupsPolicy: the runtime always adds")
        return
    assert output(space, "strict") == "1001 4000\n"


def test_the_limits_of_a_pod_hold_for_its_containers_together(space: Space) -> None:
    only_with_images(space)
    resources = {"limits": {"cpu": "500m", "memory": "64Mi"}}
    space.apply(pod(space, "whole", container("while :; do sleep 0.2; done"), resources=resources))
    space.ready("whole")
    name = pod_cgroup.cgroup_path(space.json("get", "pod", "whole")["metadata"]["uid"]).lstrip("/")
    if space.events("NotEnforced"):
        unavailable("the runtime has control groups of systemd")

    def limits() -> list[str]:
        """By version 1 of control groups, or by version 2."""
        files = (
            *pod_cgroup.CGROUP_ROOT.glob(f"memory/{name}/memory.limit_in_bytes"),
            pod_cgroup.CGROUP_ROOT / name / "memory.max",
        )
        return [file.read_text() for file in files if file.exists()]

    assert limits() == [f"{64 * 1024**2}\n"]
    space("delete", "pod", "whole", "--grace-period=0", "--force")
    space.wait("the end of the group", lambda: not limits())


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[str]:
    """A block device with a few words on it."""
    file = tmp_path / "disk"
    file.write_bytes(b"on the disk\n".ljust(1 << 20, b"\0"))
    made = subprocess.run(["losetup", "--find", "--show", str(file)], capture_output=True, text=True)
    if made.returncode:
        unavailable(f"no loop device: {made.stderr}")
    device = made.stdout.strip()
    yield device
    subprocess.run(["losetup", "--detach", device], check=True)


def test_a_block_volume_is_a_device(space: Space, disk: str) -> None:
    only_with_images(space)
    name = f"disk-{space.namespace}"
    node = space.json("get", "nodes")["items"][0]["metadata"]["name"]
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    common = {"accessModes": ["ReadWriteOnce"], "volumeMode": "Block", "storageClassName": name}
    volume = {
        "capacity": {"storage": "1Mi"},
        "local": {"path": disk},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    claim = {"resources": {"requests": {"storage": "1Mi"}}}
    devices = [{"name": "disk", "devicePath": "/dev/data"}]
    script = "busybox head -n 1 /dev/data; echo written | busybox dd of=/dev/data conv=fsync 2>/dev/null"
    space.apply(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": volume | common},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "disk"}, "spec": claim | common},
        pod(
            space,
            "block",
            container(script, volumeDevices=devices),
            securityContext={"fsGroup": 5000},
            **ENDS,
            volumes=[{"name": "disk", "persistentVolumeClaim": {"claimName": "disk"}}],
        ),
    )
    assert output(space, "block") == "on the disk\n"
    assert Path(disk).read_bytes()[:8] == b"written\n"
    assert Path(disk).stat().st_gid != 5000
    space("delete", "pod", "block")
    space("delete", "persistentvolume", name, "--wait=false")
