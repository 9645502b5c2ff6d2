"""The built-in Ingress controller and LoadBalancer Services, with real processes behind them."""

import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from cryptography import x509
from cryptography.x509.oid import NameOID

from tests.e2e.daemon import Daemon
from tests.e2e.space import NamespaceClient
from tests.e2e.traffic import get_ingress_ports, http_get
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
    instance = Daemon(tmp_path_factory.mktemp("ingress"), "process", newest_kubectl)
    instance.up()
    try:
        instance.kubectl("apply", "-f", str(ROOT / "examples" / "web.yaml"))
        instance.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
        yield instance
    finally:
        instance.down()


def make_secret(daemon: Daemon, name: str) -> None:
    """A new certificate for ``name`` in secret/shop."""
    key, certificate = daemon.data_dir / "tls.key", daemon.data_dir / "tls.crt"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
         "-keyout", str(key), "-out", str(certificate), "-subj", f"/O={name}",
         "-addext", "subjectAltName=DNS:shop.test"],
        check=True, capture_output=True,
    )  # fmt: skip
    manifest = daemon.kubectl(
        "create", "secret", "tls", "shop", f"--cert={certificate}", f"--key={key}", "--dry-run=client", "-o", "yaml"
    )
    daemon.apply(manifest)


def get_certificate_organization(address: str, port: int) -> str:
    """The owner of the certificate that the router shows for shop.test."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with (
        socket.create_connection((address, port)) as plain,
        context.wrap_socket(plain, server_hostname="shop.test") as tls_socket,
    ):
        certificate = x509.load_der_x509_certificate(tls_socket.getpeercert(binary_form=True) or b"")
    return str(certificate.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)[0].value)


def test_an_ingress_leads_its_host_to_the_service(daemon: Daemon) -> None:
    make_secret(daemon, "first")
    daemon.apply(INGRESS)
    address, plain, secure = daemon.wait("an address", lambda: get_ingress_ports(daemon))
    assert daemon.wait("an answer", lambda: http_get(address, plain)[0] == 200)
    assert http_get(address, plain)[1].startswith("Hello from web-")
    assert http_get(address, plain, "other.test")[0] == 404
    assert daemon.wait("the certificate", lambda: get_certificate_organization(address, secure) == "first")
    with httpx.Client(http2=True, verify=False, trust_env=False) as client:
        response = client.get(f"https://{address}:{secure}/", headers={"Host": "shop.test"})
    assert (response.http_version, response.status_code) == ("HTTP/2", 200)
    make_secret(daemon, "second")
    assert daemon.wait("the new certificate", lambda: get_certificate_organization(address, secure) == "second")


def test_no_request_fails_while_the_pods_are_replaced(daemon: Daemon) -> None:
    address, plain, _ = get_ingress_ports(daemon)
    stop_requested = threading.Event()
    statuses: list[int] = []

    def send_requests() -> None:
        while not stop_requested.is_set():
            statuses.append(http_get(address, plain)[0])

    threads = [threading.Thread(target=send_requests) for _ in range(4)]
    for thread in threads:
        thread.start()
    try:
        daemon.kubectl("rollout", "restart", "deployment/web")
        daemon.kubectl("rollout", "status", "deployment/web", "--timeout=120s")
    finally:
        stop_requested.set()
        for thread in threads:
            thread.join()
    assert len(statuses) > 20
    assert set(statuses) == {200}


def test_two_load_balancers_may_have_the_same_port(daemon: Daemon) -> None:
    for name in ("one", "two"):
        daemon.kubectl(
            "expose", "deployment", "web", f"--name={name}", "--type=LoadBalancer", "--port=80", "--target-port=8080"
        )

    def get_balancer_address(name: str) -> str:
        return str(daemon.json("get", "service", name)["status"]["loadBalancer"]["ingress"][0]["ip"])

    addresses = [
        daemon.wait(f"the address of {name}", lambda name=name: get_balancer_address(name)) for name in ("one", "two")
    ]
    assert len(set(addresses)) == 2
    for address in addresses:
        assert daemon.wait("an answer", lambda address=address: http_get(address, 80)[0] == 200)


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


def read_peak_memory_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) * 1024


def test_an_upload_of_a_gigabyte_takes_no_memory(space: NamespaceClient) -> None:
    probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    address = {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
    sink = shell("process", 'exec /usr/bin/python3 -c "$0"', readinessProbe=probe, env=[address], args=[SINK])
    space.apply(pod("sink", sink), service("sink", ports=[{"port": 80, "targetPort": 8080}]))
    space("create", "ingress", "sink", "--rule=sink.test/=sink:80")
    space.ready("sink")
    [entry] = space.wait("the status", lambda: space.json("get", "ingress/sink")["status"]["loadBalancer"]["ingress"])
    url = f"http://{entry['ip']}:{entry.get('ports', [{'port': 80}])[0]['port']}/"

    def upload(megabytes: int) -> str:
        headers = {"Host": "sink.test", "Content-Length": str(megabytes * 2**20)}
        return httpx.put(url, content=[bytes(2**20)] * megabytes, headers=headers, timeout=60, trust_env=False).text

    space.wait("the endpoint", lambda: upload(0) == "0")
    before = read_peak_memory_bytes(space.daemon.record().pid)
    assert upload(1024) == str(2**30)
    assert read_peak_memory_bytes(space.daemon.record().pid) - before < 32 * 2**20
