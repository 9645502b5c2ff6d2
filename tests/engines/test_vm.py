"""Podium as a systemd service on cgroup v2, with the systemd cgroup driver of Docker and containerd.

Only the daemon and its pods run in the virtual machine. The tests run on the host, which is much faster.
"""

import base64
import contextlib
import http.client
import io
import json
import ssl
import sys
import tarfile
import tempfile

import pytest
import yaml

from tests.e2e import workloads
from tests.e2e.images import IMAGE, build_busybox_archive
from tests.e2e.registry import digest
from tests.engines import vm
from tests.engines.measure_runtime import HOLD_MEMORY, MIB

pytestmark = [pytest.mark.vm, pytest.mark.timeout(0)]  # Each wait has a limit that depends on the host's load.

PODIUM = f"HOME=/root {sys.executable} -m orchestrator.cli.main"
NAMESPACE_PATH = "/api/v1/namespaces/default"
LOAD_COMMANDS = {"docker": "docker load --input", "cri": "ctr --namespace k8s.io images import --local"}
CONFIG = "kubelet: {memory: 400Mi}"


class GuestDaemon:
    """The daemon in the virtual machine, with one connection to its API.

    kubectl is unsuitable, because a guest on a busy host misses kubectl's fixed deadline for the TLS handshake.
    """

    def __init__(self, machine, runtime):
        self.machine = machine
        self.runtime = runtime
        self.data_dir = f"/var/lib/podium-{runtime}"
        self.connection = None

    def install(self):
        self.machine.run(
            f"echo '{CONFIG}' >/etc/podium.yaml; {PODIUM} service install --data-dir {self.data_dir} --"
            f" --runtime {self.runtime} --listen 0.0.0.0:{vm.GUEST_API_PORT} --config /etc/podium.yaml"
        )

    def connect(self):
        kubeconfig = yaml.safe_load(self.machine.run(f"cat {self.data_dir}/kubeconfig"))
        authority, user = kubeconfig["clusters"][0]["cluster"], kubeconfig["users"][0]["user"]
        context = ssl.create_default_context(cadata=base64.b64decode(authority["certificate-authority-data"]).decode())
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(b"\n".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
            context.load_cert_chain(file.name)
        port, timeout = self.machine.api_port, vm.scale_timeout()
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout, context=context)
        self.wait("the default account", lambda: self.request("GET", "serviceaccounts/default")["metadata"]["uid"])
        return self.connection

    def wait(self, description, condition):
        try:
            return vm.wait_for_guest(description, condition, retry_on=(OSError, http.client.HTTPException, LookupError))
        except AssertionError as error:
            error.add_note(self.machine.run("journalctl --no-pager --output=cat --lines=40 --unit=podium"))
            raise

    def request(self, method, path, manifest=None):
        """Send a request for the default namespace. After a connection error, the next request reconnects."""
        body, headers = manifest and json.dumps(manifest), {"Content-Type": "application/json"}
        try:
            self.connection.request(method, f"{NAMESPACE_PATH}/{path}", body, headers)
            return json.load(self.connection.getresponse())
        except OSError, http.client.HTTPException:
            self.connection.close()
            raise

    def read_pod(self, name):
        return self.request("GET", f"pods/{name}")

    def create(self, manifest):
        response = self.wait("the creation", lambda: self.request("POST", f"{manifest['kind'].lower()}s", manifest))
        assert response["kind"] == manifest["kind"], response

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
def guest_runtime(request, machine):
    """The name of a runtime that has ``IMAGE``."""
    machine.run(f"{LOAD_COMMANDS[request.param]} {write_image_archive()}")
    return request.param


@pytest.fixture(scope="module")
def measurements(machine, guest_runtime):
    output = machine.run(f"{sys.executable} -m tests.engines.measure_runtime {guest_runtime} {IMAGE}")
    return json.loads(output.splitlines()[-1])


@pytest.fixture(scope="module")
def cluster(machine, guest_runtime):
    daemon = GuestDaemon(machine, guest_runtime)
    try:
        daemon.install()
        with contextlib.closing(daemon.connect()):
            yield daemon
    finally:
        machine.run(f"{PODIUM} service uninstall; {PODIUM} reset --yes --data-dir {daemon.data_dir}")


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


def wait_for_service(cluster):
    """Request the Service from the web pod. The name ``web`` alone would be that pod's own host name."""
    script = "timeout 20 nsenter --target $(pidof -s httpd) --net --mount /bin/wget -qO- http://web.default || true"
    cluster.wait("a response from the Service", lambda: cluster.machine.run(script) == "hello\n")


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
    cluster.create_pod("client", "until wget -O- http://web; do sleep 1; done", {}, restartPolicy="Never")
    cluster.wait("the end of the client", lambda: cluster.read_pod("client")["status"]["phase"] == "Succeeded")
    wait_for_service(cluster)


@on_both_runtimes
def test_memory_pressure_evicts_the_pod_that_exceeds_its_request(cluster, web):
    cluster.create_pod("large", HOLD_MEMORY.format(320), {"requests": {"memory": "16Mi"}})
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
    wait_for_service(cluster)
    assert cluster.read_status(web)["containerID"] == container_id


@on_docker
def test_pods_and_services_return_after_a_reboot(cluster, web):
    restart_count = cluster.read_status(web)["restartCount"]
    cluster.machine.reboot()
    cluster.wait("the restart of the container", lambda: cluster.read_status(web)["restartCount"] > restart_count)
    wait_for_service(cluster)
    assert cluster.read_status(web)["restartCount"] == restart_count + 1
