"""A machine with an engine, a cluster and a neighbour. An ``agent`` runs in each pod and on both machines."""

import json
import os
import socket
from contextlib import contextmanager
from ipaddress import IPv4Network
from pathlib import Path

from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from tests.e2e import workloads
from tests.e2e.daemon import run_command
from tests.e2e.ordinary import UID
from tests.e2e.podman_machine import start_podman_machine
from tests.e2e.separate_engine import remove_cgroups
from tests.support.polling import block_until

MACHINE, NEIGHBOUR, PORT, HOST_PORT = "192.0.2.2", "192.0.2.1", 7000, 7001
DROPPED, REFUSED = "TimeoutError", "ConnectionRefusedError"
CGROUP = f"pod-network-{os.getpid()}"
CONNECT_NEIGHBOUR = f"""
ip netns add neighbour
ip link add eth0 up type veth peer name eth0 netns neighbour
ip address add {MACHINE}/24 dev eth0
ip -n neighbour address add {NEIGHBOUR}/24 dev eth0
ip -n neighbour link set eth0 up
ip route add default via {NEIGHBOUR}
exec >/dev/null 2>&1
/usr/bin/python3 agents/agent.py machine agents {PORT} &
ip netns exec neighbour /usr/bin/python3 agents/agent.py neighbour agents {PORT} &
"""
START_DOCKER = f"""
mount -t sysfs sysfs $(mkdir /run/sys; echo /run/sys); mount --rbind /sys/fs/cgroup /run/sys/fs/cgroup
mount --rbind /run/sys /sys
dockerd --group {UID} --data-root "$PWD/docker" --cgroup-parent /{CGROUP} >dockerd.log 2>&1 &
until docker info >/dev/null 2>&1; do sleep 0.5; done
"""


class Site:
    """``setup`` is ``root``, ``group`` or ``podman``."""

    def __init__(self, machine, setup):
        self.machine, self.setup, self.run, self.apply = machine, setup, machine.run, machine.apply
        self.engine = "podman" if setup == "podman" else "docker"
        self.router = f"podium-{compute_owner_hash(machine.data_dir)}-network"
        self._agents = machine.user.home / "agents"
        self._agents.mkdir()
        self._agents.chmod(0o777)
        (self._agents / "agent.py").write_text(Path(__file__).with_name("agent.py").read_text())

    def run_as_root(self, script):
        command = [*self.machine.enter, "sh", "-ec", f"cd {self.machine.user.home}\n{script}"]
        return run_command(command, {"PATH": os.environ["PATH"]}, 240)

    def get(self, name):
        return json.loads(self.run(f"podium get {name} -o json"))

    def build_pod(self, name, **fields):
        paths = dict(enumerate(filter(os.path.exists, ("/usr", "/lib", "/lib64", str(self._agents)))))
        command = ["/usr/bin/python3", f"{self._agents}/agent.py", name, str(self._agents), str(PORT)]
        mounts = [
            {"name": f"v{key}", "mountPath": path, "readOnly": key < len(paths) - 1} for key, path in paths.items()
        ]
        container = {"name": "agent", "image": PAUSE_IMAGE, "command": command, "volumeMounts": mounts, **fields}
        volumes = [{"name": f"v{key}", "hostPath": {"path": path}} for key, path in paths.items()]
        return workloads.pod(name, container, volumes=volumes)

    def deploy(self):
        """Run the pods ``client`` and ``server``, and the Service ``server``, whose port 81 leads to a closed port."""
        ports = [{"name": name, "port": 80, "targetPort": PORT, "protocol": name.upper()} for name in ("tcp", "udp")]
        service = workloads.service("server", type="LoadBalancer", ports=[*ports, {"name": "closed", "port": 81}])
        host_port = {"containerPort": PORT, "hostPort": HOST_PORT, "hostIP": MACHINE}
        self.apply(self.build_pod("client"), self.build_pod("server", ports=[host_port]), service)
        self.run("podium wait pod/client pod/server --for condition=Ready --timeout 3m")
        client, server, self.service = self.get("pod/client pod/server service/server")["items"]
        self.client, self.server, self.node = client["status"]["podIP"], *map(server["status"].get, ("podIP", "hostIP"))
        self.cluster_ip, self.node_port = (
            self.service["spec"]["clusterIP"],
            self.service["spec"]["ports"][0]["nodePort"],
        )
        self.expect("server", "client", self.cluster_ip, 80)

    def call(self, agent, function, **arguments):
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(str(self._agents / agent))
            control.send(json.dumps([function, arguments]).encode() + b"\n")
            return control.makefile().read()

    def connect(self, agent, host, port, **options):
        """What ``agent`` receives from the address, or the name of its error."""
        return self.call(agent, "connect", host=host, port=port, **options)

    def list_detours(self):
        """The ways in which an ordinary program in ``client`` can try to avoid the router, as arguments of ``send``."""
        direct, broadcast = {"SO_DONTROUTE": 1}, {"SO_BROADCAST": 1}
        [route] = json.loads(self.run_in_pod("client", "ip -j route show scope link"))
        detours = {
            "on-link": {"host": self.server, "options": direct},
            "on-link at the interface": {"host": self.server, "options": direct | {"SO_BINDTODEVICE": "eth0"}},
            "at the interface": {"host": self.server, "options": {"SO_BINDTODEVICE": "eth0"}},
            "broadcast": {"host": "255.255.255.255", "options": broadcast},
            "subnet broadcast": {"host": str(IPv4Network(route["dst"]).broadcast_address), "options": broadcast},
            "all hosts": {"host": "224.0.0.1"},
            "multicast": {"host": "239.1.1.1"},
        }
        if link_local := self.call("server", "read_link_local_address"):
            detours |= {"IPv6 link-local": {"host": link_local}, "IPv6 multicast": {"host": "ff02::1%eth0"}}
        return detours

    def find_deliveries(self, sender, receiver, attempts):
        """Send a datagram for each attempt. Returns the names of those that arrive, once for each arrival."""
        token = os.urandom(4).hex()
        for name, arguments in attempts.items():
            self.call(sender, "send", **{"message": token + name, "port": PORT, **arguments})
        assert self.connect(sender, "192.0.2.99", PORT, udp=True) == DROPPED  # Gives the datagrams time to arrive.
        received = json.loads(self.call(receiver, "list_datagrams"))
        return sorted(text.removeprefix(token) for text in received if text.startswith(token))

    def run_in_pod(self, name, command):
        return self.run_as_root(f"nsenter -n -t $(pgrep -of 'agent.py [{name[0]}]{name[1:]}') {command}")

    def expect(self, beginning, *arguments, **options):
        def check():
            result = self.connect(*arguments, **options)
            assert result.startswith(beginning), (arguments, result)
            return result

        return block_until(check, timeout_seconds=60, interval_seconds=0.3, retry_on=(AssertionError, OSError))

    def get_router_pid(self):
        return self.run(f"{self.engine} inspect --format {{{{.State.Pid}}}} {self.router}").strip()

    def kill_daemon(self):
        self.run(f"kill -9 {json.loads((self.machine.data_dir / 'daemon.json').read_text())['pid']}")


def build_policy(pod, direction, **rules):
    spec = {"podSelector": {"matchLabels": {"app": pod}}, "policyTypes": [direction], **rules}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "only"}, "spec": spec}


@contextmanager
def start_site(setup):
    try:
        with start_podman_machine() as machine:
            site = Site(machine, setup)
            site.run_as_root(CONNECT_NEIGHBOUR)
            if setup != "podman":
                site.run_as_root(START_DOCKER)
            if setup == "root":
                os.chown(machine.user.home, 0, 0)
                machine.user.switch = ["env", f"PATH={os.environ['PATH']}"]
            try:
                yield site
            finally:
                print(site.run("podium logs --daemon | tail -40 || true"))
    finally:
        block_until(lambda: remove_cgroups(CGROUP), retry_on=(OSError,))
