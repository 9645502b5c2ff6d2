"""The workload that must keep working, and the objects to which the entries refer."""

import socket
import ssl
import sys
from contextlib import suppress
from http.client import HTTPException

from dns.exception import DNSException
from dns.message import make_query

from tests.e2e.gateway_definitions import GROUP, KINDS, definition
from tests.e2e.traffic import http_get
from tests.e2e.walk.contents import build_ingress, build_route, build_secret, get_valid_key_pair
from tests.e2e.walk.entries import Refused, Writer, build, build_pod, build_service
from tests.e2e.walk.recorded import WORKLOADS
from tests.oracle.cases import NAMESPACE
from tests.support.polling import block_until

SHOP = "shop"
WAIT_SECONDS = 180
TRANSIENT = (OSError, HTTPException, KeyError, IndexError, Refused)
CLIENT = """
import socket, sys, time
def connects(service):
    address = socket.gethostbyname(service)
    try:
        socket.create_connection((address, 80), 0.5).close()
    except OSError:
        return False
    return True
while True:
    try:
        if connects(sys.argv[1]):
            sys.exit(connects(sys.argv[2]))
    except socket.gaierror:
        pass
    time.sleep(0.2)
"""
"""Succeeds once the first Service answers, unless the second Service answers too."""


def wait_for(description, condition):
    return block_until(condition, timeout_seconds=WAIT_SECONDS, description=description, retry_on=TRANSIENT)


class Workload:
    def __init__(self, server) -> None:
        self.writer = Writer(server)

    def set_up(self):
        writer = Writer(self.writer.server)
        for kind, scope in KINDS.items():
            writer.store(definition(kind, scope))
        for namespace in (SHOP, NAMESPACE, WORKLOADS, "limited"):
            writer.store(build("v1", "Namespace", namespace, namespace=""))
            account = f"/api/v1/namespaces/{namespace}/serviceaccounts/default"
            wait_for(account, lambda account=account: writer.require("GET", account))
        writer.require("PATCH", "/api/v1/nodes/node-1", {"metadata": {"labels": {"a": "b"}}})
        wait_for("Gateway API", lambda: writer.require("GET", f"/apis/{GROUP}/v1/gatewayclasses/podium"))
        for manifest in (*_build_shop(), *_build_referenced_objects()):
            writer.store(manifest)

    def check(self, number):
        """A new pod runs, finds a new Service by name, and obeys a policy. A new Ingress and a new route answer."""
        writer, name, host = self.writer, f"web-{number}", f"web-{number}.test"
        ports = [{"port": 80, "targetPort": 8080}]
        for app in ("vault", "web"):
            writer.store(build_service(f"{app}-{number}", namespace=SHOP, selector={"app": app}, ports=ports))
        container = {"image": "podium/web", "command": [sys.executable, "-ISc", CLIENT, name, f"vault-{number}"]}
        spec = {"restartPolicy": "Never", "nodeSelector": {"kubernetes.io/hostname": "node-1"}}
        client = writer.store(build_pod(f"client-{number}", namespace=SHOP, container=container, **spec))
        ingress = writer.store(build_ingress(name, host, name, 80, namespace=SHOP))
        writer.store(build_route(name, host, "front", name, 80, namespace=SHOP))
        gateway = f"/apis/{GROUP}/v1/namespaces/{SHOP}/gateways/front"
        entry = wait_for("the Ingress's address", lambda: self._read_status(ingress)["loadBalancer"]["ingress"][0])
        self.router = entry["ip"], *(port["port"] for port in entry.get("ports", [{"port": 80}, {"port": 443}]))
        wait_for("the Ingress", lambda: http_get(*self.router[:2], host)[0] == 200)
        address = wait_for("the Gateway's address", lambda: self._read_status(gateway)["addresses"][0]["value"])
        wait_for("the route", lambda: http_get(address, 8000, host)[0] == 200)
        wait_for("the client", lambda: self._read_status(client)["phase"] in ("Succeeded", "Failed"))
        assert self._read_status(client)["phase"] == "Succeeded", self._read_status(client)
        writer.remove_all()

    def check_undisturbed(self):
        for name in ("web", "vault"):
            [status] = self._read_status(f"/api/v1/namespaces/{SHOP}/pods/{name}")["containerStatuses"]
            assert (status["ready"], status["restartCount"]) == (True, 0), status

    def _read_status(self, path):
        return self.writer.require("GET", path)["status"]

    def visit(self, obj):
        """Make the DNS server and the router use a stored object. Any answer will do."""
        if obj["kind"] == "Service":
            self._query_names(f"{obj['metadata']['name']}.{NAMESPACE}.svc.cluster.local")
        if obj["kind"] == "Ingress":
            for host in (rule.get("host", "a") for rule in obj["spec"].get("rules", ())):
                self._request_host(host)

    def _query_names(self, name):
        address = self.writer.require("GET", "/api/v1/namespaces/kube-system/services/kube-dns")["spec"]["clusterIP"]
        questions = [(name, "A"), (name, "AAAA"), (f"_a._tcp.{name}", "SRV"), ("1.2.0.192.in-addr.arpa", "PTR")]
        with socket.socket(type=socket.SOCK_DGRAM) as client, suppress(DNSException, UnicodeError):
            for question in questions:
                client.sendto(make_query(*question).to_wire(), (address, 53))

    def _request_host(self, host):
        address, plain_port, tls_port = self.router
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        request = f"GET /b HTTP/1.1\r\nHost: {host}\r\nOrigin: http://a\r\n\r\n".encode()
        for port in (plain_port, tls_port):
            with (
                suppress(OSError, ValueError),
                socket.create_connection((address, port), 1) as plain,
                context.wrap_socket(plain, server_hostname=host) if port == tls_port else plain as connection,
            ):
                connection.sendall(request)
                connection.recv(1)


def _build_shop():
    listeners = [{"name": "http", "port": 8000, "protocol": "HTTP"}]
    policy = {"podSelector": {"matchLabels": {"app": "vault"}}, "policyTypes": ["Ingress"]}
    return [
        *(
            build_pod(app, namespace=SHOP, labels={"app": app}, container={"image": "podium/web"})
            for app in ("web", "vault")
        ),
        build("networking.k8s.io/v1", "NetworkPolicy", "vault", namespace=SHOP, spec=policy),
        build(
            f"{GROUP}/v1",
            "Gateway",
            "front",
            namespace=SHOP,
            spec={"gatewayClassName": "podium", "listeners": listeners},
        ),
    ]


def _build_referenced_objects():
    """The samples name everything "a", and select the label a=b. The pending pods make the scheduler evaluate."""
    certificate, key = get_valid_key_pair()
    server = {"image": "podium/web", "ports": [{"name": "a", "containerPort": 8080}]}
    devices = {"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "a", "count": 30}}]}}
    quota = {"hard": {"pods": "20", "persistentvolumeclaims": "20"}}
    return [
        build_secret({"a": b"a", "tls.crt": certificate, "tls.key": key}, "a"),
        build("v1", "ConfigMap", "a", data={"a": "a"}),
        build_pod("a", labels={"a": "b"}, container=server),
        build_service("a", selector={"a": "b"}, ports=[{"name": "a", "port": 1, "targetPort": 8080}]),
        build("v1", "ResourceQuota", "a", namespace=WORKLOADS, spec=quota),
        build("resource.k8s.io/v1", "DeviceClass", "a", namespace="", spec={}),
        build("resource.k8s.io/v1", "ResourceClaimTemplate", "devices", spec={"spec": devices}),
        build_pod("devices", resourceClaims=[{"name": "a", "resourceClaimTemplateName": "devices"}]),
    ]
