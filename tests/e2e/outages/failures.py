"""The things that a node depends on. Each starts the cluster that it needs, and fails in up to three ways."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator

from orchestrator.daemon import datadir
from tests.e2e.machines import Machine
from tests.e2e.outages.sandbox import find_process
from tests.e2e.outages.site import Site
from tests.store.etcd import find_etcd_binary
from tests.support.polling import block_until

FIREWALL = """
table bridge outage {
    set lost { type ipv4_addr . inet_service . ipv4_addr . inet_service; }
    chain cut {}
    chain forward {
        type filter hook forward priority 0;
        ip saddr . tcp sport . ip daddr . tcp dport @lost drop
        ip daddr . tcp dport . ip saddr . tcp sport @lost drop
        jump cut
    }
}
"""


class Dependency:
    """``named_by`` matches what ``podium status`` says during a failure, and nothing that it says otherwise.

    A failure lasts until ``status`` names it, and a frozen or cut dependency at least for ``patience_seconds``, after
    which Podium has given up on its requests and streams.
    """

    named_by: str
    patience_seconds: float
    stops_api = False
    """Whether the API is unavailable during a failure."""

    def __init__(self, site: Site) -> None:
        self.site = site

    def start_cluster(self) -> None:
        self.site.start_daemon("up")

    def find_pid(self) -> int:
        raise NotImplementedError

    def kill(self) -> None:
        os.kill(self.find_pid(), signal.SIGKILL)

    def restart(self) -> None:
        raise NotImplementedError

    def drop_connections(self) -> None:
        """Lose every packet of the connections that are open now, for good."""
        self.site.relay.drop_connections()

    def set_cut(self, is_cut: bool) -> None:
        """Begin or cease to lose new connections."""
        self.site.relay.is_cut = is_cut

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        pid = self.find_pid()
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    @contextlib.contextmanager
    def killed(self) -> Iterator[None]:
        self.kill()
        yield
        self.restart()

    @contextlib.contextmanager
    def dropped(self) -> Iterator[None]:
        """First no connection works. After the recovery, the open connections are lost again while new ones work."""
        self.set_cut(True)
        self.drop_connections()
        yield
        self.set_cut(False)
        self.site.wait_until_healthy()
        self.drop_connections()


class Docker(Dependency):
    named_by = r"(?i)Docker engine|container (runtime|engine)"
    patience_seconds = 45

    def find_pid(self) -> int:
        return find_process("dockerd")

    def kill(self) -> None:
        self.site.dockerd.kill()

    def restart(self) -> None:
        self.site.dockerd.start()


class Containerd(Dependency):
    """The runtime of the node, or the runtime below its Docker."""

    named_by = r"(?i)containerd|Docker engine|container (runtime|engine)"
    patience_seconds = 45

    def find_pid(self) -> int:
        return find_process("containerd", "--root")

    def kill(self) -> None:
        self.site.containerd.kill()

    def restart(self) -> None:
        self.site.containerd.start()


class CsiDriver(Dependency):
    named_by = r"CSI driver"
    patience_seconds = 130

    def find_pid(self) -> int:
        return find_process("tests.csi.driver")

    def kill(self) -> None:
        (self.site.folder / "driver/hold").touch()
        super().kill()

    def restart(self) -> None:
        (self.site.folder / "driver/hold").unlink()


class DevicePlugin(Dependency):
    named_by = r"device plugin"
    patience_seconds = 45

    def find_pid(self) -> int:
        return self.site.device_plugin.pid

    def restart(self) -> None:
        self.site.start_device_plugin()


class OwnDaemon(Dependency):
    named_by = r"Podium (is not running|does not respond)"
    patience_seconds = 100
    stops_api = True

    def find_pid(self) -> int:
        return self.site.daemon_pid

    def restart(self) -> None:
        self.start_cluster()


class RemoteDependency(Dependency):
    """A program on the second machine, whose packets pass a firewall that can lose them."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.machine = site.other_machines[0]
        self._run_nft(FIREWALL)

    def drop_connections(self) -> None:
        listing = self.machine.run("ss", "--tcp", "--numeric", "--no-header", "state", "established")
        ends = [" ".join(line.split()[2:4]).replace("[::ffff:", "").replace("]", "") for line in listing.splitlines()]
        elements = [pair.replace(" ", " . ").replace(":", " . ") for pair in ends if "[" not in pair]
        assert any(self.site.machine.address in element for element in elements), listing
        self._run_nft(f"add element bridge outage lost {{ {', '.join(elements)} }}")

    def set_cut(self, is_cut: bool) -> None:
        rules = [f"add rule bridge outage cut ip {end} {self.machine.address} drop" for end in ("saddr", "daddr")]
        self._run_nft("\n".join(rules) if is_cut else "flush chain bridge outage cut")

    def _run_nft(self, script: str) -> None:
        command = ["ip", "netns", "exec", self.machine.router, "nft", "-f", "-"]
        subprocess.run(command, input=script, text=True, check=True)


class Etcd(RemoteDependency):
    named_by = r"etcd"
    patience_seconds = 60
    stops_api = True

    def start_cluster(self) -> None:
        self.restart()
        self.site.start_daemon("up", "--store", f"etcd://{self.machine.address}:2379")

    def find_pid(self) -> int:
        return self._process.pid

    def restart(self) -> None:
        url, folder = f"http://{self.machine.address}:2379", str(self.site.folder / "store")
        options = ("--data-dir", folder, "--listen-client-urls", url, "--advertise-client-urls", url)
        self._process = self.site.start_program("ip", "netns", "exec", self.machine.name, find_etcd_binary(), *options)


class Server(RemoteDependency):
    """The server that the node has joined."""

    named_by = r"without the server"
    patience_seconds = 100
    stops_api = True

    def start_cluster(self) -> None:
        self.restart()
        kubeconfig = (self.site.folder / "first/kubeconfig").read_text()
        self.site.kubeconfig = self.site.folder / "kubeconfig"
        self.site.kubeconfig.write_text(kubeconfig.replace("127.0.0.1", self.machine.address))
        self.site.node = "joined"
        self.site.start_daemon(*self._create_join_command(), "--node-name", self.site.node)

    def find_pid(self) -> int:
        return datadir.read_process_id(self.site.folder / "first")

    def kill(self) -> None:
        super().kill()
        block_until(lambda: self.find_pid() is None)

    def restart(self) -> None:
        self._start_daemon(self.machine, "first", "up", "--listen", "0.0.0.0")

    def _start_daemon(self, machine: Machine, name: str, *arguments: str) -> None:
        options = ("--detach", "--runtime", "process", "--data-dir", str(self.site.folder / name))
        machine.podium(*arguments, *options, timeout=240)

    def _create_join_command(self, *options: str) -> list[str]:
        output = self.machine.podium("token", "create", *options, kubeconfig=str(self.site.folder / "first/kubeconfig"))
        return output.splitlines()[0].split()[1:]


class Member(Server):
    """The founder, and so the first leader, of three members. The node belongs to the second member."""

    named_by = r"member 1 is not reachable"
    stops_api = False
    patience_seconds = 60

    def start_cluster(self) -> None:
        self.restart()
        self.site.node = "second"
        self.site.start_daemon(*self._create_join_command("--control-plane"), "--node-name", self.site.node)
        third_join = self._create_join_command("--control-plane")
        self._start_daemon(self.site.other_machines[1], "third", *third_join, "--node-name", "third")
