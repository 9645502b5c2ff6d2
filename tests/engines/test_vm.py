"""Podium as a systemd service on cgroup v2, with the systemd cgroup driver of Docker and containerd.

Only the daemon and its pods run in the virtual machine. The tests and kubectl run on the host, which is much faster.
"""

from __future__ import annotations

import contextlib
import io
import json
import sys
import tarfile

import pytest
import yaml

from tests.e2e import workloads
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE, build_busybox_archive
from tests.e2e.registry import digest
from tests.engines import vm
from tests.engines.measure_runtime import HOLD_MEMORY, MIB
from tests.engines.root import find_missing_requirement

pytestmark = [pytest.mark.vm, pytest.mark.timeout(3600)]

PODIUM = f"HOME=/root {sys.executable} -m orchestrator.cli.main"
NAMESPACE_PATH = "/api/v1/namespaces/default"
LOAD_COMMANDS = {"docker": "docker load --input", "cri": "ctr --namespace k8s.io images import --local"}
CONFIG = "kubelet: {memory: 400Mi}"


class GuestDaemon(Daemon):
    """The daemon in the virtual machine. Only the kubeconfig is in ``data_dir`` on the host.

    Most requests name their path, which spares the guest kubectl's discovery requests.
    """

    def __init__(self, machine, data_dir, runtime, kubectl):
        super().__init__(data_dir, runtime, kubectl)
        self.machine = machine
        self.guest_data_dir = f"/var/lib/podium-{runtime}"

    def install(self):
        self.machine.run(
            f"echo '{CONFIG}' >/etc/podium.yaml; {PODIUM} service install --data-dir {self.guest_data_dir} --"
            f" --runtime {self.runtime} --listen 0.0.0.0:{vm.GUEST_API_PORT} --config /etc/podium.yaml"
        )
        kubeconfig = yaml.safe_load(self.machine.run(f"cat {self.guest_data_dir}/kubeconfig"))
        kubeconfig["clusters"][0]["cluster"]["server"] = f"https://127.0.0.1:{self.machine.api_port}"
        self.kubeconfig.write_text(yaml.safe_dump(kubeconfig))
        self.wait("the default account", lambda: self.read(f"{NAMESPACE_PATH}/serviceaccounts/default"))

    def log(self):
        return self.machine.run("journalctl --no-pager --output=cat --lines=40 --unit=podium")

    def wait(self, description, check, seconds=vm.TIMEOUT_SECONDS):
        return super().wait(description, check, seconds, interval_seconds=8)

    def kubectl(self, *arguments, stdin=None):
        return super().kubectl(*arguments, stdin=stdin, timeout=vm.TIMEOUT_SECONDS)

    def read(self, path):
        return json.loads(self.kubectl("get", "--raw", path))

    def read_pod(self, name):
        return self.read(f"{NAMESPACE_PATH}/pods/{name}")

    def create(self, manifest):
        """Create the object. A busy guest can miss kubectl's fixed deadline for the TLS handshake."""
        command = ("create", "--raw", f"{NAMESPACE_PATH}/{manifest['kind'].lower()}s", "-f", "-")
        self.wait("the creation", lambda: self.kubectl(*command, stdin=json.dumps(manifest)))

    def create_pod(self, name, script, resources, **spec):
        self.create(workloads.pod(name, workloads.shell(self.runtime, script, resources=resources), **spec))

    def read_status(self, pod):
        return self.wait(f"the status of {pod}", lambda: self.read_pod(pod)["status"]["containerStatuses"][0])

    def wait_until_ready(self, pod):
        self.wait(f"the readiness of {pod}", lambda: self.read_status(pod)["ready"])


def write_image_archive():
    """Write ``IMAGE`` in the format of ``docker save`` to a file that the guest can read, and return its path."""
    layer = build_busybox_archive()
    rootfs = {"type": "layers", "diff_ids": [digest(layer)]}
    config = {"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"]}, "rootfs": rootfs}
    manifest = [{"Config": "config.json", "RepoTags": [IMAGE], "Layers": ["layer.tar"]}]
    files = {
        "layer.tar": layer,
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps(manifest).encode(),
    }
    path = vm.DIRECTORY / "image.tar"
    with tarfile.open(path, "w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return path


@pytest.fixture(scope="module")
def machine():
    if reason := find_missing_requirement():
        skip_unavailable(reason)
    with contextlib.nullcontext(vm.VirtualMachine()) if vm.is_running() else vm.boot_machine() as machine:
        assert machine.run("stat --file-system --format=%T /sys/fs/cgroup") == "cgroup2fs\n"
        yield machine


@pytest.fixture(scope="module")
def guest_runtime(request, machine):
    """The name of a runtime that has ``IMAGE``."""
    machine.run(f"{LOAD_COMMANDS[request.param]} {write_image_archive()}")
    return request.param


@pytest.fixture(scope="module")
def measurements(machine, guest_runtime):
    output = machine.run(f"{sys.executable} -m tests.engines.measure_runtime {guest_runtime} {IMAGE}")
    return json.loads(output.splitlines()[-1])


@pytest.fixture(scope="module")
def cluster(machine, guest_runtime, newest_kubectl, tmp_path_factory):
    daemon = GuestDaemon(machine, tmp_path_factory.mktemp("podium"), guest_runtime, newest_kubectl)
    try:
        daemon.install()
        yield daemon
    finally:
        machine.run(f"{PODIUM} service uninstall; {PODIUM} reset --yes --data-dir {daemon.guest_data_dir}")


on_both_runtimes = pytest.mark.parametrize("guest_runtime", ["cri", "docker"], indirect=True)
on_docker = pytest.mark.parametrize("guest_runtime", ["docker"], indirect=True)


@pytest.fixture(scope="module")
def web(cluster):
    """The name of a pod that serves HTTP behind a Service."""
    script = f"echo hello >/www/index.html; exec httpd -f -p {workloads.PORT} -h /www"
    cluster.create_pod("web", script, {"limits": {"cpu": "500m", "memory": "64Mi"}})
    cluster.create(workloads.service("web", ports=[{"port": 80, "targetPort": workloads.PORT}]))
    cluster.wait_until_ready("web")
    return "web"


def wait_for_service(cluster, pod):
    request = ("exec", pod, "--", "wget", "-T", "20", "-qO-", "http://web")
    cluster.wait("a response from the Service", lambda: cluster.kubectl(*request) == "hello\n")


@on_both_runtimes
def test_the_scope_of_a_container_has_its_limits(measurements):
    assert measurements["limits"] == ["50000 100000", str(64 * MIB), "0"]


@on_both_runtimes
def test_the_runtime_reports_the_usage_of_a_container(measurements):
    assert 20 * MIB <= measurements["memory_bytes"] <= 30 * MIB
    assert measurements["cpu_nanoseconds"] > 0


@on_both_runtimes
def test_a_resize_survives_a_reload_of_systemd(measurements):
    assert measurements["resized_limits"] == ["70000 100000", str(96 * MIB), "0"]


@on_both_runtimes
def test_a_container_that_exceeds_its_memory_limit_is_oom_killed(measurements):
    assert measurements["oom_exit"] == ["OOMKilled", 137]
    # The runtime notices the kill only if it wins a race with systemd, so the kernel's log is checked separately.
    assert measurements["logged_oom_kills"] == ["greedy"]


@on_both_runtimes
def test_a_service_is_reachable_by_name(cluster, web):
    wait_for_service(cluster, web)


@on_both_runtimes
def test_memory_pressure_evicts_the_pod_that_exceeds_its_request(cluster, web):
    cluster.create_pod("large", HOLD_MEMORY.format(300), {"requests": {"memory": "16Mi"}})
    cluster.wait("the eviction", lambda: cluster.read_pod("large")["status"]["reason"] == "Evicted")
    assert cluster.read_status(web)["ready"]


@on_docker
def test_systemd_restarts_a_killed_daemon_and_the_containers_keep_running(cluster, web):
    container_id = cluster.read_status(web)["containerID"]
    cluster.machine.run("systemctl kill --kill-whom=main --signal=KILL podium")
    state = "systemctl show --property=NRestarts,ActiveState podium"
    cluster.wait(
        "the restart", lambda: set(cluster.machine.run(state).split()) == {"NRestarts=1", "ActiveState=active"}
    )
    wait_for_service(cluster, web)
    assert cluster.read_status(web)["containerID"] == container_id


@on_docker
def test_pods_and_services_return_after_a_reboot(cluster, web):
    restart_count = cluster.read_status(web)["restartCount"]
    cluster.machine.reboot()
    cluster.wait("the restart of the container", lambda: cluster.read_status(web)["restartCount"] > restart_count)
    wait_for_service(cluster, web)
    assert cluster.read_status(web)["restartCount"] == restart_count + 1
