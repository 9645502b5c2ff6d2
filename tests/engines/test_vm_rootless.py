"""The README's commands for an ordinary user with Podman, systemd and cgroup v2, as on a current distribution."""

import json
import re
import shlex
import sys

import pytest

from tests.e2e.workloads import pod
from tests.engines import vm
from tests.engines.root import CHECKOUT, list_shared_paths

pytestmark = [pytest.mark.vm, pytest.mark.timeout(0)]  # Each wait has a limit that depends on the host's load.

PRELUDE = (
    f'set -e; cd {CHECKOUT}; export PYTHONPATH=$PWD; podium() {{ {sys.executable} -m orchestrator.cli.main "$@"; }}'
)
START_USER_MANAGER = "systemctl start user@$(id -u reader)"
UP = "podium up --detach --demo examples/web.yaml || cat ~/.podium/daemon.log"
"""This is ``make up`` without the installation, for which the guest has no network."""
FETCH = "podium exec client -- sh -c 'timeout 3 /busybox wget -qO- http://web; echo exit code $?'"


class Reader:
    """Runs each script in a new login session."""

    def __init__(self, machine):
        self.machine = machine
        self.first_output = ""

    def run(self, script):
        return self.machine.run(f"runuser --login reader --command {shlex.quote(f'{PRELUDE}; {script}')}")

    def apply(self, manifest):
        self.run(f"echo {shlex.quote(json.dumps(manifest))} | podium apply -f -")

    def wait(self, script, pattern):
        return vm.wait_for_guest(script, lambda: re.search(pattern, self.run(f"{script} || true")))


@pytest.fixture(scope="module")
def reader(machine):
    parents = {str(parent) for path in list_shared_paths() for parent in path.parents}
    machine.run(
        f"chmod o+x {shlex.join(parents)}; id reader || useradd --create-home reader;"
        f" loginctl enable-linger reader; {START_USER_MANAGER}"
    )
    reader = Reader(machine)
    try:
        reader.first_output = reader.run(UP)
        yield reader
    finally:
        reader.run("podium down --grace-period 1; podium reset --yes")
    assert "k8s_" not in reader.run("podman ps --all")


@pytest.fixture(scope="module")
def client(reader):
    """A pod with limits, which holds 20 MiB."""
    command = ["sh", "-c", "dd if=/dev/zero bs=20M count=1 | sleep 100000"]
    container = {"name": "main", "image": "podium/sh", "command": command}
    container["resources"] = {"limits": {"cpu": "500m", "memory": "64Mi"}}
    container["volumeMounts"] = [{"name": "busybox", "mountPath": "/busybox"}]
    reader.apply(pod("client", container, volumes=[{"name": "busybox", "hostPath": {"path": "/usr/bin/busybox"}}]))
    reader.run("podium wait pod/client --for condition=Ready --timeout 2m")


def test_the_first_command_serves_the_example_on_podman(reader):
    assert "docker runtime (Podman)" in reader.first_output, reader.first_output
    assert "http://127.0.0.1:30080 answers" in reader.first_output, reader.first_output
    assert not re.search("degraded|vfs", reader.first_output)


def test_a_container_has_its_limits_in_the_slice_of_all_pods(reader, client):
    limits = reader.run("podium exec client -- sh -c 'cd /sys/fs/cgroup; cat cpu.max memory.max pids.max'")
    assert limits.splitlines() == ["50000 100000", str(64 * 2**20), "max"]
    assert "/podium.slice/libpod-" in reader.machine.run("cat /proc/$(pgrep -u reader -x dd)/cgroup")


def test_top_shows_the_memory_of_a_pod(reader, client):
    assert 20 <= int(reader.wait("podium top pods", r"client +\d+m +(\d\d+)Mi")[1]) <= 40


def test_a_policy_blocks_a_connection_to_a_service(reader, client):
    reader.wait(FETCH, "web-")
    policy = {"metadata": {"name": "deny"}, "spec": {"podSelector": {"matchLabels": {"app": "web"}}}}
    reader.apply({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", **policy})
    reader.wait(FETCH, "exit code 124|refused")
    reader.run("podium delete networkpolicy deny")
    reader.wait(FETCH, "web-")


def test_the_first_command_brings_the_example_back_after_a_reboot(reader):
    list_pods = "podium get pods --selector app=web --output name"
    pods = reader.run(list_pods)
    reader.machine.reboot()
    reader.machine.run(START_USER_MANAGER)
    assert "docker runtime (Podman)" in reader.run(UP)
    assert reader.wait("busybox wget -qO- http://127.0.0.1:30080", r"web-\w+-\w+")[0] in pods
    reader.wait("podium why", "^no problem")


def test_a_new_deployment_runs_and_why_explains_a_request_that_is_too_large(reader):
    reader.run("podium create deployment other --image podium/web; podium rollout status deployment/other")
    reader.run("podium set resources deployment/web --requests=cpu=1000")
    reader.wait("podium why", "asks for 1000 cpu")
