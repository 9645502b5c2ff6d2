"""What the programs of a pod see of its fields, on all runtimes with real programs."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.host.ports import find_free_port
from orchestrator.kubelet.runtime import pod_cgroup
from tests.charts.stand_in import replace_programs
from tests.e2e import pod_fields
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed
from tests.e2e.images import USERS, allows_pod_cgroups
from tests.e2e.space import NamespaceClient, fetch

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.nightly_except("docker"),
    pytest.mark.skipif(os.geteuid() != 0, reason="pods need networks of their own"),
    pytest.mark.parametrize("runtime", ["process", "docker", "cri"], indirect=True, scope="module"),
]

NEVER_RESTART = {"restartPolicy": "Never"}
FOREVER = ["sh", "-c", "while :; do sleep 0.2; done"]


def get_shell_image(space: NamespaceClient) -> str:
    return "podium/sh" if space.runtime == "process" else "busybox:e2e"


def pod(space: NamespaceClient, name: str, *containers: dict[str, Any], **spec: Any) -> dict[str, Any]:
    named_containers = [
        {"name": f"c{number}", "image": get_shell_image(space), **fields} for number, fields in enumerate(containers)
    ]
    pod_spec = {"terminationGracePeriodSeconds": 0, "containers": named_containers, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": pod_spec}


def test_names_of_the_pod_and_its_aliases_are_in_its_hosts_file(space: NamespaceClient) -> None:
    aliases = [{"ip": "192.0.2.7", "hostnames": ["one.example", "two"]}]
    space.apply(pod(space, "named", {"command": FOREVER}, subdomain="db", hostAliases=aliases))
    space.ready("named")
    ip = space.json("get", "pod", "named")["status"]["podIP"]
    lines = space.exec("named", "cat /etc/hosts").splitlines()
    assert f"{ip}\tnamed.db.{space.namespace}.svc.cluster.local\tnamed" in lines
    assert lines[-1] == "192.0.2.7\tone.example\ttwo"


def test_a_host_port_leads_to_the_pod(space: NamespaceClient) -> None:
    port = find_free_port()
    serve = "mkdir -p /tmp/$0; echo found > /tmp/$0/index.html; exec busybox httpd -f -p 8080 -h /tmp/$0"
    ports = [{"containerPort": 8080, "hostPort": port}]
    space.apply(pod(space, "served", {"command": ["sh", "-c", serve, space.namespace], "ports": ports}))
    space.ready("served")
    assert space.wait("the page", lambda: fetch(f"http://127.0.0.1:{port}/")) == "found\n"
    address = space.json("get", "pod", "served")["status"]["hostIP"]
    assert fetch(f"http://{address}:{port}/") == "found\n"


def test_a_volume_in_memory_has_a_size(space: NamespaceClient) -> None:
    volumes = [{"name": "fast", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}]
    mounts = [{"name": "fast", "mountPath": "/fast"}]
    space.apply(pod(space, "fast", {"command": FOREVER, "volumeMounts": mounts}, volumes=volumes))
    space.ready("fast")
    folder = "fast" if space.runtime == "process" else "/fast"
    script = f"head -c 3000000 /dev/zero > {folder}/large 2>&1; busybox stat -c %s {folder}/large"
    assert space.exec("fast", script).splitlines()[-1] == str(1024 * 1024)


def test_piped_input_ends_the_program(space: NamespaceClient) -> None:
    arguments = (
        "run",
        "cat",
        "-i",
        "--rm",
        "--restart=Never",
        f"--image={get_shell_image(space)}",
        "--command",
        "--",
        "cat",
    )
    assert "hello" in space(*arguments, stdin="hello\n", timeout=60)


def test_an_attached_program_that_fails_ends_the_command_with_its_code(space: NamespaceClient) -> None:
    program = ("--", "sh", "-c", "read word; echo got $word; exit 3")
    with pytest.raises(CommandFailed) as failed:
        space(
            "run",
            "fails",
            "-i",
            "--rm",
            "--restart=Never",
            f"--image={get_shell_image(space)}",
            *program,
            stdin="this\n",
        )
    assert failed.value.code == 3
    assert failed.value.output.count("got this") == 1
    assert "couldn't attach" not in failed.value.output


def test_an_exit_code_may_restart_a_container_that_never_restarts(space: NamespaceClient) -> None:
    rules = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]
    fields = {"restartPolicy": "Never", "restartPolicyRules": rules}
    space.apply(pod(space, "again", {"command": ["sh", "-c", "exit 42"], **fields}, restartPolicy="Never"))
    space.wait("a restart", lambda: space.restarts("again") >= 1)


def test_all_containers_restart_together(space: NamespaceClient) -> None:
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [9]}}]
    fields = {"restartPolicy": "Never", "restartPolicyRules": rules}
    init = [{"name": "init", "image": get_shell_image(space), "command": ["sh", "-c", "exit 0"]}]
    ends = {"command": ["sh", "-c", "sleep 1; exit 9"], **fields}
    space.apply(pod(space, "all", ends, {"command": FOREVER}, initContainers=init))
    space.wait("the restart of the other container", lambda: list_restart_counts(space, "all") == [1, 1, 1])


def list_restart_counts(space: NamespaceClient, name: str) -> list[int]:
    status = space.json("get", "pod", name)["status"]
    return [entry["restartCount"] for entry in (*status["initContainerStatuses"], *status["containerStatuses"])]


def test_an_unsafe_sysctl_is_refused_and_a_missing_feature_is_named(space: NamespaceClient) -> None:
    sysctls = {"sysctls": [{"name": "kernel.msgmax", "value": "1"}]}
    space.apply(pod(space, "unsafe", {"command": FOREVER}, securityContext=sysctls))
    space.told("SysctlForbidden", 'forbidden sysctl: "kernel.msgmax" not allowlisted')
    if space.runtime != "cri":  # containerd 2 has user namespaces.
        space.apply(pod(space, "isolated", {"command": FOREVER}, hostUsers=False))
        space.told("FailedCreatePodSandBox", "does not support spec.hostUsers")


def test_containers_of_a_pod_share_what_they_should(space: NamespaceClient) -> None:
    if space.runtime == "process":
        pytest.skip("processes share everything")
    sysctls = [{"name": "net.ipv4.ip_local_port_range", "value": "2000 3000"}]
    security = {"runAsUser": 0, "runAsGroup": 3000, "sysctls": sysctls}
    free = {"command": FOREVER, "securityContext": {"seccompProfile": {"type": "Unconfined"}}}
    space.apply(pod(space, "shared", {"command": FOREVER}, free, shareProcessNamespace=True, securityContext=security))
    space.ready("shared")
    script = "busybox readlink /proc/self/ns/ipc; busybox readlink /proc/self/ns/pid"
    assert space.exec("shared", script, container="c0") == space.exec("shared", script, container="c1")
    seccomp = "busybox grep Seccomp: /proc/self/status; cat /proc/sys/net/ipv4/ip_local_port_range; busybox id -g"
    assert space.exec("shared", seccomp, container="c0").split() == ["Seccomp:", "2", "2000", "3000", "3000"]
    assert space.exec("shared", seccomp, container="c1").split()[1] == "0"
    if space.runtime == "cri":
        return
    listed = subprocess.run(["docker", "ps", "--format", "{{.Names}}"], capture_output=True, text=True, check=True)
    assert f"k8s_POD_shared_{space.namespace}" in listed.stdout


def test_the_pod_of_a_database_chart_may_write_where_it_should(space: NamespaceClient) -> None:
    skip_without_images(space)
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
    replaced, [expectation] = replace_programs(spec, get_shell_image(space))
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": replaced})
    space.ready("db")
    assert expectation.expected - set(space("logs", "db").splitlines()) == set()
    assert len(expectation.expected) == 11


def skip_without_images(space: NamespaceClient) -> None:
    if space.runtime == "process":
        pytest.skip("its programs see the files of the node")


def container(script: str, **fields: Any) -> dict[str, Any]:
    return {"image": USERS, "command": ["sh", "-c", script], **fields}


def wait_for_log(space: NamespaceClient, name: str, container: str = "c0") -> str:
    """What a container has printed until it ended."""
    try:
        space("wait", "--for=jsonpath={.status.phase}=Succeeded", f"pod/{name}", "--timeout=60s")
    except CommandFailed as error:
        error.add_note(space("describe", "pod", name))
        raise
    return space("logs", name, "-c", container)


def test_every_field_has_its_effect(space: NamespaceClient) -> None:
    skip_without_images(space)
    space.apply(*pod_fields.build_manifests())
    logs = {name: pod_fields.parse_field_output(wait_for_log(space, "seen", name)) for name in pod_fields.CONTAINERS}
    observed = {check.field: logs[check.container].get(check.field) for check in pod_fields.FIELD_CHECKS}
    assert observed == {check.field: check.expected for check in pod_fields.FIELD_CHECKS}
    statuses = space.json("get", "pod", "seen")["status"]["containerStatuses"]
    assert next(status for status in statuses if status["name"] == "plain")["state"]["terminated"]["message"] == "bye\n"


def test_a_pod_sees_the_namespaces_of_the_node_that_it_requests(space: NamespaceClient) -> None:
    skip_without_images(space)
    names = ("ipc", "net", "pid")
    script = "; ".join(f"busybox readlink /proc/self/ns/{name}" for name in names)
    space.apply(
        pod(space, "node", container(script), hostIPC=True, hostNetwork=True, hostPID=True, **NEVER_RESTART),
        pod(space, "own", container(script), **NEVER_RESTART),
    )
    node_namespaces = [os.readlink(f"/proc/self/ns/{name}") for name in names]
    assert wait_for_log(space, "node").split() == node_namespaces
    assert set(wait_for_log(space, "own").split()) & set(node_namespaces) == set()


def test_strict_groups_leave_out_those_of_the_image(space: NamespaceClient) -> None:
    skip_without_images(space)
    security = {"runAsUser": 1000, "supplementalGroups": [4000], "supplementalGroupsPolicy": "Strict"}
    space.apply(pod(space, "strict", container(pod_fields.GROUPS), securityContext=security, **NEVER_RESTART))
    version = space.json("get", "node", "node-1")["status"]["nodeInfo"]["containerRuntimeVersion"]
    if version.replace("://v", "://").startswith("containerd://1."):
        space.told("FailedCreatePodSandBox", "supplementalGroupsPolicy: the runtime always adds")
        return
    assert wait_for_log(space, "strict") == "1001 4000\n"


def test_the_limits_of_a_pod_hold_for_its_containers_together(space: NamespaceClient) -> None:
    skip_without_images(space)
    resources = {"limits": {"cpu": "500m", "memory": "64Mi"}}
    space.apply(pod(space, "whole", container("while :; do sleep 0.2; done"), resources=resources))
    space.ready("whole")
    if space.runtime == "docker" and not allows_pod_cgroups():
        space.told("NotEnforced", "each container is limited by itself")
        script = pod_fields.cgroup_limit_script("memory/memory.limit_in_bytes", "memory.max")
        assert space.exec("whole", script).split() == [str(64 * 1024**2)]
        return
    name = pod_cgroup.cgroup_path(space.json("get", "pod", "whole")["metadata"]["uid"]).lstrip("/")
    if space.events("NotEnforced"):
        skip_unavailable("the runtime has control groups of systemd")

    def read_memory_limits() -> list[str]:
        """By version 1 of control groups, or by version 2."""
        files = (
            *pod_cgroup.CGROUP_ROOT.glob(f"memory/{name}/memory.limit_in_bytes"),
            pod_cgroup.CGROUP_ROOT / name / "memory.max",
        )
        return [file.read_text() for file in files if file.exists()]

    assert read_memory_limits() == [f"{64 * 1024**2}\n"]
    space("delete", "pod", "whole", "--grace-period=0", "--force")
    space.wait("the end of the group", lambda: not read_memory_limits())


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[str]:
    """A block device with a few words on it."""
    file = tmp_path / "disk"
    file.write_bytes(b"on the disk\n".ljust(1 << 20, b"\0"))
    result = subprocess.run(["losetup", "--find", "--show", str(file)], capture_output=True, text=True)
    if result.returncode:
        skip_unavailable(f"no loop device: {result.stderr}")
    device = result.stdout.strip()
    yield device
    subprocess.run(["losetup", "--detach", device], check=True)


def test_a_block_volume_is_a_device(space: NamespaceClient, disk: str) -> None:
    skip_without_images(space)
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
            **NEVER_RESTART,
            volumes=[{"name": "disk", "persistentVolumeClaim": {"claimName": "disk"}}],
        ),
    )
    assert wait_for_log(space, "block") == "on the disk\n"
    assert Path(disk).read_bytes()[:8] == b"written\n"
    assert Path(disk).stat().st_gid != 5000
    space("delete", "pod", "block")
    space("delete", "persistentvolume", name, "--wait=false")
