"""Three named clusters run at once on one machine, and are restarted and deleted independently."""

import json
import os
import shutil
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed, run_command
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.ordinary import ROOT, ordinary_user
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

NAMES = ("one", "two", "three")
INGRESS = "create ingress web --class podium --rule /*=web:80"


class Machine:
    """The commands of one user, who is root if ``is_root`` is set."""

    def __init__(self, user, kubectl, *, is_root):
        self.home, self.binary = user.home, kubectl
        self.environment = user.environment | {"PATH": os.environ["PATH"]}
        self.command = [*([] if is_root else user.switch), user.python, "-P", "-m", "orchestrator.cli.main"]

    def podium(self, *arguments):
        return run_command([*self.command, *arguments], self.environment, 200)

    def kubectl(self, name, command, *arguments):
        options = ["--context", f"podium-{name}", "--cache-dir", str(self.home / "kubectl")]
        return run_command([str(self.binary), *options, *command.split(), *arguments], self.environment, 200)

    def read_servers(self):
        view = json.loads(self.kubectl("none", "config view -o json"))
        return {cluster["name"]: cluster["cluster"]["server"] for cluster in view["clusters"] or ()}

    def find_urls(self, name):
        """The URLs of the NodePort and of the Ingress."""
        address = self.kubectl(name, "get nodes -o jsonpath={..addresses[?(@.type=='InternalIP')].address}")
        [entry] = json.loads(self.kubectl(name, "get ingress web -o json"))["status"]["loadBalancer"]["ingress"]
        return f"http://{address}:30080", f"http://{entry['ip']}:{entry.get('ports', [{'port': 80}])[0]['port']}"

    def check_traffic(self, name):
        """Check that the cluster's own pods answer at its URLs, and return the URLs."""
        urls = self.find_urls(name)
        for url in urls:
            with urllib.request.urlopen(url, timeout=5) as response:
                assert response.read().decode().split()[2] in self.kubectl(name, "get pods -o name")
        return urls

    def wait_for_traffic(self, name):
        errors = (OSError, KeyError, CommandFailed)
        return block_until(lambda: self.check_traffic(name), timeout_seconds=120, description=name, retry_on=errors)


@pytest.fixture(params=["docker-root", "docker-user", "process-root", "process-user"])
def machine(request, newest_kubectl):
    runtime, _, account = request.param.partition("-")
    if os.geteuid() != 0:
        skip_unavailable("the test needs root")
    if runtime == "docker":
        require_docker()
    with ordinary_user(docker=runtime == "docker") as user:
        machine = Machine(user, newest_kubectl, is_root=account == "root")
        machine.runtime, machine.has_dns = runtime, request.param != "process-user"
        try:
            yield machine
        finally:
            for name in NAMES:
                with suppress(CommandFailed):
                    machine.podium("down", name, "--grace-period", "0")
                    machine.podium("reset", name, "--yes")


def test_three_clusters_run_at_once_and_keep_their_addresses(machine):
    manifest = shutil.copy(ROOT / "examples/web.yaml", machine.home)
    with ThreadPoolExecutor(len(NAMES)) as pool:
        options = ("--detach", "--runtime", machine.runtime, "--demo", manifest)
        outputs = list(pool.map(lambda name: machine.podium("up", name, *options), NAMES))
    assert not any("degraded" in output for output in outputs)
    servers = machine.read_servers()
    assert {f"podium-{name}" for name in NAMES} == servers.keys()
    assert len(set(servers.values())) == len(NAMES)
    for name in NAMES:
        machine.kubectl(name, INGRESS)
    urls = {name: machine.wait_for_traffic(name) for name in NAMES}
    for name in NAMES if machine.has_dns else ():
        response = machine.kubectl(name, "exec deploy/web -- curl -sS --noproxy * --retry 5 web")
        assert response.split()[2] in machine.podium("get", "pods", "--cluster", name)

    machine.kubectl("two", "config set-context podium-two --namespace default")
    machine.kubectl("two", "config use-context podium-two")
    before = (machine.home / ".kube/config").read_text()
    for name in ("one", "three"):
        machine.podium("down", name, "--grace-period", "0")
    assert machine.wait_for_traffic("two") == urls["two"]
    for name in ("three", "one"):
        machine.podium("up", name, "--detach", "--keep-context")
        assert machine.wait_for_traffic(name) == urls[name]
    assert (machine.home / ".kube/config").read_text() == before

    for name in ("two", "one", "three"):
        machine.podium("down", name, "--grace-period", "0")
        machine.podium("reset", name, "--yes")
        del servers[f"podium-{name}"]
        assert machine.read_servers() == servers
        assert {f"podium-{remaining}" for remaining in machine.podium("list", "-o", "name").split()} == servers.keys()
        for context in servers:
            machine.wait_for_traffic(context.removeprefix("podium-"))
    assert list((machine.home / ".podium/clusters").iterdir()) == []


@pytest.mark.parametrize("machine", ["docker-root"], indirect=True)
def test_pods_move_to_the_runtime_that_why_suggests(machine):
    machine.podium("up", "one", "--detach", "--runtime", "process", "--demo", str(ROOT / "examples/web.yaml"))
    machine.kubectl("one", f"run ordinary --image {IMAGE} -- sleep 1000")
    machine.kubectl("one", "wait pod/ordinary --timeout=60s --for=jsonpath={..waiting.reason}=ImagePullBackOff")
    assert "--runtime docker" in machine.podium("why", "pod/ordinary", "--short", "--cluster", "one")
    machine.podium("down", "one", "--keep-containers")
    assert "degraded" not in machine.podium("up", "one", "--detach", "--runtime", "docker")

    def request_service_by_name():
        return machine.kubectl("one", "exec ordinary -- wget -qO- web")

    response = block_until(request_service_by_name, timeout_seconds=120, description="web", retry_on=(CommandFailed,))
    assert response.split()[2] in machine.kubectl("one", "get pods -o name")
    assert subprocess.run(["pgrep", "-f", f"{machine.home}/.podium/clusters/one/nodes/node-1/pods"]).returncode == 1
