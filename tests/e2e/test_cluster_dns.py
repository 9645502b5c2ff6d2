"""The names that charts expect of cluster DNS, and the real CoreDNS in its place."""

import http.server
import json
import shutil
import threading

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import Daemon
from tests.e2e.workloads import build_pod
from tests.network.dns.wire import query_server

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

SERVICE = """
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec:
  clusterIP: %s
  selector: {k8s-app: kube-dns}
  ports: [{name: dns, port: 53, protocol: UDP}, {name: dns-tcp, port: 53, protocol: TCP}]
"""
RUN_COREDNS = """cat > $PODIUM_ROOT/Corefile <<END
.:53 {
  template IN A {
    answer "{{ .Name }} 5 IN A 192.0.2.53"
  }
}
END
exec $PODIUM_ROOT/coredns -conf $PODIUM_ROOT/Corefile"""


@pytest.fixture(scope="module")
def daemon(runtime, newest_kubectl, tmp_path_factory):
    config = tmp_path_factory.mktemp("settings") / "podium.yaml"
    config.write_text("dns: {hosts: {db.example.test: 192.0.2.7}}")
    instance = Daemon(tmp_path_factory.mktemp("podium"), runtime, newest_kubectl)
    instance.up("--config", str(config))
    try:
        yield instance
    finally:
        instance.down("--grace-period", "0")


@pytest.fixture
def client(space):
    space.apply(build_pod("client", "sleep 1000", {}))
    space.ready("client")
    return lambda script: space.exec("client", script)


def get_dns_address(daemon):
    return daemon.json("get", "service", "kube-dns", "-n", "kube-system")["spec"]["clusterIP"]


def test_pods_resolve_the_service_and_custom_names(daemon, client):
    address = get_dns_address(daemon)
    assert f"nameserver {address}" in client("cat /etc/resolv.conf")
    assert client("getent hosts kube-dns.kube-system").split()[0] == address
    assert client("getent hosts db.example.test.").split()[0] == "192.0.2.7"
    assert "no endpoints" not in daemon.podium("why", "service/kube-dns", "-n", "kube-system")


def test_pods_reach_the_machine_by_name(client):
    with http.server.HTTPServer(("", 0), http.server.BaseHTTPRequestHandler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        assert "501" in client(f"curl -sI --noproxy '*' http://host.docker.internal.:{server.server_port}/")


def test_coredns_answers_while_it_runs_behind_the_service(daemon, client):
    if not (program := shutil.which("coredns")):
        skip_unavailable("no coredns (conda-forge: coredns)")
    address, pod = get_dns_address(daemon), build_pod("coredns", RUN_COREDNS, {"/coredns": program})
    pod["metadata"] |= {"namespace": "kube-system", "labels": {"k8s-app": "kube-dns"}}

    def is_resolved_to(expected):
        answers = query_server(address, "db.example.test")
        if not answers:  # The pod is ready before CoreDNS listens.
            return False
        return answers[0] == client("getent ahostsv4 db.example.test.").split()[0] == expected

    daemon.apply(f"{SERVICE % address}---\n{json.dumps(pod)}")
    daemon.wait("CoreDNS", lambda: is_resolved_to("192.0.2.53"))
    assert not daemon.json("get", "events", "-n", "kube-system", "--field-selector=reason=ListenFailed")["items"]
    daemon.kubectl("delete", "pod", "coredns", "-n", "kube-system")
    daemon.wait("the built-in server", lambda: is_resolved_to("192.0.2.7"))
