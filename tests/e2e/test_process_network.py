"""The network of an ordinary user's process pods: their own with pasta, and otherwise the machine's."""

import json
import os
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from itertools import permutations

import pytest

from tests.e2e.daemon import CommandFailed
from tests.e2e.process_machine import UP, build_pod, build_service, start_process_machine
from tests.e2e.releases import extract_release

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")]
LAST_SHARED_RELEASE = "629cf431"
CURL = "curl -sS -m 5"
FOREVER = "exec sleep 3600"
COUNT_HELPERS = "pgrep -fc '[s]witch.program|^[p]as(ta|st)' || true"


def serve(text, port, host="0.0.0.0"):
    program = f"""
import os, socket
server = socket.create_server(("{host}", {port}))
while True:
    with server.accept()[0] as client:
        if client.recv(999):
            client.send(os.path.expandvars("HTTP/1.0 200 OK\\r\\n\\r\\n{text}").encode())"""
    return f"exec /usr/bin/python3 -c {shlex.quote(program)}"


def join(name):
    command = "$(podium token create | grep -o 'podium join https.*')"
    return f"{command} --data-dir {name} --node-name {name} --runtime process --detach 2>&1"


def run_in(machine, pod, script):
    return machine.run(f"podium exec {pod} -c c0 -- sh -c {shlex.quote(script)}")


def wait_in(machine, pod, script):
    return machine.wait(f"podium exec {pod} -c c0 -- sh -c {shlex.quote(script)}")


@pytest.fixture
def machine():
    with start_process_machine() as machine:
        yield machine


@pytest.fixture(scope="module")
def switched():
    """Two replicas with a sidecar on the port of a server of the machine, and a client."""
    with start_process_machine() as machine:
        machine.start_in_background(serve("machine", 6379, "127.0.0.1"))
        assert "share the machine's network" not in machine.run(UP)
        replica = serve("$POD_NAME", 80), serve("sidecar of $POD_NAME", 6379, "127.0.0.1")
        pods = [build_pod(name, *replica, ports=[80, 6379]) for name in ("web1", "web2")]
        machine.apply(*pods, build_pod("client", FOREVER), build_service("web", 80, 80, type="NodePort"))
        machine.run("podium wait pods --all --for condition=Ready --timeout 2m")
        yield machine


def test_each_replica_reaches_its_own_sidecar_at_localhost(switched):
    for name in ("web1", "web2"):
        assert wait_in(switched, name, f"{CURL} localhost:6379") == f"sidecar of {name}"
    with pytest.raises(CommandFailed, match="Failed to connect"):
        run_in(switched, "client", f"{CURL} localhost:6379")


def test_a_pod_reaches_the_api_services_other_pods_and_the_machine(switched):
    assert wait_in(switched, "client", f"{CURL} web") in ("web1", "web2")
    assert wait_in(switched, "client", f"{CURL} {switched.get('pod/web2', '.status.podIP')}") == "web2"
    assert run_in(switched, "client", f"{CURL} host.docker.internal:6379") == "machine"
    authority = "--cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
    urls = "https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT/livez https://kubernetes.default.svc/livez"
    assert run_in(switched, "client", f"{CURL} {authority} {urls}") == "okok"


def test_the_machine_reaches_a_node_port_and_forwards_a_port_to_the_localhost_of_a_pod(switched):
    node_port = switched.get("service/web", ".spec.ports[0].nodePort")
    assert switched.wait(f"{CURL} 127.0.0.1:{node_port}") in ("web1", "web2")
    switched.start_in_background("podium port-forward pod/web1 7000:6379")
    assert switched.wait(f"{CURL} 127.0.0.1:7000") == "sidecar of web1"


def test_a_pod_reaches_an_ingress_under_the_name_and_port_that_the_machine_uses(switched):
    """The client is Python, because curl resolves names below ``localhost`` without DNS."""
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    rule = {"host": "web.localhost", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"}}
    switched.apply(ingress | {"spec": {"rules": [rule]}})
    port = switched.wait("podium get ingress web -o 'jsonpath={.status..ports[0].port}'").strip()
    url = f"http://web.localhost:{port}"
    assert switched.wait(f"{CURL} --fail {url}") in ("web1", "web2")
    program = f"import urllib.request; print(urllib.request.urlopen({url!r}, timeout=5).read().decode())"
    assert wait_in(switched, "client", f"/usr/bin/python3 -c {shlex.quote(program)}").strip() in ("web1", "web2")


def test_a_pod_reaches_a_load_balancer_at_the_address_and_ports_that_the_machine_uses(switched):
    ports = [{"name": f"p{port}", "port": port, "targetPort": 80} for port in (80, 9000)]
    switched.apply(build_service("balanced", 0, 0, type="LoadBalancer", selector={"app": "web"}, ports=ports))
    address, *numbers = switched.wait(
        "podium get service balanced -o 'jsonpath={.status..ip} {.status..port}' | grep 127"
    ).split()
    assert len(numbers) == len(ports)
    for command in (f"{CURL} {address}:{number}" for number in numbers):
        assert {switched.wait(command), wait_in(switched, "client", command)} <= {"web1", "web2"}


@pytest.mark.nightly
def test_a_udp_server_that_has_sent_through_pasta_gets_only_its_own_replies(switched):
    """Both replicas send from one port. The machine then sends from another port, before it replies."""
    pod = """
import os, socket
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.bind(("0.0.0.0", 7946))
sock.settimeout(120)
sock.sendto(os.environb[b"POD_NAME"], ("host.docker.internal", 7001))
print(sock.recv(99).decode())"""
    machine = """
import socket
server, stranger = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
server.bind(("127.0.0.1", 7001))
for name, address in [server.recvfrom(99) for _ in range(2)]:
    stranger.sendto(b"stranger", address)
    server.sendto(b"for " + name, address)"""
    switched.start_in_background(f"/usr/bin/python3 -c {shlex.quote(machine)}")
    switched.wait("ss -Huln src 127.0.0.1:7001")
    command = f"/usr/bin/python3 -c {shlex.quote(pod)}"
    with ThreadPoolExecutor() as threads:
        replies = threads.map(lambda name: run_in(switched, name, command), ("web1", "web2"))
    assert list(replies) == ["for web1\n", "for web2\n"]


@pytest.mark.nightly
def test_a_pod_with_the_host_network_reaches_the_machine_and_the_api(switched):
    switched.start_pod("host", FOREVER, hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet")
    script = f"{CURL} -k localhost:6379 https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT/livez"
    assert run_in(switched, "host", script) == "machineok"


@pytest.mark.nightly
def test_pods_get_their_network_back_after_the_switch_and_pasta_were_killed(switched):
    state = json.loads((switched.data_dir / "switch/processes.json").read_text())
    helpers = [state["switch"], *(pod["pasta"] for pod in state["pods"].values())]
    switched.run(f"kill -KILL {' '.join(str(helper['process']['pid']) for helper in helpers)}")
    assert wait_in(switched, "client", f"{CURL} web") in ("web1", "web2")
    assert wait_in(switched, "client", f"{CURL} host.docker.internal:6379") == "machine"


def test_the_network_outlives_the_daemon_and_ends_with_the_pods(machine):
    machine.run(UP)
    machine.apply(build_service("web", 80, 80))
    machine.start_pod("web", serve("web", 80))
    peer = machine.get("pod/web", ".status.podIP")
    wait_in(machine, "web", f"{CURL} {peer}")
    machine.start_pod("watcher", f"while sleep 0.1; do {CURL} {peer} 2>&1; echo; done")
    machine.run("podium down --keep-containers")
    machine.run(UP)
    assert wait_in(machine, "watcher", f"{CURL} web") == "web"
    assert set(machine.run("podium logs watcher").split()) == {"web"}
    assert set(machine.get("pods", "..restartCount").split()) == {"0"}
    machine.run("podium down --grace-period 0")
    assert machine.run(COUNT_HELPERS) == "0\n"


@pytest.mark.nightly
def test_reset_ends_the_switch_and_pasta_of_a_killed_daemon(machine):
    machine.run(UP)
    machine.start_pod("client", FOREVER)
    assert machine.run(COUNT_HELPERS) == "2\n"
    machine.run(f"kill -KILL {json.loads((machine.data_dir / 'process.json').read_text())[0]}")
    machine.run("podium reset --yes")
    assert machine.run(COUNT_HELPERS) == "0\n"


def test_a_shared_network_is_reported_and_no_server_of_the_machine_stands_in_for_a_pod(machine):
    machine.deny_pasta()
    machine.start_in_background(serve("machine", 8000))
    for output in (machine.run(UP), machine.run("podium doctor || true")):
        assert "because pasta cannot open /dev/net/tun" in output
    machine.apply(build_pod("waiting", FOREVER, ports=[8000]), build_service("silent", 9000, 8000))
    machine.start_pod("silent", FOREVER)
    machine.wait("podium get pod waiting | grep PortInUse")
    machine.wait("podium get endpointslices | grep 'silent.*127\\.'")
    result = machine.run(f"{CURL} {machine.get('service/silent', '.spec.clusterIP')}:9000 2>&1 || true")
    assert result.startswith("curl: ")


@pytest.mark.nightly
def test_a_pod_gets_no_service_address_at_which_a_server_of_the_machine_would_answer(machine):
    """That is right only for a Service without a selector, and for a server in a pod with the host's network."""
    machine.deny_pasta()
    machine.start_in_background(serve("machine", 6379))
    machine.wait("ss -Hltn sport 6379")
    machine.run(UP)
    machine.start_pod("host", serve("host", 7000), hostNetwork=True)
    machine.wait("ss -Hltn sport 7000")
    machine.apply(
        build_service("db", 6379, 8000),
        build_service("host", 7000, 7000),
        build_service("manual", 6379, 6379, selector=None),
    )
    machine.start_pod("client", FOREVER)
    assert run_in(machine, "client", "echo $DB_SERVICE_HOST") == "port-6379-is-in-use.see-podium-status.invalid\n"
    assert run_in(machine, "client", f"{CURL} $HOST_SERVICE_HOST:7000 $MANUAL_SERVICE_HOST:6379") == "hostmachine"
    machine.wait("podium status 2>&1 | grep 'stop the program that uses the port'")


@pytest.mark.nightly
def test_pods_of_an_earlier_release_go_on_and_get_their_own_network_at_the_next_full_start(machine):
    (old_tree := machine.user.home / "old").mkdir()
    machine.run(f"PYTHONPATH={extract_release(LAST_SHARED_RELEASE, old_tree)}:$PYTHONPATH; {UP}")
    machine.apply(build_service("web", 9000, 8080))
    machine.start_pod("web", serve("old", 8080), FOREVER)
    address = f"{machine.get('service/web', '.spec.clusterIP')}:9000"
    machine.run("podium down --keep-containers")
    assert "run `podium down`, and start the cluster again" in machine.run(UP)
    machine.start_pod("client", FOREVER)
    assert wait_in(machine, "client", f"{CURL} {address}") == run_in(machine, "web", f"{CURL} localhost:8080") == "old"
    assert set(machine.get("pods", "..restartCount").split()) == {"0"}
    machine.run("podium down --grace-period 0")
    machine.run(UP)
    assert wait_in(machine, "client", f"{CURL} web:9000") == "old"
    machine.run("podium down --grace-period 0")
    machine.deny_pasta()
    machine.run(UP)
    assert wait_in(machine, "client", f"{CURL} $WEB_SERVICE_HOST:9000") == "old"


@pytest.mark.nightly
def test_the_backup_rolls_an_upgrade_back_after_the_change_of_the_network(machine):
    (old_tree := machine.user.home / "old").mkdir()
    use_old = f"PYTHONPATH={extract_release(LAST_SHARED_RELEASE, old_tree)}:$PYTHONPATH"
    machine.run(f"{use_old}; {UP}")
    machine.apply(build_service("web", 9000, 8080))
    machine.start_pod("web", serve("old", 8080))
    address = machine.get("service/web", ".spec.clusterIP")
    machine.run(f"{use_old}; podium down --grace-period 0; podium backup create backup.tar.gz")
    machine.run(UP)
    machine.wait(f"podium get service web | grep '^web ' | grep -vF {address}")
    machine.run(f"podium down --grace-period 0; {use_old}; podium backup restore --force backup.tar.gz; {UP}")
    assert machine.wait(f"{CURL} {address}:9000") == "old"


@pytest.mark.nightly
def test_a_cluster_keeps_its_service_range_while_it_has_a_joined_node(machine):
    machine.deny_pasta()
    machine.run(UP)
    machine.run(f"{join('far')}; podium down --data-dir far")
    address = machine.get("service/kubernetes", ".spec.clusterIP")
    machine.run("podium down")
    machine.permit_pasta()
    assert "unless it has joined nodes" in machine.run(UP)
    assert machine.get("service/kubernetes", ".spec.clusterIP") == address
    machine.run("podium delete node far; podium down")
    assert "share the machine's network" not in machine.run(UP)


@pytest.mark.nightly
def test_the_pods_of_three_daemons_on_one_machine_reach_each_other_also_with_a_new_switch(machine):
    def check_connections():
        for client, server in permutations(nodes, 2):
            assert wait_in(machine, client, f"{CURL} {addresses[server]} {server}") == server * 2

    nodes = {"home": "node-1", "near": "near", "far": "far"}
    machine.run(UP)
    assert "degraded" not in machine.run(f"{join('near')}; {join('far')}")
    for name, node in nodes.items():
        machine.apply(build_service(name, 80, 80))
        machine.start_pod(name, serve(name, 80), nodeName=node)
    addresses = {name: machine.get(f"pod/{name}", ".status.podIP") for name in nodes}
    check_connections()
    assert wait_in(machine, "far", f"{CURL} -k https://kubernetes.default.svc/livez") == "ok"
    state = json.loads((machine.user.home / "near/switch/processes.json").read_text())
    machine.run(f"kill -KILL {state['switch']['process']['pid']}")
    check_connections()


@pytest.mark.nightly
def test_a_joined_node_keeps_secrets_off_its_disk_if_the_cluster_encrypts_them(machine):
    """The machine looks like one with systemd, on which the user does not linger."""
    subprocess.run([*machine.enter, "mkdir", "-p", "/run/systemd/seats"], check=True)
    machine.run(f"echo 'encryptionKeys: store.keys' >podium.yaml; {UP.replace('up', 'up --config podium.yaml')}")
    machine.run(f"rm podium.yaml; {join('far')}; podium create secret generic db --from-literal=password=correct-horse")
    pod = build_pod("app", FOREVER, nodeName="far", volumes=[{"name": "db", "secret": {"secretName": "db"}}])
    pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "db", "mountPath": "/db"}]
    machine.apply(pod)
    machine.wait("podium get events | grep 'FailedMount.*loginctl enable-linger'")
    assert not machine.run("grep -rls correct-horse far || true")
