"""The built-in Ingress controller and LoadBalancer Services, with real processes behind them."""

from __future__ import annotations

import http.client
import socket
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from cryptography import x509
from cryptography.x509.oid import NameOID

from tests.e2e.daemon import Daemon
from tests.e2e.space import Space
from tests.e2e.workloads import pod, service, shell

pytestmark = pytest.mark.e2e
ROOT = Path(__file__).parents[2]
INGRESS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  tls: [{hosts: [shop.test], secretName: shop}]
  rules:
    - host: shop.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
"""


@pytest.fixture(scope="module")
def daemon(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    one = Daemon(tmp_path_factory.mktemp("ingress"), "process", newest_kubectl)
    one.up()
    try:
        one.kubectl("apply", "-f", str(ROOT / "examples" / "web.yaml"))
        one.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
        yield one
    finally:
        one.down()


def make_secret(daemon: Daemon, name: str) -> None:
    """A new certificate for ``name`` in secret/shop."""
    key, certificate = daemon.data_dir / "tls.key", daemon.data_dir / "tls.crt"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
         "-keyout", str(key), "-out", str(certificate), "-subj", f"/O={name}",
         "-addext", "subjectAltName=DNS:shop.test"],
        check=True, capture_output=True,
    )  # fmt: skip
    made = daemon.kubectl(
        "create", "secret", "tls", "shop", f"--cert={certificate}", f"--key={key}", "--dry-run=client", "-o", "yaml"
    )
    daemon.apply(made)


def ports(daemon: Daemon) -> tuple[str, int, int]:
    """Address, HTTP and HTTPS port, as the status names them."""
    found = daemon.json("get", "ingress", "shop")["status"]["loadBalancer"]["ingress"][0]
    plain, secure = [one["port"] for one in found.get("ports", [{"port": 80}, {"port": 443}])]
    return found["ip"], plain, secure


def ask(address: str, port: int, host: str = "shop.test") -> tuple[int, str]:
    connection = http.client.HTTPConnection(address, port, timeout=10)
    try:
        connection.request("GET", "/", headers={"Host": host})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def organization(address: str, port: int) -> str:
    """The owner of the certificate that the router shows for shop.test."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with (
        socket.create_connection((address, port)) as plain,
        context.wrap_socket(plain, server_hostname="shop.test") as one,
    ):
        shown = x509.load_der_x509_certificate(one.getpeercert(binary_form=True) or b"")
    return str(shown.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)[0].value)


def test_an_ingress_leads_its_host_to_the_service(daemon: Daemon) -> None:
    make_secret(daemon, "first")
    daemon.apply(INGRESS)
    address, plain, secure = daemon.wait("an address", lambda: ports(daemon))
    assert daemon.wait("an answer", lambda: ask(address, plain)[0] == 200)
    assert ask(address, plain)[1].startswith("Hello from web-")
    assert ask(address, plain, "other.test")[0] == 404
    assert daemon.wait("the certificate", lambda: organization(address, secure) == "first")
    with httpx.Client(http2=True, verify=False, trust_env=False) as client:
        answer = client.get(f"https://{address}:{secure}/", headers={"Host": "shop.test"})
    assert (answer.http_version, answer.status_code) == ("HTTP/2", 200)
    make_secret(daemon, "second")
    assert daemon.wait("the new certificate", lambda: organization(address, secure) == "second")


def test_no_request_fails_while_the_pods_are_replaced(daemon: Daemon) -> None:
    address, plain, _ = ports(daemon)
    over = threading.Event()
    answers: list[int] = []

    def client() -> None:
        while not over.is_set():
            answers.append(ask(address, plain)[0])

    threads = [threading.Thread(target=client) for _ in range(4)]
    for thread in threads:
        thread.start()
    try:
        daemon.kubectl("rollout", "restart", "deployment/web")
        daemon.kubectl("rollout", "status", "deployment/web", "--timeout=120s")
    finally:
        over.set()
        for thread in threads:
            thread.join()
    assert len(answers) > 20
    assert set(answers) == {200}


def test_two_load_balancers_may_have_the_same_port(daemon: Daemon) -> None:
    for name in ("one", "two"):
        daemon.kubectl(
            "expose", "deployment", "web", f"--name={name}", "--type=LoadBalancer", "--port=80", "--target-port=8080"
        )

    def address(name: str) -> str:
        return str(daemon.json("get", "service", name)["status"]["loadBalancer"]["ingress"][0]["ip"])

    found = [daemon.wait(f"the address of {name}", lambda name=name: address(name)) for name in ("one", "two")]
    assert len(set(found)) == 2
    for one in found:
        assert daemon.wait("an answer", lambda one=one: ask(one, 80)[0] == 200)


SINK = """
import http.server, os
class Sink(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        wanted, count = int(self.headers["Content-Length"]), 0
        while count < wanted and (data := self.rfile.read(min(wanted - count, 2**20))):
            count += len(data)
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n%d" % count)
http.server.HTTPServer((os.environ["POD_IP"], 8080), Sink).serve_forever()
"""


def peak_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) * 1024


def test_an_upload_of_a_gigabyte_takes_no_memory(space: Space) -> None:
    probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    address = {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
    sink = shell("process", f'exec {sys.executable} -c "$0"', readinessProbe=probe, env=[address], args=[SINK])
    space.apply(pod("sink", sink), service("sink", ports=[{"port": 80, "targetPort": 8080}]))
    space("create", "ingress", "sink", "--rule=sink.test/=sink:80")
    space.ready("sink")
    [found] = space.wait("the status", lambda: space.json("get", "ingress/sink")["status"]["loadBalancer"]["ingress"])
    url = f"http://{found['ip']}:{found.get('ports', [{'port': 80}])[0]['port']}/"

    def upload(megabytes: int) -> str:
        headers = {"Host": "sink.test", "Content-Length": str(megabytes * 2**20)}
        return httpx.put(url, content=[bytes(2**20)] * megabytes, headers=headers, timeout=60, trust_env=False).text

    space.wait("the endpoint", lambda: upload(0) == "0")
    before = peak_bytes(space.daemon.record().pid)
    assert upload(1024) == str(2**30)
    assert peak_bytes(space.daemon.record().pid) - before < 32 * 2**20
