"""Deploys a web server behind an Ingress, and sends requests to it."""

import contextlib
import http.client
from collections.abc import Iterator

from tests.e2e import workloads
from tests.e2e.daemon import Daemon
from tests.e2e.space import NamespaceClient

INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web"},
    "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
}


def get_ingress_ports(daemon: Daemon) -> tuple[str, int, int]:
    """Address, HTTP and HTTPS port, as the status names them."""
    entry = daemon.json("get", "ingress", "shop")["status"]["loadBalancer"]["ingress"][0]
    plain, secure = [port["port"] for port in entry.get("ports", [{"port": 80}, {"port": 443}])]
    return entry["ip"], plain, secure


def http_get(address: str, port: int, host: str = "shop.test") -> tuple[int, str]:
    connection = http.client.HTTPConnection(address, port, timeout=10)
    try:
        connection.request("GET", "/", headers={"Host": host})
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


@contextlib.contextmanager
def start_daemon(daemon: Daemon) -> Iterator[NamespaceClient]:
    daemon.up()
    try:
        yield NamespaceClient(daemon, "traffic")
    finally:
        daemon.down("--grace-period", "1")


def deploy_web(space: NamespaceClient, replicas: int = 4) -> list[str]:
    """The addresses that lead to the pods: the Service's own, its NodePort and the Ingress."""
    deployment = workloads.web(space.runtime, "web", replicas)
    pod = deployment["spec"]["template"]["spec"]
    pod["terminationGracePeriodSeconds"] = 10
    pod["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": 1}}}
    budget = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    space.apply(
        deployment,
        workloads.service("web", type="NodePort"),
        INGRESS,
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}, "spec": budget},
    )
    space.rolled_out("web")
    ingress = space.wait(
        "the Ingress", lambda: space.json("get", "ingress", "web")["status"]["loadBalancer"]["ingress"]
    )
    port = ingress[0].get("ports", [{"port": 80}])[0]["port"]
    cluster_ip = space.json("get", "service", "web")["spec"]["clusterIP"]
    return [
        f"http://{cluster_ip}/",
        f"http://127.0.0.1:{space.node_port('web')}/",
        f"http://{ingress[0]['ip']}:{port}/",
    ]
