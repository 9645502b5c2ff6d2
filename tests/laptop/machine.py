"""A laptop with an ordinary user and an engine. Each boot has new network, mount and PID namespaces.

The laptop's cable leads to another network namespace, which has no link to the network of the real machine.
"""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.e2e.daemon import run_command
from tests.e2e.images import IMAGE, build_busybox_archive
from tests.e2e.ordinary import ROOT, UID, ordinary_user
from tests.e2e.podman_machine import BOOT, USE_OVERLAY, PodmanMachine

CGROUPS = Path("/sys/fs/cgroup")
NEIGHBOUR = "203.0.113.1"
"""A device on the network. It serves HTTP, also at every address that the laptop has given up."""
NETWORK = f"""
ip link set lo up
ip link add lan type bridge
ip link set lan up
ip address add {NEIGHBOUR} dev lan
mount -t tmpfs tmpfs /run
echo neighbour >/run/index.html
busybox httpd -h /run
"""
START_DOCKER = f"""
echo '{{"group": "{UID}", "data-root": "'$1'/docker", "cgroup-parent": "/podium"}}' >/run/docker.json
rm -f /run/docker.pid
setsid dockerd --config-file /run/docker.json >>$1/dockerd.log 2>&1 &
timeout 120 sh -c 'until docker ps; do sleep 1; done'
"""


class Namespaces:
    """Runs ``script`` in new namespaces. All of their processes are killed at ``close``, or when this process ends."""

    def __init__(self, script, *arguments):
        command = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-ec"]
        command += [f"{script}\necho ready; cat; exit", "sh", *arguments]  # The shell stays, and reaps orphans.
        self._holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._holder.stdout.readline() == b"ready\n", f"this script failed: {script}"
        self.pid = self._holder.pid

    def run(self, script, *arguments):
        """Run a shell script as root."""
        enter = ["nsenter", f"--target={self.pid}", "--net", "--mount", f"--pid=/proc/{self.pid}/ns/pid_for_children"]
        return run_command([*enter, "sh", "-ec", script, "sh", *map(str, arguments)], {"PATH": os.environ["PATH"]}, 300)

    def read_processes(self, name):
        """The content of ``/proc/PID/name``, by the PID in the namespaces."""
        contents = {}
        for folder in Path(f"/proc/{self.pid}/root/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                contents[int(folder.name)] = (folder / name).read_text()
        return contents

    def close(self):
        if self._holder.returncode is not None:
            return
        groups = {line.rpartition(":")[2] for text in self.read_processes("cgroup").values() for line in text.split()}
        self._holder.communicate()
        for group in groups:
            if group.startswith("/podium/"):  # The kernel keeps the control groups of the killed containers.
                for folder in *CGROUPS.glob(group[1:]), *CGROUPS.glob(f"*{group}"):
                    with suppress(OSError):
                        folder.rmdir()


class Laptop(PodmanMachine):
    """``engine`` is the command ``docker`` or ``podman``."""

    def __init__(self, user, engine, network):
        self.user, self.engine, self.network = user, engine, network
        self.addresses, self.name_servers = [], []
        """All that the laptop has had. The last is the current one."""

    def boot(self):
        self.system = Namespaces(BOOT, self.user.home, "ann:200000:65536")
        super().__init__(self.user, self.system.pid, registry="")
        cable = f"ip link add cable type veth peer name eth0 address 02:00:00:00:00:01 netns {self.system.pid}"
        script = f"ip link delete cable || true; {cable}; ip link set cable master lan up"
        run_command(["nsenter", f"--target={self.network.pid}", "--net", "sh", "-ec", script], dict(os.environ), 60)
        self.connect()
        if self.engine == "docker":
            self.system.run(START_DOCKER, self.user.home)

    def power_off(self):
        self.system.close()

    def connect(self):
        """Do what a DHCP client does."""
        address = self.addresses[-1]
        self.system.run(f"""
            ip address flush dev eth0; ip link set eth0 up; ip address add {address}/24 dev eth0
            ip route replace default via {address.removesuffix(".2")}.1
        """)
        self.write_name_server()

    def write_name_server(self):
        self.system.run(
            f"echo nameserver {self.name_servers[-1]} >/etc/resolv.new; mv /etc/resolv.new /etc/resolv.conf"
        )

    def lease_address(self):
        """Prepare another subnet, and give the laptop's address to the neighbour."""
        subnet = f"192.168.{10 + len(self.addresses)}"
        for address in f"{subnet}.1/24", *self.addresses[-1:]:
            self.network.run(f"ip address add {address} dev lan")
        self.addresses.append(f"{subnet}.2")

    def replace_name_server(self):
        address, program = f"198.51.100.{1 + len(self.name_servers)}", Path(__file__).with_name("name_server.py")
        for old in self.name_servers[-1:]:
            self.network.run(f"ip address delete {old}/32 dev lan")
        script = 'ip address add "$3" dev lan; setsid "$@" >/dev/null 2>&1 &'
        self.network.run(script, sys.executable, program, address)
        self.name_servers.append(address)

    def import_image(self):
        (self.user.home / "image.tar").write_bytes(build_busybox_archive())
        self.run(f"{self.engine} import --change 'ENV PATH=/bin' image.tar {IMAGE}")

    def read_cpu_seconds(self):
        """The CPU time of each process, with that of its ended children."""
        fields = {pid: text.rpartition(")")[2].split() for pid, text in self.system.read_processes("stat").items()}
        return {pid: sum(map(int, values[11:15])) / os.sysconf("SC_CLK_TCK") for pid, values in fields.items()}


@contextmanager
def start_laptop(engine):
    """Yield a running laptop whose engine has ``IMAGE``."""
    # The user cannot write bytecode, and would compile every module at each command.
    subprocess.run([sys.executable, "-m", "compileall", "-q", "actors", "orchestrator"], cwd=ROOT, check=True)
    with ordinary_user(docker=False) as user, ExitStack() as cleanup:
        user.environment["TMPDIR"] = f"/run/user/{UID}"  # A boot empties this directory, as it would empty /tmp.
        laptop = Laptop(user, engine, Namespaces(NETWORK))
        cleanup.callback(laptop.network.close)
        laptop.lease_address()
        laptop.replace_name_server()
        cleanup.callback(laptop.power_off)
        laptop.boot()
        laptop.run(USE_OVERLAY)
        laptop.import_image()
        yield laptop
