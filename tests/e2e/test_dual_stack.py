"""A cluster with two IP families on the real kernel."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.cluster.network.dual_stack import DISABLE_IPV6_FILE
from tests.e2e.daemon import Daemon
from tests.e2e.traffic import get_ingress_ports, http_get

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="pods have addresses of their own as root only"),
    pytest.mark.skipif(
        not DISABLE_IPV6_FILE.exists() or DISABLE_IPV6_FILE.read_text().strip() != "0", reason="IPv6 is disabled"
    ),
]

CONFIG = "serviceCIDR: 10.95.192.0/20,fd00:10:95::/112\nimages: {example/sh: [sh]}\n"
WEB = """
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  containers:
    - name: web
      image: podium/web
      readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
      ports: [{containerPort: 8080, hostPort: 8098}]
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec: {containers: [{name: client, image: example/sh, command: [sleep, "600"]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ipFamilyPolicy: RequireDualStack, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
"""
CLIENT_PROGRAM = """
import socket, sys
for host in sys.argv[1:]:
    for family, *_, address in sorted(set(socket.getaddrinfo(host, 80, type=socket.SOCK_STREAM))):
        with socket.create_connection(address[:2], 5) as connection:
            connection.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            print(host, address[0], connection.makefile().readline().split()[1])
"""


@pytest.fixture(scope="module")
def daemon(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    folder = tmp_path_factory.mktemp("both")
    config = folder / "podium.yaml"
    config.write_text(CONFIG)
    instance = Daemon(folder / "data", "process", newest_kubectl)
    try:
        instance.up("--config", str(config))
        instance.apply(WEB)
        instance.kubectl("wait", "--for=condition=Ready", "pod/web", "pod/client", "--timeout=30s")
        yield instance
    finally:
        instance.down("--grace-period", "1")


def test_a_pod_reaches_a_service_by_both_addresses_and_by_name(daemon: Daemon) -> None:
    ipv4, ipv6 = daemon.json("get", "service", "web")["spec"]["clusterIPs"]
    output = daemon.kubectl("exec", "client", "--", "python3", "-c", CLIENT_PROGRAM, ipv4, ipv6, "web")
    lines = [f"{ipv4} {ipv4} 200", f"{ipv6} {ipv6} 200", f"web {ipv4} 200", f"web {ipv6} 200"]
    assert output.splitlines() == lines
    assert len(daemon.json("get", "pod", "web")["status"]["podIPs"]) == 2


def test_an_ingress_and_a_host_port_answer_by_ipv6(daemon: Daemon) -> None:
    daemon.wait("the address of the Ingress", lambda: get_ingress_ports(daemon))
    entries = daemon.json("get", "ingress", "shop")["status"]["loadBalancer"]["ingress"]
    assert [entry["ip"] for entry in entries] == ["127.0.0.1", "::1"]
    assert http_get("::1", get_ingress_ports(daemon)[1])[0] == 200
    [node] = daemon.json("get", "nodes")["items"]
    assert http_get(node["status"]["addresses"][1]["address"], 8098)[0] == 200
