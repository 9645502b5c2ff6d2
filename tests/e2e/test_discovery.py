"""Discovery: addresses of Services, node ports, names in DNS, headless Services and session affinity.

Cluster addresses need root: each daemon routes a range of its own to this machine.
"""

import ipaddress
import os
import ssl
import urllib.request
from typing import Any

import pytest

from tests.e2e import workloads
from tests.e2e.owners import daemon_of_each_owner  # noqa: F401
from tests.e2e.space import NamespaceClient, fetch
from tests.network.dns.wire import query_server

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.nightly_except("docker"),
    pytest.mark.skipif(os.geteuid() != 0, reason="cluster addresses need root"),
]


def get_api_address(space: NamespaceClient) -> str:
    """The first address of the cluster's Service range."""
    address: str = space.json("get", "service", "kubernetes", "-n", "default")["spec"]["clusterIP"]
    return address


def resolve(space: NamespaceClient, name: str) -> set[str]:
    """The addresses that the cluster's DNS, the tenth address of the range, gives for a name."""
    server = str(ipaddress.ip_address(get_api_address(space)) + 9)
    return set(query_server(server, name))


@pytest.fixture
def web(space: NamespaceClient) -> NamespaceClient:
    space.apply(workloads.web(space.runtime, "web", 2))
    space.rolled_out("web")
    return space


def create_service(space: NamespaceClient, name: str, **spec: Any) -> Any:
    """A Service of the two pods, once both are in it; its spec."""
    manifest = workloads.service(name, **{"selector": {"app": "web"}, **spec})
    space.apply(manifest)
    space.wait("both are in the Service", lambda: len(space.endpoints(name)) == 2)
    return space.json("get", "service", name)["spec"]


def collect_responses(url: str, times: int = 8) -> set[str]:
    return {fetch(url) for _ in range(times)}


def test_the_cluster_address_and_the_node_port_reach_all_pods(web: NamespaceClient) -> None:
    spec = create_service(web, "web", type="NodePort")
    for url in (f"http://{spec['clusterIP']}/", f"http://127.0.0.1:{spec['ports'][0]['nodePort']}/"):
        assert web.wait(url, lambda url=url: len(collect_responses(url)) == 2, 10)


def test_session_affinity_stays_with_one_pod(web: NamespaceClient) -> None:
    spec = create_service(web, "web", sessionAffinity="ClientIP")
    url = f"http://{spec['clusterIP']}/"
    web.wait("it answers", lambda: fetch(url), 10)
    assert len(collect_responses(url)) == 1


def test_names_resolve_to_the_service_and_headless_ones_to_the_pods(web: NamespaceClient) -> None:
    spec = create_service(web, "web")
    create_service(web, "bare", clusterIP="None")
    domain = f"{web.namespace}.svc.cluster.local"
    assert web.wait("the name", lambda: resolve(web, f"web.{domain}"), 10) == {spec["clusterIP"]}
    addresses = {pod["status"]["podIP"] for pod in web.pods("web")}
    assert web.wait("the headless name", lambda: resolve(web, f"bare.{domain}"), 10) == addresses


def test_a_container_reaches_a_service_by_its_name(web: NamespaceClient) -> None:
    """With nslookup and nc: the static busybox's wget crashes in its C library's resolver."""
    create_service(web, "web")
    web.apply(workloads.pod("client", workloads.shell(web.runtime, "while true; do sleep 0.2; done")))
    web.ready("client")
    address = web.json("get", "service", "web")["spec"]["clusterIP"]
    name = f"web.{web.namespace}.svc.cluster.local"
    busybox = "busybox " if web.runtime == "process" else ""
    assert address in web.wait(name, lambda: web.exec("client", f"{busybox}nslookup {name}"), 20)
    request_script = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | {busybox}nc {address} 80"
    assert "web-" in web.wait(address, lambda: web.exec("client", request_script), 20)


def test_the_api_is_a_service_like_any_other(web: NamespaceClient) -> None:
    """What a program inside of a pod uses: the ClusterIP of ``default/kubernetes``."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    url = f"https://{get_api_address(web)}/version"

    def fetch_version() -> str:
        with urllib.request.urlopen(url, context=context, timeout=5) as response:
            text: str = response.read().decode()
            return text

    assert '"minor": "37"' in web.wait("the API at its ClusterIP", fetch_version, 20)
