"""The stand-ins for etcd and kube-apiserver, started as envtest does it."""

import datetime
import json
import os
import socket
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.error import URLError

import pytest

from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.pki import certificates
from orchestrator.testing.envtest import relay
from tests.support.polling import block_until

pytestmark = pytest.mark.slow
NOW = datetime.datetime.now(datetime.UTC)
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "sites.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "sites", "kind": "Site"},
        "versions": [
            {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        ],
    },
}


@pytest.fixture(scope="module")
def assets() -> Iterator[Path]:
    """The directory in ``KUBEBUILDER_ASSETS`` of a command that runs as long as the tests of this module."""
    arguments = [sys.executable, "-m", "orchestrator.cli.main", "test", "--nodes", "0", "--"]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])}
    shell = ["sh", "-c", "echo $KUBEBUILDER_ASSETS; read end"]
    with subprocess.Popen(
        [*arguments, *shell], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as command:
        assert command.stdout is not None
        yield Path(command.stdout.readline().strip())
        command.communicate("\n", timeout=30)


class EnvtestEnvironment:
    """What envtest does, in short. In the end it kills what still runs."""

    def __init__(self, assets: Path, folder: Path) -> None:
        self.assets, self.folder = assets, folder
        etcd_port, self.port = find_free_ports(2)
        self.etcd_url = f"http://127.0.0.1:{etcd_port}"
        ca = certificates.make_ca(NOW)
        serving, admin = (
            certificates.make_serving_cert(ca, NOW, ["127.0.0.1"]),
            certificates.make_client_cert(ca, NOW, "me", ["system:masters"]),
        )
        for name, pair in (("ca", ca), ("apiserver", serving), ("admin", admin)):
            pair.save(folder, name)
        self.context = ssl.create_default_context(cadata=ca.certificate.decode())
        self.context.load_cert_chain(folder / "admin.crt", folder / "admin.key")
        self.started: list[subprocess.Popen[str]] = []

    def __enter__(self) -> EnvtestEnvironment:
        return self

    def __exit__(self, *error: object) -> None:
        for command in self.started:
            if command.returncode is None:
                command.kill()
                command.communicate()

    def start_etcd(self) -> subprocess.Popen[str]:
        command = self.start("etcd", f"--listen-client-urls={self.etcd_url}", f"--data-dir={self.folder}")
        assert self.get_when_reachable(f"{self.etcd_url}/health") == {"health": "true"}
        return command

    def start_server(self, *extra_flags: str) -> subprocess.Popen[str]:
        return self.start(
            "kube-apiserver", f"--etcd-servers={self.etcd_url}", f"--secure-port={self.port}", "--cert-dir=.",
            "--client-ca-file=ca.crt", "--service-account-signing-key-file=ca.key", "--authorization-mode=RBAC",
            "--disable-admission-plugins=ServiceAccount", *extra_flags,
        )  # fmt: skip

    def start(self, program: str, *flags: str) -> subprocess.Popen[str]:
        arguments = [self.assets / program, *flags]
        self.started.append(subprocess.Popen(arguments, cwd=self.folder, stderr=subprocess.PIPE, text=True))
        return self.started[-1]

    def get_when_reachable(self, url: str) -> Any:
        """The response, which may be empty, as soon as the server accepts the request."""
        (response,) = block_until(lambda: [self.get(url)], timeout_seconds=30, description=url, retry_on=URLError)
        return response

    def get(self, url: str) -> Any:
        with urllib.request.urlopen(url, context=self.context if url.startswith("https") else None) as response:
            text = response.read()
            return json.loads(text) if text[:1] == b"{" else text

    def ask(self, path: str, body: Any = None) -> Any:
        url = f"https://127.0.0.1:{self.port}{path}"
        if body is None:
            return self.get_when_reachable(url)
        self.ask("/healthz")  # The server may not listen yet.
        headers = {"Content-Type": "application/json"}
        request = urllib.request.Request(url, json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, context=self.context) as response:
            return json.load(response)

    def namespaces(self) -> set[str]:
        return {namespace["metadata"]["name"] for namespace in self.ask("/api/v1/namespaces")["items"]}


def terminate(command: subprocess.Popen[str]) -> tuple[int, str]:
    command.terminate()
    _, errors = command.communicate(timeout=30)
    return command.returncode, errors


@pytest.fixture
def made(assets: Path, tmp_path: Path) -> Iterator[EnvtestEnvironment]:
    with EnvtestEnvironment(assets, tmp_path) as environment:
        yield environment


def test_an_environment_has_an_api_server_alone(made: EnvtestEnvironment) -> None:
    etcd, server = made.start_etcd(), made.start_server("--profiling=false")
    assert made.ask("/healthz") == b"ok"
    made.ask("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", DEFINITION)
    sites = made.ask("/apis/example.com/v1/sites")
    assert (sites["kind"], sites["items"]) == ("SiteList", [])
    pod = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "c", "image": "x"}]}}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": pod}
    made.ask("/apis/apps/v1/namespaces/default/deployments", {"metadata": {"name": "web"}, "spec": spec})
    assert made.ask("/apis/apps/v1/replicasets")["items"] == []
    assert made.ask("/api/v1/nodes")["items"] == []
    assert terminate(server) == (0, "kube-apiserver: --profiling has no effect in Podium\n")

    server = made.start_server()  # on the same port
    assert [deployment["metadata"]["name"] for deployment in made.ask("/apis/apps/v1/deployments")["items"]] == ["web"]
    assert made.ask("/apis/example.com/v1/sites")["items"] == []
    assert (terminate(server), terminate(etcd)) == ((0, ""), (0, ""))


def test_the_routes_that_ask_other_actors_answer(made: EnvtestEnvironment) -> None:
    made.start_etcd()
    made.start_server()
    assert made.ask("/healthz") == b"ok"
    metrics = made.ask("/metrics")
    assert b"\napiserver_request_total{" in metrics
    assert b"\nworkqueue_depth{" in metrics
    assert made.ask("/podium/v1/status")


def test_environments_are_independent(made: EnvtestEnvironment, tmp_path: Path) -> None:
    with EnvtestEnvironment(made.assets, tmp_path / "other") as other:
        for environment in (made, other):
            environment.start_etcd()
            environment.start_server()
        made.ask("/api/v1/namespaces", {"metadata": {"name": "mine"}})
        assert made.namespaces() - other.namespaces() == {"mine"}


def test_service_accounts_get_tokens(made: EnvtestEnvironment) -> None:
    made.start_etcd()
    made.start_server(f"--service-account-issuer=https://127.0.0.1:{made.port}/")
    assert made.ask("/healthz") == b"ok"
    accounts = "/api/v1/namespaces/default/serviceaccounts"
    made.ask(accounts, {"metadata": {"name": "robot"}})
    token = made.ask(f"{accounts}/robot/token", {"spec": {}})["status"]["token"]
    review = {"spec": {"token": token}}
    status = made.ask("/apis/authentication.k8s.io/v1/tokenreviews", review)["status"]
    assert status["user"]["username"] == "system:serviceaccount:default:robot"


def test_a_server_creates_keys_and_waits_for_its_etcd(made: EnvtestEnvironment) -> None:
    for name in ("apiserver.crt", "apiserver.key"):
        (made.folder / name).unlink()
    server = made.start(
        "kube-apiserver", f"--etcd-servers={made.etcd_url}", f"--secure-port={made.port}", "--cert-dir=."
    )
    made.start_etcd()
    made.context = ssl._create_unverified_context()
    assert made.ask("/healthz") == b"ok"
    assert (made.folder / "apiserver.key").exists()
    assert terminate(server) == (0, "")


def test_a_server_waits_for_an_etcd_that_does_not_listen_yet(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as etcd:
        etcd.bind("etcd-2379")
        monkeypatch.setattr(relay, "select", SimpleNamespace(select=lambda *pause: etcd.listen()))
        with relay.wait_for_etcd("http://localhost:2379") as link:
            assert link.getpeername() == "etcd-2379"


@pytest.mark.parametrize(
    ("flag", "message"),
    [
        ("--tls-cert-file=nowhere", "--tls-cert-file: [Errno 2] No such file"),
        ("--client-ca-file=apiserver.key", "--client-ca-file: "),
        ("--authorization-mode=Trust", "--authorization-mode: expected different modes"),
        ("--secure-port=1x", "invalid literal"),
    ],
)
def test_a_server_that_cannot_start_says_why(flag: str, message: str, made: EnvtestEnvironment) -> None:
    made.start_etcd()
    arguments = [f"--etcd-servers={made.etcd_url}", f"--secure-port={made.port}", "--cert-dir=.", flag]
    server = made.start("kube-apiserver", *{argument.partition("=")[0]: argument for argument in arguments}.values())
    _, errors = server.communicate(timeout=30)
    assert (server.returncode, message in errors) == (1, True), errors


def test_a_killed_environment_leaves_nothing_behind(made: EnvtestEnvironment) -> None:
    started = [made.start_etcd(), made.start_server()]
    made.ask("/api/v1/namespaces", {"metadata": {"name": "mine"}})
    for process in started:
        process.kill()
        process.communicate()
    made.start_etcd()
    made.start_server()
    assert "mine" not in made.namespaces()
