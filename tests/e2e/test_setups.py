"""A pod is the same on every engine, with and without root. Each test runs in each setup."""

import json
import os
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.docker.localhost import FIRST_BATCH
from tests.differential.environment.comparison import KNOWN_DIFFERENCES, collect_report, find_differences
from tests.e2e.backup_writer import check_backup_of_running_writer
from tests.e2e.daemon import CommandFailed, Daemon, run_command
from tests.e2e.images import IMAGE, USERS, build_busybox_archive, is_podman, require_docker
from tests.e2e.ordinary import OrdinaryDaemon, ordinary_user
from tests.e2e.podman_machine import PodmanDaemon, start_podman_machine
from tests.e2e.space import NamespaceClient
from tests.e2e.workloads import pod, service, shell

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.nightly_except("group", "rootless"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
]
SERVERS = """
echo hello >/www/index.html
httpd -p 127.0.0.1:81 -h /www; httpd -p $(hostname -i):82 -h /www; exec httpd -f -vv -p 0.0.0.0:80 -h /www
"""


@pytest.fixture(scope="module", params=["docker", "cri", "group", "rootless"])
def setup_name(request):
    """Docker and containerd as root, a user in the group docker, or rootless Podman."""
    return request.param


@pytest.fixture(scope="module")
def daemon(setup_name, newest_kubectl, tmp_path_factory, request):
    with ExitStack() as stack:
        if setup_name == "rootless":
            machine = stack.enter_context(start_podman_machine())
            (machine.user.home / "image.tar").write_bytes(build_busybox_archive())
            machine.run(f"podman import --change 'ENV PATH=/bin' image.tar {USERS}; podman tag {USERS} {IMAGE}")
            daemon = PodmanDaemon(machine, newest_kubectl)
        elif setup_name == "group":
            require_docker()
            daemon = OrdinaryDaemon(
                stack.enter_context(ordinary_user(docker=True)), ".podium", "docker", newest_kubectl
            )
        else:
            request.getfixturevalue("containerd") if setup_name == "cri" else require_docker()
            daemon = Daemon(tmp_path_factory.mktemp("podium"), setup_name, newest_kubectl)
        daemon.up()
        yield daemon
        daemon.down("--grace-period", "0")


@pytest.fixture(scope="module")
def web(daemon):
    """A namespace whose pod ``web`` runs ``SERVERS``."""
    space = NamespaceClient(daemon, "web")
    probe = {"tcpSocket": {"port": 80}, "periodSeconds": 1}
    space.apply(pod("web", shell("docker", SERVERS, startupProbe=probe)))
    space.ready("web")
    return space


@contextmanager
def forward_port(space, port):
    """Yields kubectl's process, and a function that fetches a page through that process."""
    daemon = space.daemon
    network = daemon.machine.enter[:2] if isinstance(daemon, PodmanDaemon) else []
    command = [*network, daemon.binary, "-n", space.namespace, "port-forward", "web", f":{port}"]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, env=daemon.environment(), text=True, **pipes) as kubectl:
        try:
            url = f"http://{kubectl.stdout.readline().split()[2]}/"
            yield kubectl, lambda: run_command([*network, "busybox", "wget", "-qO-", url], {}, 60)
        finally:
            kubectl.kill()


def test_a_pod_sees_what_it_sees_on_a_kubelet(space, setup_name):
    engine = setup_name if setup_name in ("cri", "rootless") else "podman" if is_podman() else "docker"
    differences = find_differences(collect_report(space), KNOWN_DIFFERENCES[engine])
    assert not differences, "\n".join(map(json.dumps, differences.items()))


def test_a_local_seccomp_profile_applies(space):
    rules = [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]
    (folder := space.daemon.data_dir / "seccomp").mkdir()
    (folder / "profile.json").write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": rules}))
    security = {"seccompProfile": {"type": "Localhost", "localhostProfile": "profile.json"}}
    space.apply(pod("confined", shell("docker", "mkdir /new", securityContext=security), restartPolicy="Never"))
    assert "Operation not permitted" in space.wait("the log", lambda: space("logs", "confined"))


def test_a_port_forward_comes_from_the_localhost_of_the_pod(web):
    count = FIRST_BATCH + 2
    with forward_port(web, 80) as (_, fetch):
        assert [fetch() for _ in range(count)] == ["hello\n"] * count
    log = web("logs", "web")
    assert {line.partition(":")[0] for line in log.splitlines() if "response:200" in line} == {"127.0.0.1"}, log


@pytest.mark.parametrize("port", [81, 82])
def test_a_port_forward_reaches_a_server_on_one_address(web, port):
    with forward_port(web, port) as (_, fetch):
        assert fetch() == "hello\n"


def test_a_port_forward_reports_a_refusal(web):
    with forward_port(web, 83) as (kubectl, fetch):
        with pytest.raises(CommandFailed):
            fetch()
        assert "refused" in kubectl.communicate(timeout=60)[1]


@pytest.mark.parametrize(("port", "answer"), [(80, "accepts connections on port 80"), (83, "refuses connections")])
def test_why_tries_the_target_port(web, port, answer):
    web.apply(service(f"port-{port}", selector={"app": "web"}, ports=[{"port": port}]))
    web.wait("the endpoint", lambda: web.endpoints(f"port-{port}"))
    assert answer in web.daemon.podium("why", "-n", "web", f"service/port-{port}")


def test_the_cpu_shares_of_a_pod_count_only_among_pods(web, setup_name):
    if setup_name == "rootless":
        pytest.skip("this machine delegates no cgroups; tests/engines/test_vm_rootless.py has this test")
    container_id = web.json("get", "pod", "web")["status"]["containerStatuses"][0]["containerID"].partition("://")[2]
    groups = subprocess.check_output(["find", "/sys/fs/cgroup", "-name", f"*{container_id}*", "-prune"], text=True)
    parents = {Path(group).parent.name for group in groups.split()}
    assert parents in ({"podium"}, {"podium.slice"}, {"k8s.io"})


def test_host_paths_are_created_in_a_directory_of_root(space, setup_name):
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        common = {"accessModes": ["ReadWriteOnce"], "storageClassName": "manual"}
        volume = common | {"capacity": {"storage": "1Mi"}, "hostPath": {"path": f"{folder}/claim"}}
        claim = common | {"resources": {"requests": {"storage": "1Mi"}}}
        volumes = [
            {"name": "claim", "persistentVolumeClaim": {"claimName": "data"}},
            {"name": "untyped", "hostPath": {"path": f"{folder}/untyped"}},
            {"name": "directory", "hostPath": {"path": f"{folder}/a/b", "type": "DirectoryOrCreate"}},
            {"name": "file", "hostPath": {"path": f"{folder}/a/b/file", "type": "FileOrCreate"}},
        ]
        mounts = [{"name": entry["name"], "mountPath": f"/{entry['name']}"} for entry in volumes]
        mounts[0]["subPath"] = "db"
        script = "echo kept >/file; cat /directory/file | tee /claim/copy >/untyped/copy; exec sleep 600"
        space.apply(
            {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}, "spec": volume},
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim},
            pod("db", shell("docker", script, volumeMounts=mounts), volumes=volumes),
        )
        space.ready("db")
        place = space.daemon.data_dir / f"host-paths{folder}" if setup_name == "rootless" else Path(folder)
        copies = [place / "claim/db/copy", place / "untyped/copy"]
        space.wait("the copies", lambda: [path.read_text() for path in copies] == ["kept\n"] * 2)
        assert space.exec("db", "stat -c %u:%a /directory /claim /file").split() == ["0:755", "0:755", "0:644"]
        if setup_name == "rootless":
            space.told("HostPathSubstituted", str(place / "claim"))
            Path(folder, "claim").mkdir()
            space.wait("the warning", lambda: space.events("HostPathIgnored"))
        space("delete", "pod", "db", "--now")


@pytest.mark.nightly
def test_a_backup_has_the_volumes_of_a_running_pod_at_one_instant(space):
    check_backup_of_running_writer(space, "docker")
