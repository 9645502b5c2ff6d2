"""Clusters of an ordinary user: on Docker as a member of its group, and with processes."""

import ipaddress
import json
import os
import socket
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.owner_labels import compute_owner_hash
from tests.e2e import pod_fields
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker
from tests.e2e.ordinary import UID, OrdinaryDaemon, OrdinaryUser, ordinary_user
from tests.e2e.space import NamespaceClient, fetch
from tests.e2e.workloads import pod, service, shell, web
from tests.network.dns.wire import query_server

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")]

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
API_CLIENT_PROGRAM = f"""
import json, ssl, urllib.request
token, context = open("{ACCOUNT}/token").read(), ssl.create_default_context(cafile="{ACCOUNT}/ca.crt")
url = "https://kubernetes.default/apis/authentication.k8s.io/v1/selfsubjectreviews"
headers = {{"Authorization": "Bearer " + token, "Content-Type": "application/json"}}
body = b'{{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}}'
answer = urllib.request.urlopen(urllib.request.Request(url, body, headers), context=context, timeout=10)
print(json.load(answer)["status"]["userInfo"]["username"])
"""
ECHO_SERVER_PROGRAM = """
import socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("", 5000))
while True:
    server.sendto(*server.recvfrom(100))
"""
ECHO_CLIENT_PROGRAM = """
import socket
client = socket.socket(type=socket.SOCK_DGRAM)
client.settimeout(2)
client.connect(("client", 7))
client.send(b"hello")
print(client.recv(100).decode())
"""
WRITE = "umask 077; for d in /claim /disk /memory; do mkdir $d/closed && echo root > $d/closed/file || exit; done"
WRITE_AS_USER = "touch /claim/new /disk/new /memory/new /claim/closed/file"
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}
PYTHON = "/usr/bin/python3"
HOST_DIRECTORIES = [path for path in ("/usr", "/lib", "/lib64") if os.path.exists(path)]
"""The client runs the Python of this machine, because busybox speaks neither UDP nor verified TLS."""


def client_pod() -> dict[str, Any]:
    mounts = [{"name": path[1:], "mountPath": path, "readOnly": True} for path in HOST_DIRECTORIES]
    container = shell("docker", "", volumeMounts=mounts) | {"command": [PYTHON, "-c", ECHO_SERVER_PROGRAM]}
    return pod(
        "client",
        container,
        hostname="own",
        volumes=[{"name": p[1:], "hostPath": {"path": p}} for p in HOST_DIRECTORIES],
    )


@pytest.fixture(scope="module")
def user() -> Iterator[OrdinaryUser]:
    require_docker()
    with ordinary_user(docker=True) as account:
        yield account


@pytest.fixture(scope="module")
def shop(user: OrdinaryUser, newest_kubectl: Path) -> Iterator[NamespaceClient]:
    """A load balancer ``web`` on port 80, and a pod ``client_pod`` that is also a Service with a UDP port."""
    daemon = OrdinaryDaemon(user, "shop", "docker", newest_kubectl)
    try:
        daemon.up()
        assert Path(f"/proc/{daemon.record().pid}").stat().st_uid == UID
        space = NamespaceClient(daemon, "shop")
        echo = service("client", ports=[{"port": 7, "targetPort": 5000, "protocol": "UDP"}])
        space.apply(web("docker", "web", 1), service("web", type="LoadBalancer"), client_pod(), echo)
        space.rolled_out("web")
        space.ready("client")
        yield space
    finally:
        daemon.remove()


def run_docker(*arguments: str) -> list[str]:
    return subprocess.run(["docker", *arguments], check=True, capture_output=True, text=True).stdout.split()


def list_engine_objects(daemon: Daemon) -> list[str]:
    """The containers and networks of a cluster."""
    names = run_docker("ps", "--all", "--format", '{{.Label "podium.dev/owner"}}')
    names += run_docker("network", "ls", "--format", "{{.Name}}")
    return [name for name in names if compute_owner_hash(daemon.data_dir) in name]


def assert_on_bridge(daemon: Daemon, address: str) -> str:
    """The address, if packets for it stay on this machine."""
    route = subprocess.run(["ip", "route", "get", address], check=True, capture_output=True, text=True).stdout
    assert f"dev pd{compute_owner_hash(daemon.data_dir)[:10]} " in route
    return address


def get_cluster_ip(space: NamespaceClient, name: str) -> str:
    return assert_on_bridge(space.daemon, space.json("get", "service", name)["spec"]["clusterIP"])


def run_in_client(space: NamespaceClient, source: str) -> str:
    return space("exec", "client", "--", PYTHON, "-c", source).strip()


def wait_for_services(space: NamespaceClient) -> None:
    get_cluster_ip(space, "web")
    assert "svc.cluster.local" in space.wait("exec", lambda: space.exec("client", "cat /etc/resolv.conf"))
    space.wait("TCP", lambda: space.exec("client", "busybox timeout 5 wget -qO- http://web/").startswith("web-"))
    space.wait("UDP", lambda: run_in_client(space, ECHO_CLIENT_PROGRAM) == "hello")


def test_pods_reach_services_and_the_api_by_name(shop: NamespaceClient) -> None:
    wait_for_services(shop)
    assert run_in_client(shop, API_CLIENT_PROGRAM) == "system:serviceaccount:shop:default"
    node = shop.json("get", "pod", "client")["status"]["hostIP"]
    assert shop.exec("client", f"busybox timeout 5 wget -qO- http://{node}:{shop.node_port('web')}/").startswith("web-")


def test_the_machine_reaches_names_load_balancers_node_ports_and_ingresses(shop: NamespaceClient) -> None:
    address = get_cluster_ip(shop, "web")
    server = assert_on_bridge(
        shop.daemon, shop.exec("client", "cat /etc/resolv.conf").split("nameserver")[1].split()[0]
    )
    for tcp in (False, True):
        response = query_server(server, "web.shop.svc.cluster.local", tcp=tcp, timeout=10)
        assert response == [address]
    assert shop.json("get", "service", "web")["status"]["loadBalancer"]["ingress"][0]["ip"] == address
    shop("create", "ingress", "web", "--default-backend=web:80")
    [ingress] = shop.wait(
        "its address", lambda: shop.json("get", "ingress", "web")["status"]["loadBalancer"]["ingress"]
    )
    for endpoint in (address, f"127.0.0.1:{shop.node_port('web')}", f"{ingress['ip']}:{ingress['ports'][0]['port']}"):
        assert shop.wait(endpoint, lambda endpoint=endpoint: fetch(f"http://{endpoint}/")).startswith("web-")
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((address, 81), timeout=10)


def test_services_return_after_the_network_container_or_the_daemon_was_killed(shop: NamespaceClient) -> None:
    run_docker("kill", f"podium-{compute_owner_hash(shop.daemon.data_dir)}-network")
    wait_for_services(shop)
    shop.daemon.kill()
    shop.daemon.up()
    wait_for_services(shop)
    assert shop.restarts("client") == 0


def test_a_second_cluster_has_its_own_addresses_and_down_leaves_nothing(
    shop: NamespaceClient, user: OrdinaryUser, newest_kubectl: Path
) -> None:
    other = OrdinaryDaemon(user, "other", "docker", newest_kubectl)
    try:
        other.up()
        address = assert_on_bridge(other, other.json("get", "service", "kubernetes")["spec"]["clusterIP"])
        tls_context = ssl.create_default_context(cafile=other.data_dir / "pki" / "ca.crt")

        def fetch_version() -> Any:
            with urllib.request.urlopen(f"https://{address}/version", context=tls_context, timeout=5) as response:
                return json.load(response)

        other.wait("its own API server", fetch_version)
        other.down()
        assert list_engine_objects(other) == []
    finally:
        other.remove()
    wait_for_services(shop)


def test_volumes_get_the_group_and_files_of_root_are_removed(user: OrdinaryUser, newest_kubectl: Path) -> None:
    daemon = OrdinaryDaemon(user, "files", "docker", newest_kubectl)
    try:
        daemon.up()
        space = NamespaceClient(daemon, "files")
        space("create", "secret", "generic", "key", "--from-literal=key=secret")
        space.apply(CLAIM, pod_with_volumes("root", WRITE))
        space.ready("root")
        uid = space.json("get", "pod", "root")["metadata"]["uid"]
        assert all(list_pod_directories(daemon, uid))
        space("delete", "pod", "root")
        space.wait("the removal of its volumes", lambda: not any(list_pod_directories(daemon, uid)))

        space.apply(pod_with_volumes("user", WRITE_AS_USER, securityContext={"runAsUser": 1001, "fsGroup": 2000}))
        space.ready("user")
        assert space.exec("user", "cat /secret/key /claim/closed/file") == "secretroot\n"
        assert space.exec("user", "busybox stat -c %g /claim/new /disk/new /memory/new").split() == ["2000"] * 3
        space("delete", "pod/user", "pvc/data")
        space.wait("the removal of the claim", lambda: not any((daemon.data_dir / "claims").iterdir()))

        space.apply(CLAIM, pod_with_volumes("root", WRITE))
        space.ready("root")
        uid = space.json("get", "pod", "root")["metadata"]["uid"]
        daemon.kill()
        daemon.reset()
        assert (
            list(daemon.data_dir.iterdir()) == list_engine_objects(daemon) == list_pod_directories(daemon, uid)[1] == []
        )
    finally:
        daemon.remove()


def list_pod_directories(daemon: Daemon, uid: str) -> tuple[list[Path], list[Path]]:
    """The directories of a pod on the disk and in memory."""
    return list(daemon.data_dir.glob(f"nodes/*/volumes/{uid}")), list(
        Path("/dev/shm").glob(f"podium-{UID}/podium-{uid}-*")
    )


def pod_with_volumes(name: str, script: str, **spec: Any) -> dict[str, Any]:
    """A pod that is ready when ``script`` has ended."""
    volumes = {
        "claim": {"persistentVolumeClaim": {"claimName": "data"}},
        "disk": {"emptyDir": {}},
        "memory": {"emptyDir": {"medium": "Memory"}},
        "secret": {"secret": {"secretName": "key", "defaultMode": 0o400}},
    }
    mounts = [{"name": volume_name, "mountPath": f"/{volume_name}"} for volume_name in volumes]
    first = shell("docker", script, volumeMounts=mounts) | {"name": "first"}
    pod_volumes = [{"name": volume_name, **source} for volume_name, source in volumes.items()]
    main = shell("docker", "exec sleep 600", volumeMounts=mounts)
    return pod(name, main, initContainers=[first], volumes=pod_volumes, **spec)


def test_a_probe_that_times_out_leaves_no_process(shop: NamespaceClient) -> None:
    probe = {"exec": {"command": ["sh", "-c", "echo $$ >> /tmp/probes; exec sleep 600"]}, "periodSeconds": 600}
    shop.apply(pod("slow", shell("docker", "exec sleep 600", readinessProbe=probe)))
    pid = shop.wait("the probe", lambda: shop.exec("slow", "cat /tmp/probes")).split()[0]
    shop.wait("its end", lambda: pid not in shop.exec("slow", "ls /proc").split())


def test_logs_are_rotated_and_can_be_followed_meanwhile(shop: NamespaceClient) -> None:
    lines = "busybox yes $(printf %01000d 0) | head -n 25000"
    script = f"echo begin; until test -e /tmp/go; do sleep 0.1; done; {lines}; sleep 2; echo end; exec sleep 600"
    shop.apply(pod("loud", shell("docker", script)))
    shop.ready("loud")
    command = [str(shop.daemon.binary), "-n", shop.namespace, "logs", "--follow", "--request-timeout=90s", "loud"]
    with subprocess.Popen(command, env=shop.daemon.environment(), stdout=subprocess.PIPE) as follow:
        try:
            assert follow.stdout is not None
            assert follow.stdout.readline() == b"begin\n"
            shop.exec("loud", "touch /tmp/go")
            assert b"end\n" in follow.stdout
        finally:
            follow.kill()
    retained_log = shop("logs", "loud")
    assert retained_log.endswith("0\nend\n")
    assert 8 * 2**20 < len(retained_log) < 20 * 2**20
    assert shop("logs", "--tail=1", "loud") == "end\n"


def test_load_balancers_of_processes_replace_reserved_ports(newest_kubectl: Path) -> None:
    with ordinary_user(docker=False) as user:
        daemon = OrdinaryDaemon(user, "processes", "process", newest_kubectl)
        try:
            daemon.up()
            space = NamespaceClient(daemon, "shop")
            space.apply(web("process", "web", 1), service("web", type="LoadBalancer"))
            space.rolled_out("web")
            [ingress] = space.json("get", "service", "web")["status"]["loadBalancer"]["ingress"]
            assert ipaddress.ip_address(ingress["ip"]).is_loopback
            port = ingress.get("ports", [{"port": 80}])[0]["port"]  # some machines reserve no ports
            assert f"{port}" in space("get", "service", "web").split()[-2]
            assert "web-" in space.wait("the answer", lambda: fetch(f"http://{ingress['ip']}:{port}/"))
        finally:
            daemon.remove()


def test_pods_find_the_machine_and_the_logs_of_their_node(shop: NamespaceClient) -> None:
    node = shop.json("get", "pod", "client")["status"]["hostIP"]
    assert run_in_client(shop, "import socket; print(socket.gethostbyname('host.docker.internal.'))") == node
    mounts = [{"name": "logs", "mountPath": "/var/log"}]
    container = shell("docker", "echo hello; sleep 1000", volumeMounts=mounts)
    shop.apply(pod("reader", container, volumes=[{"name": "logs", "hostPath": {"path": "/var/log"}}]))
    shop.wait("the log", lambda: "stdout F hello" in shop.exec("reader", "cat /var/log/containers/reader_shop_*"))
    shop("delete", "pod", "reader", "--now")


def test_every_field_has_the_same_effect_as_for_root_or_an_event(shop: NamespaceClient) -> None:
    shop.apply(*pod_fields.build_manifests())
    shop("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/seen", "--timeout=80s")
    differences = pod_fields.find_differences(lambda name: shop("logs", "seen", "-c", name))
    assert list(differences) == ["volumes.emptyDir.sizeLimit"], differences
    shop.told("NotEnforced", "spec.volumes.emptyDir.medium")


def test_a_secret_that_the_daemon_may_not_read_any_more_is_updated(shop: NamespaceClient) -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}}
    container = shell("docker", "sleep 600", volumeMounts=[{"name": "key", "mountPath": "/key"}])
    volumes = [{"name": "key", "secret": {"secretName": "key", "defaultMode": 0o400}}]
    shop.apply(secret | {"stringData": {"a": "old"}}, pod("keyed", container, volumes=volumes))
    shop.ready("keyed")
    shop.apply(secret | {"stringData": {"a": "new"}})
    shop.wait("the update", lambda: shop.exec("keyed", f"{pod_fields.MODE} /key/a; cat /key/a") == "400 0 0\nnew")


def test_doctor_measures_the_network_from_a_pod(shop: NamespaceClient) -> None:
    report = shop.daemon.podium("doctor", "--data-dir", str(shop.daemon.data_dir))
    assert "a pod reaches another pod, a Service, cluster DNS, the API server, its node\n" in report
    assert "doctor" not in shop("get", "namespaces")
