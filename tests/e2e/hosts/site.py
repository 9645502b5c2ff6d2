"""Builds a host of the table and its router from network namespaces, and runs a cluster on the host."""

import base64
import ipaddress
import json
import os
import re
import ssl
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress

from tests.e2e import images
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND, CommandFailed
from tests.e2e.hosts.probes import REFUSED, build_probe_pod, build_probe_service, list_answers
from tests.e2e.hosts.servers import SERVERS
from tests.e2e.hosts.table import VPN_GATEWAY
from tests.e2e.machine_engines import start_machine_engine
from tests.e2e.machines import Machine, require_namespaces
from tests.support.polling import block_until

PORT = 2222
"""The host and the router answer with their names on this port."""
NAME_SERVER = """
import socket, sys
stream = socket.create_server((sys.argv[1], 53))
server = socket.socket(type=socket.SOCK_DGRAM)
server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
server.bind((sys.argv[1], 53))
while True:
    query, client = server.recvfrom(512)
    server.sendto(query[:2] + bytes([0x81, 0x83]) + query[4:], client)  # NXDOMAIN
"""
STATE_SCRIPT = """
ip -4 route show table all; ip rule; ip -4 -oneline address
iptables-save | grep '^-A' || true; nft list tables | grep -E ' (podium|pd)' || true
"""
MANUAL_PORTS = {6443, 10250, 10249, 10253, 10256}
"""The fixed ports of the table in docs/concepts/networking.md that a cluster without Ingresses and NodePorts has."""
FIRST_FREE_PORT = 32768
POD_CHECKS = (
    "busybox nslookup -type=a web.default.svc.cluster.local",
    "busybox nc -w 3 $(busybox nslookup -type=a web.default.svc.cluster.local | busybox awk '/^Address: /{print $2}')"
    " 80 -e busybox grep -q web",
)


def wait_for(condition, description=""):
    return block_until(
        condition, timeout_seconds=90, interval_seconds=1, description=description, retry_on=(CommandFailed,)
    )


def build_api_check():
    """Begin a TLS 1.2 handshake, in which the server's certificate is readable. BusyBox has no usable TLS client."""
    context, hello = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="kubernetes").do_handshake()
    send = f"echo {base64.b64encode(hello.read()).decode()} | busybox base64 -d"
    receive = "busybox timeout 5 busybox grep -q kubernetes.default"
    return f"busybox nc -w 3 $KUBERNETES_SERVICE_HOST $KUBERNETES_SERVICE_PORT -e busybox sh -c '{send}; {receive}'"


def build_greeter(name, port):
    return ["busybox", "nc", "-ll", "-p", str(port), "-e", "busybox", "echo", name]


def read_greeting(machine, address, port=PORT):
    """The name of whoever answers; "" if nobody does."""
    with suppress(CommandFailed):
        return machine.run("timeout", "5", "bash", "-c", f"cat </dev/tcp/{address}/{port}").strip()
    return ""


def build_pod(name, runtime, **port):
    image = images.IMAGE if runtime == "docker" else "podium/sh"
    container = {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": build_greeter(name, 8080),
    }
    spec = {
        "containers": [container | {"ports": [{"containerPort": 8080, **port}]}],
        "terminationGracePeriodSeconds": 0,
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}


def build_service(name="web", **spec):
    spec |= {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


class Site:
    def __init__(self, host, runtime, folder, machine, router):
        self.host, self.runtime, self.folder, self.machine, self.router = host, runtime, folder, machine, router
        self.command = COMMAND

    def podium(self, *arguments, check=True):
        """Run the command with the host's own name server and home directory. Returns both output streams."""
        script = f'mount --bind "$HOME/resolv.conf" /etc/resolv.conf && "$@" 2>&1 {"" if check else "|| true"}'
        variables = {"HOME": str(self.folder), "KUBECONFIG": str(self.folder / ".podium" / "kubeconfig")}
        variables |= {"DOCKER_HOST": self.machine.docker_host or f"unix://{self.folder}/no-engine"}
        return self.machine.run(
            "sh", "-c", script, "sh", *self.command, *arguments, environment=variables | self.host.environment
        )

    def start_cluster(self, *options):
        return self.podium("up", "--detach", "--runtime", self.runtime, *self.host.options, *options)

    def apply(self, *objects):
        path = self.folder / "objects.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        wait_for(lambda: self.podium("apply", "-f", str(path)))

    def get(self, name):
        return json.loads(self.podium("get", name, "-o", "json"))

    def list_problems(self):
        findings = json.loads(self.podium("doctor", "-o", "json", check=False))
        return [f"{entry['message']}: {entry['remedy']}" for entry in findings if entry["severity"] == "error"]

    def read_state(self):
        return sorted(
            line.removesuffix("linkdown ") for line in self.machine.run("sh", "-ec", STATE_SCRIPT).splitlines()
        )

    def list_fixed_ports(self):
        """The ports at which programs listen, except those that the kernel has chosen."""
        sockets = self.machine.run("ss", "--listening", "--tcp", "--udp", "--numeric", "--no-header").splitlines()
        return {port for line in sockets if (port := int(line.split()[4].rpartition(":")[2])) < FIRST_FREE_PORT}

    def add_remote_host(self, address):
        self.router.run("ip", "address", "add", address, "dev", "lo")

    def list_unreachable(self):
        paths = [(self.machine, address, "router") for address in (self.router.address, *self.host.remote)]
        paths.append((self.router, self.machine.address, "host"))
        return [address for client, address, name in paths if read_greeting(client, address) != name]

    def check_pods(self):
        """A pod reaches DNS, a Service, the API and hosts outside the Service range. The host reaches a Service."""
        self.apply(build_pod("web", self.runtime), build_pod("client", self.runtime), build_service())
        services = ipaddress.ip_network(self.get("servicecidr/kubernetes")["spec"]["cidrs"][0])
        remote = (
            f"busybox nc -w 3 {address} {PORT} "
            + ("2>&1 | busybox grep refused" if ipaddress.ip_address(address) in services else "-e busybox grep router")
            for address in self.host.remote
        )
        script = " && ".join((*POD_CHECKS, build_api_check(), *remote))
        wait_for(lambda: self.podium("exec", "client", "--", "busybox", "sh", "-xc", script), "the checks in the pod")
        assert read_greeting(self.machine, self.get("service/web")["spec"]["clusterIP"], 80) == "web"


@contextmanager
def create_site(host, runtime, folder):
    require_namespaces()
    if not images.BUSYBOX.exists():
        skip_unavailable("no static busybox (Debian: busybox-static)")
    interface, prefix = ipaddress.IPv4Interface(host.address), f"pdh{os.getpid()}"
    router = Machine(f"{prefix}-router", str(interface.network[1]), "")
    machine = Machine(f"{prefix}-host", str(interface.ip), router.name)
    with ExitStack() as stack:
        for member, name in ((machine, "host"), (router, "router")):
            subprocess.run(["ip", "netns", "add", member.name], check=True)
            stack.callback(subprocess.run, ["ip", "netns", "delete", member.name])
            stack.enter_context(member.start(*build_greeter(name, PORT)))
        _connect_machines(machine, router, interface.network.prefixlen)
        machine.run("sh", "-ec", host.script)
        if runtime == "docker":
            machine = stack.enter_context(start_machine_engine(machine))
        site = Site(host, runtime, folder, machine, router)
        for address in host.remote:
            site.add_remote_host(address)
        owner, address = (machine, host.resolver) if host.resolver else (router, router.address)
        stack.enter_context(owner.start(sys.executable, "-c", NAME_SERVER, address))
        (folder / "resolv.conf").write_text(f"nameserver {address.replace('0.0.0.0', '127.0.0.1')}\n")
        wait_for(lambda: not site.list_unreachable(), "the network before the start")
        stack.callback(site.podium, "down", "--grace-period", "0", check=False)
        yield site


def _connect_machines(machine, router, prefix_length):
    for link in ("eth0", "vpn0"):
        machine.run("ip", "link", "add", link, "type", "veth", "peer", "name", link, "netns", router.name)
    for member, vpn_address in ((router, VPN_GATEWAY), (machine, "100.64.0.2")):
        script = f"""
        ip address add {member.address}/{prefix_length} dev eth0; ip address add {vpn_address}/30 dev vpn0
        for link in lo eth0 vpn0; do ip link set $link up; done; sysctl -qw net.ipv4.conf.all.rp_filter=2
        """
        member.run("sh", "-ec", script)
    machine.run("ip", "route", "add", "default", "via", router.address)


def check_host(host, runtime, folder):
    with create_site(host, runtime, folder) as site, ExitStack() as servers:
        if host.servers_start_first:
            _start_servers(site, servers)
        state, ports = site.read_state(), site.list_fixed_ports()
        output = site.start_cluster()
        assert site.list_unreachable() == []
        if host.cause:
            assert host.cause in output
            _follow_remedies(site, output)
        site.check_pods()
        if host.servers:
            _create_services_at_server_ports(site)
        assert site.list_fixed_ports() - ports <= MANUAL_PORTS
        if host.servers:
            servers.close()  # A server that has started first must also be able to restart.
            _start_servers(site, servers)
            _check_servers_and_services(site)
            site.check_pods()
        assert site.list_problems() == []
        assert site.list_unreachable() == []
        site.podium("down", "--keep-containers")  # Leaves all of the cleanup to the reset.
        site.podium("reset", "--yes")
        assert site.read_state() == state
        assert site.list_unreachable() == []


def _list_server_ports(site):
    return [port for name in site.host.servers for port in SERVERS[name].checks]


def _start_servers(site, stack):
    for name in site.host.servers:
        stack.enter_context(SERVERS[name].start(site.machine))
    for name in site.host.servers:
        wait_for(lambda name=name: not SERVERS[name].find_silent_ports(site.machine, "127.0.0.1"), name)


def _create_services_at_server_ports(site):
    """One Service even claims the ports at the host's address. It gets them only while no server has them."""
    ports, address = _list_server_ports(site), site.machine.address
    service = build_probe_service("twin", ports, externalIPs=[address])
    site.apply(build_probe_pod("twin", site.runtime), service, build_probe_service("empty", ports))
    cluster_ip = site.get("service/twin")["spec"]["clusterIP"]
    wait_for(lambda: list_answers(site, site.machine, [cluster_ip], ports) == {"twin"})
    if site.host.servers_start_first:
        _check_servers_and_services(site)
    else:
        for client in (site.machine, site.router, "twin"):
            assert list_answers(site, client, [address], ports) == {"twin"}, client


def _check_servers_and_services(site):
    for client in (site.machine, site.router):
        for name in site.host.servers:
            assert SERVERS[name].find_silent_ports(client, site.machine.address) == [], client
    for service, expected in (("twin", "twin"), ("empty", REFUSED)):
        cluster_ip = site.get(f"service/{service}")["spec"]["clusterIP"]
        for client in (site.machine, "twin"):
            assert list_answers(site, client, [cluster_ip], _list_server_ports(site)) == {expected}, client


def _follow_remedies(site, output):
    for command in re.findall(r"`(nft .*?)`", " ".join(output.split())):
        site.machine.run("sh", "-ec", command)
    wait_for(lambda: not site.list_problems(), "the effect of the remedy")
