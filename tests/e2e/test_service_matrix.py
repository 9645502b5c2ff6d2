"""Every kind of client reaches every kind of Service on three machines, with the source address of kube-proxy.

The first two machines share a network, so they have direct routes. The third is behind a router and uses the tunnel.
The second has joined as a node, and the third as a member. ``pytest -m nightly FILE`` runs it.
"""

import contextlib
import json
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.e2e.hosts.probes import POD_PORT, PROBE, build_probe_pod
from tests.e2e.joining import FIREWALL
from tests.e2e.machine_engines import start_machine_engine
from tests.e2e.machines import NEAR, Machine, add_ipv6_addresses, create_machines
from tests.support.polling import block_until

pytestmark = pytest.mark.nightly
NODES = FIRST, SECOND, THIRD = ("node-1", "second", "third")
OUTSIDERS = ("neighbour", "stranger")
SERVICE_RANGES = ("10.96.0.0/12", "fd00:10:96::/112")
SETTINGS = {"serviceCIDR": ",".join(SERVICE_RANGES), "loadBalancerAddresses": f"{NEAR}.200-{NEAR}.220"}
VARIANTS = [("ClusterIP", ""), *product(("NodePort", "LoadBalancer", "ExternalIP"), ("Cluster", "Local"))]
PROTOCOLS, OUTSIDE_PORT = ("TCP", "UDP"), 7000
DAMAGE = """
nft flush ruleset
sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0
for family in -4 -6; do for protocol in 191 192 193; do ip $family route flush table all proto $protocol; done; done
ip -6 address flush dev lo to fd00::/8
for tunnel in $(ls /sys/class/net | grep ^pdt); do ip link delete $tunnel; done
"""


class Client(NamedTuple):
    """``kind`` is ``pod``, ``endpoint`` (a pod that connects to itself), ``node`` or ``outside``."""

    kind: str
    machine: str


class Service(NamedTuple):
    type: str
    policy: str
    location: str

    @property
    def name(self) -> str:
        return "-".join(filter(None, self)).lower()


class Cell(NamedTuple):
    """``owner`` is the machine that has ``address``, if only one machine has it."""

    client: Client
    service: Service
    protocol: str
    address: str
    port: int
    owner: str = ""


SERVICES = [Service(*variant, location) for variant in VARIANTS for location in NODES]
CLIENTS = [
    *(Client(kind, node) for kind in ("pod", "endpoint", "node") for node in NODES),
    *(Client("outside", name) for name in OUTSIDERS),
]


def find_entry_machine(cell: Cell) -> str:
    """The machine whose rules choose the endpoint."""
    client, service = cell.client, cell.service
    if service.type == "NodePort":
        return cell.owner
    if client.kind in ("pod", "endpoint") or (service.type == "ClusterIP" and client.kind == "node"):
        return client.machine
    if service.type != "LoadBalancer":
        return FIRST  # It has the external IPs, and the neighbour's route to the ClusterIPs.
    if client.machine == THIRD:
        return THIRD  # Each member has the addresses of load balancers.
    return SECOND if (service.policy, service.location) == ("Local", SECOND) else FIRST


def predict_source(cell: Cell) -> str:
    """The pod or the machine whose address the endpoint sees under the rules of kube-proxy; "" if nothing answers."""
    client, service, entry = cell.client, cell.service, find_entry_machine(cell)
    if service.policy == "Cluster":
        return entry
    if client.machine == entry:
        return f"client-{entry}" if client.kind == "pod" else entry
    if service.type == "ClusterIP":
        return entry
    if service.location == entry:
        return client.machine  # A pod's own machine has masqueraded it on the way.
    return entry if service.type == "LoadBalancer" else ""  # A load balancer must not send to a node without endpoints.


def build_service(service: Service, first: Machine) -> dict:
    port = 9000 + SERVICES.index(service)
    spec = {
        "type": service.type.replace("ExternalIP", "ClusterIP"),
        "ipFamilyPolicy": "RequireDualStack",
        "selector": {"app": f"server-{service.location}"},
        "ports": [{"name": name.lower(), "protocol": name, "port": port, "targetPort": POD_PORT} for name in PROTOCOLS],
    }
    if service.policy:
        spec["externalTrafficPolicy"] = service.policy
    if service.type == "ExternalIP":
        spec["externalIPs"] = [first.address, first.ipv6_address]
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": service.name}, "spec": spec}


class MatrixCluster:
    def __init__(self, folder: Path, runtime: str, machines: dict[str, Machine]) -> None:
        self.folder, self.runtime, self.machines = folder, runtime, machines

    def podium(self, *arguments: str) -> str:
        return self.machines[FIRST].podium(*arguments, kubeconfig=str(self.folder / FIRST / "kubeconfig"))

    def start(self, stack: contextlib.ExitStack) -> None:
        (self.folder / "settings.json").write_text(json.dumps(SETTINGS))
        for name in NODES:
            machine, data_dir = self.machines[name], ("--data-dir", str(self.folder / name))
            machine.run("sh", "-ec", FIREWALL)
            if self.runtime == "docker":
                machine = self.machines[name] = stack.enter_context(start_machine_engine(machine))
            if name == FIRST:
                command = ["up", "--listen", "0.0.0.0", "--config", str(self.folder / "settings.json")]
            else:
                token = self.podium("token", "create", *(["--control-plane"] if name == THIRD else []))
                command = [*token.split()[1:], "--node-name", name]
            stack.callback(machine.podium, "down", "--grace-period", "1", *data_dir)
            machine.podium(*command, "-d", "--runtime", self.runtime, *data_dir, timeout=300)
        neighbour, first = self.machines["neighbour"], self.machines[FIRST]
        for network, gateway in zip(SERVICE_RANGES, (first.address, first.ipv6_address), strict=True):
            neighbour.run("ip", "route", "add", network, "via", gateway)

    def deploy(self) -> None:
        pods = [
            build_probe_pod(f"{role}-{node}", self.runtime, nodeName=node)
            for role in ("server", "client")
            for node in NODES
        ]
        items = [*pods, *(build_service(service, self.machines[FIRST]) for service in SERVICES)]
        (self.folder / "objects.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        self.podium("apply", "-f", str(self.folder / "objects.json"))
        self.podium("wait", "pods", "--all", "--for", "condition=Ready", "--timeout", "110s")
        self.services = self.read_objects("services")

    def read_objects(self, kind: str) -> dict[str, dict]:
        return {item["metadata"]["name"]: item for item in json.loads(self.podium("get", kind, "-o", "json"))["items"]}

    def list_cells(self) -> Iterator[Cell]:
        for client, service in product(CLIENTS, SERVICES):
            if client.kind == "endpoint" and client.machine != service.location:
                continue
            if service.type == "ClusterIP" and client.machine == "stranger":
                continue  # It has no route to the ClusterIPs.
            spec, status = self.services[service.name]["spec"], self.services[service.name]["status"]
            for port in spec["ports"]:
                if service.type == "NodePort":
                    for node in NODES:
                        for address in (self.machines[node].address, self.machines[node].ipv6_address):
                            yield Cell(client, service, port["protocol"], address, port["nodePort"], node)
                    continue
                addresses = spec.get("externalIPs", spec["clusterIPs"])
                if service.type == "LoadBalancer":
                    addresses = [status["loadBalancer"]["ingress"][0]["ip"]]  # The pool has only IPv4 addresses.
                yield from (Cell(client, service, port["protocol"], address, port["port"]) for address in addresses)

    def map_address_owners(self) -> dict[str, str]:
        """The name of the pod or machine that has each address."""
        owners = {ip["ip"]: name for name, pod in self.read_objects("pods").items() for ip in pod["status"]["podIPs"]}
        for name, machine in self.machines.items():
            for interface in json.loads(machine.run("ip", "-j", "address")):
                owners |= {address["local"]: name for address in interface["addr_info"]}
        return owners

    def probe(self, client: Client, targets: list[tuple[str, str, int]]) -> list[str]:
        arguments = ("-c", PROBE, "probe", json.dumps(targets))
        if client.kind in ("node", "outside"):
            return json.loads(self.machines[client.machine].run(sys.executable, *arguments))
        pod = f"{'client' if client.kind == 'pod' else 'server'}-{client.machine}"
        return json.loads(self.podium("exec", pod, "--", "/usr/bin/python3", *arguments))

    def find_wrong_cells(self, cells: list[Cell]) -> list[str]:
        def probe_cells(client: Client) -> list[tuple[Cell, str]]:
            own = [cell for cell in cells if cell.client == client]
            return list(zip(own, self.probe(client, [cell[2:5] for cell in own]), strict=True))

        with ThreadPoolExecutor(len(CLIENTS)) as pool:
            answers = [pair for pairs in pool.map(probe_cells, CLIENTS) for pair in pairs]
        owners, wrong = self.map_address_owners(), []  # Not earlier, because a tunnel may be restored meanwhile.
        for cell, answer in answers:
            server, _, source = answer.partition(" ")
            expected = predict_source(cell)
            if (server, owners.get(source, source)) != (expected and f"server-{cell.service.location}", expected):
                wrong.append(f"{cell}: expected the source {expected!r}, found {answer!r} ({owners.get(source)})")
        return wrong

    def check_matrix(self) -> None:
        cells, wrong = list(self.list_cells()), []

        def is_right() -> bool:
            wrong[:] = self.find_wrong_cells(cells)
            return not wrong

        with contextlib.suppress(AssertionError, TimeoutError):
            block_until(is_right, timeout_seconds=90)
        silent = sum(not predict_source(cell) for cell in cells)
        print(f"{self.runtime}: {len(cells) - len(wrong)} of {len(cells)} cells are right; {silent} expect silence")
        assert not wrong, "\n".join(wrong)

    def check_health_checks(self) -> None:
        for service in (service for service in SERVICES if service[:2] == ("LoadBalancer", "Local")):
            port = self.services[service.name]["spec"]["healthCheckNodePort"]
            for node in NODES:
                for host in (self.machines[node].address, f"[{self.machines[node].ipv6_address}]"):
                    options = ("-sg", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}")
                    code = self.machines["stranger"].run("curl", *options, f"http://{host}:{port}/healthz")
                    assert code == ("200" if node == service.location else "503"), (service, host)

    def check_pod_traffic(self) -> None:
        """Pods are masqueraded on the way out of the cluster, but not on the way to other pods."""
        stranger, owners, pods = self.machines["stranger"], self.map_address_owners(), self.read_objects("pods")
        outside = [("TCP", address, OUTSIDE_PORT) for address in (stranger.address, stranger.ipv6_address)]
        inside = [("TCP", ip["ip"], POD_PORT) for node in NODES for ip in pods[f"server-{node}"]["status"]["podIPs"]]
        for node in NODES:
            answers = self.probe(Client("pod", node), outside + inside)
            sources = [owners.get(answer.partition(" ")[2]) for answer in answers]
            assert sources == [node] * len(outside) + [f"client-{node}"] * len(inside)


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_every_client_reaches_every_service_also_after_the_kernel_lost_its_rules(tmp_path, runtime):
    with create_machines(3, 2) as (first, second, neighbour, third, stranger), contextlib.ExitStack() as stack:
        machines = dict(zip((*NODES, *OUTSIDERS), (first, second, third, neighbour, stranger), strict=True))
        add_ipv6_addresses(machines.values())
        stack.enter_context(stranger.start(sys.executable, "-c", PROBE, "serve", "stranger", str(OUTSIDE_PORT)))
        cluster = MatrixCluster(tmp_path, runtime, machines)
        cluster.start(stack)
        cluster.deploy()
        cluster.check_matrix()
        cluster.check_health_checks()
        cluster.check_pod_traffic()
        for node in NODES:
            machines[node].run("sh", "-ec", DAMAGE + FIREWALL)
        if runtime == "process":
            first.run("sh", "-ec", "ip link delete $(ip -o link show type bridge | cut -d: -f2)")
        cluster.check_matrix()
        cluster.check_pod_traffic()

        def list_remedies() -> list[str]:
            status = json.loads(cluster.podium("status", "--data-dir", str(tmp_path / FIRST), "-o", "json"))
            return [degradation["remedy"] for degradation in status["degradations"]]

        expected = ["restart Docker"] if runtime == "docker" else []
        block_until(lambda: list_remedies() == expected, timeout_seconds=60, interval_seconds=2)
