"""Starts the two compared API servers, both without nodes, and gives them the same objects and user."""

import base64
import json
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from orchestrator.bench.burner.processes import read_cpu_seconds
from orchestrator.cluster.host.ports import find_free_port
from tests.oracle.record import TOKEN, apiserver_command, run_process

START_SECONDS = 240.0
PODS = 500
ACCOUNTS_PATH = "/api/v1/namespaces/default/serviceaccounts"


@dataclass
class ApiServerUnderLoad:
    """A running API server. ``token`` is the token of the service account ``bench``, which ``prepare`` sets."""

    url: str
    context: ssl.SSLContext
    pids: tuple[int, ...]
    headers: dict[str, str] = field(default_factory=dict)
    """The request headers of its administrator."""
    token: str = ""

    def cpu_seconds(self) -> float:
        """CPU time of all processes and their descendants since their start."""
        return sum(read_cpu_seconds({str(pid): pid for pid in self.pids}).values())

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        headers = {"Content-Type": "application/json", **self.headers}
        request = urllib.request.Request(self.url + path, json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, context=self.context, timeout=30) as response:
            created: dict[str, Any] = json.load(response)
        return created

    def get(self, path: str) -> bytes:
        request = urllib.request.Request(self.url + path, headers=self.headers)
        with urllib.request.urlopen(request, context=self.context, timeout=30) as response:
            return bytes(response.read())


def create_unverified_context() -> ssl.SSLContext:
    """The TLS context for a server on this machine that signs its own certificate."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def prepare(server: ApiServerUnderLoad) -> None:
    """Create the account and what it reads and writes."""
    _create_when_ready(server, ACCOUNTS_PATH, {"metadata": {"name": "bench"}})
    binding = {
        "metadata": {"name": "bench"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "bench", "namespace": "default"}],
    }
    server.post("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
    request = {"spec": {"expirationSeconds": 3600}}
    server.token = server.post(f"{ACCOUNTS_PATH}/bench/token", request)["status"]["token"]
    server.post("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "shared"}, "data": {}})
    for number in range(PODS):
        server.post("/api/v1/namespaces/default/pods", _build_pod(f"pod-{number}"))


def _build_pod(name: str) -> dict[str, Any]:
    container = {
        "name": "main",
        "image": "registry.example.com/web:1.4.2",
        "env": [{"name": "MODE", "value": "production"}],
        "ports": [{"containerPort": 8080}],
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "128Mi"}},
    }
    metadata = {"name": name, "labels": {"app": "web", "tier": "front"}}
    return {"metadata": metadata, "spec": {"containers": [container], "automountServiceAccountToken": False}}


def _create_when_ready(server: ApiServerUnderLoad, path: str, body: dict[str, Any]) -> None:
    deadline = time.monotonic() + START_SECONDS
    while True:
        try:
            server.post(path, body)
            return
        except OSError, urllib.error.URLError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


@contextmanager
def run_podium(folder: Path, place: str = "") -> Iterator[ApiServerUnderLoad]:
    folder.mkdir(parents=True)
    port = find_free_port()
    command = [sys.executable, "-m", "orchestrator.cli.main", "up", "--runtime", "simulated", "--nodes", "1"]
    command += ["--listen", f"127.0.0.1:{port}", "--data-dir", str(folder), *(["--place", place] if place else [])]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        user, authority = _read_admin_credentials(folder / "kubeconfig")
        context = ssl.create_default_context(cadata=authority)
        for name, key in (("admin.crt", "client-certificate-data"), ("admin.key", "client-key-data")):
            (folder / name).write_bytes(base64.b64decode(user[key]))
        context.load_cert_chain(folder / "admin.crt", folder / "admin.key")
        yield ApiServerUnderLoad(f"https://127.0.0.1:{port}", context, (process.pid,))
    finally:
        process.terminate()
        process.wait(30)


def _read_admin_credentials(kubeconfig: Path) -> tuple[dict[str, str], str]:
    """The user in a kubeconfig that is about to be written, and the certificate of the authority."""
    deadline = time.monotonic() + START_SECONDS
    while not kubeconfig.exists():
        if time.monotonic() > deadline:
            raise TimeoutError(f"Podium wrote no {kubeconfig}")
        time.sleep(0.05)
    config = yaml.safe_load(kubeconfig.read_text())
    authority = base64.b64decode(config["clusters"][0]["cluster"]["certificate-authority-data"]).decode()
    return config["users"][0]["user"], authority


@contextmanager
def run_kubernetes(folder: Path, apiserver: str, etcd: str) -> Iterator[ApiServerUnderLoad]:
    folder.mkdir(parents=True)
    client, peer, secure = find_free_port(), find_free_port(), find_free_port()
    etcd_command = [etcd, f"--data-dir={folder / 'etcd'}", f"--listen-client-urls=http://127.0.0.1:{client}"]
    etcd_command += [
        f"--advertise-client-urls=http://127.0.0.1:{client}",
        f"--listen-peer-urls=http://127.0.0.1:{peer}",
    ]
    etcd_command += [f"--initial-advertise-peer-urls=http://127.0.0.1:{peer}"]
    etcd_command += [f"--initial-cluster=default=http://127.0.0.1:{peer}"]
    admission = "--disable-admission-plugins=ServiceAccount"  # there is no controller that makes the accounts
    api_command = [*apiserver_command(apiserver, folder, secure, client), admission]
    context = create_unverified_context()
    with ExitStack() as stack:
        pids = tuple(
            stack.enter_context(run_process(command, folder / name))
            for name, command in (("etcd.log", etcd_command), ("api.log", api_command))
        )
        yield ApiServerUnderLoad(f"https://127.0.0.1:{secure}", context, pids, {"Authorization": f"Bearer {TOKEN}"})
