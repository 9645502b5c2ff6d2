"""A cluster of the last release that moves to three etcd members with TLS, and grows to three control planes.

Each machine has a Docker engine and an etcd member. ``python -m tests.e2e.etcd_site FOLDER`` builds the cluster, prints
how to enter its machines, and keeps it until Ctrl-C or SIGTERM.
"""

import json
import os
import signal
import socket
import struct
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from orchestrator.pki import certificates
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed, run_command
from tests.e2e.images import IMAGE
from tests.e2e.machine_engines import start_machine_engine
from tests.e2e.machines import create_machines
from tests.e2e.releases import CURRENT_TREE, install_release
from tests.store.etcd import find_etcd_binary
from tests.support.polling import block_until

NAMES = ("node-1", "second", "third")
SECONDS = 300
POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), default=None)


def wait(check):
    return block_until(check, timeout_seconds=SECONDS, interval_seconds=2, retry_on=(CommandFailed,))


def build_pod_spec(script, *, claim="", **fields):
    """A pod that can use the programs of the machine."""
    folders = [name for name in ("usr", "lib", "lib64") if Path("/", name).exists()]
    volumes = [{"name": name, "hostPath": {"path": f"/{name}"}} for name in folders]
    mounts = [{"name": name, "mountPath": f"/{name}", "readOnly": True} for name in folders]
    if claim:
        volumes.append({"name": "data", "persistentVolumeClaim": {"claimName": claim}})
        mounts.append({"name": "data", "mountPath": "/data"})
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-ec", script], "volumeMounts": mounts, **fields}
    return {"containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 1}


def build_pod_with_claim(name, node, script, **fields):
    header = {"apiVersion": "v1", "metadata": {"name": name}}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    spec = build_pod_spec(script, claim=name, **fields) | {"nodeSelector": {"kubernetes.io/hostname": node}}
    return {**header, "kind": "PersistentVolumeClaim", "spec": claim}, {**header, "kind": "Pod", "spec": spec}


def find_engine_pid(machine):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(machine.docker_host.removeprefix("unix://"))
        return struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]


class EtcdSite:
    """Machines by the names of their nodes. Programs run in the namespaces of a machine's engine, and end with it."""

    def __init__(self, folder, machines):
        self.folder, self.machines, self.source = folder, machines, CURRENT_TREE
        self.config = folder / "podium.yaml"
        self._etcd_processes = {}

    def build_entry_command(self, name):
        machine, home = self.machines[name], self.folder / name
        variables = [f"DOCKER_HOST={machine.docker_host}", f"HOME={home}", f"KUBECONFIG={home}/data/kubeconfig"]
        enter = ["nsenter", f"--target={find_engine_pid(machine)}", "--net", "--mount", "--pid"]
        return [*enter, "env", *variables, f"PYTHONPATH={self.source}"]

    def run(self, name, *command):
        return run_command([*self.build_entry_command(name), *map(str, command)], dict(os.environ), SECONDS)

    def manage(self, name, *arguments):
        return self.podium(name, *arguments, "--data-dir", self.folder / name / "data")

    def podium(self, name, *arguments):
        return self.run(name, sys.executable, "-m", "orchestrator.cli.main", *arguments)

    def kubectl(self, name, *arguments):
        """kubectl asks only the daemon of this machine, whereas ``podium`` would fail over."""
        return self.run(name, "kubectl", f"--server=https://{self.machines[name].address}:6443", *arguments)

    def apply(self, name, *objects):
        (self.folder / "objects.json").write_text("\n".join(map(json.dumps, objects)))
        return self.kubectl(name, "apply", "--validate=false", "-f", self.folder / "objects.json")

    def query_database(self, name, statement):
        psql = (POSTGRES.with_name("psql"), "-h", "/tmp", "-d", "postgres", "-Atc", statement)
        return self.kubectl(name, "exec", "database", "--", *psql).strip()

    def start_last_release(self):
        (self.folder / "release").mkdir()
        self.source = install_release("5d350f43", self.folder / "release")
        self.manage("node-1", "up", "--detach", "--runtime", "docker", "--listen", "0.0.0.0:6443")
        script = f"{POSTGRES.with_name('initdb')} --no-sync /data/db || true; exec {POSTGRES} -D /data/db -k /tmp"
        database = build_pod_with_claim("database", "node-1", script, securityContext={"runAsUser": 1000})
        wait(lambda: self.apply("node-1", *database))
        wait(lambda: self.query_database("node-1", "create table orders as select 'first' as name"))

    def upgrade_move_and_grow(self):
        """The commands of the guide."""
        self.manage("node-1", "down", "--keep-containers")
        self.source = CURRENT_TREE
        self.manage("node-1", "up", "--detach")
        self.manage("node-1", "down", "--keep-containers")
        self.manage("node-1", "store", "move", "--config", self.config)
        self.manage("node-1", "up", "--detach")
        for name in NAMES[1:]:
            join = self.podium("node-1", "token", "create", "--control-plane").splitlines()[0].split()[1:]
            self.manage(name, *join, "--config", self.config, "--node-name", name, "--detach")
        wait(lambda: self.kubectl("node-1", "wait", "node", *NAMES, "--for", "condition=Ready"))

    def write_etcd_settings(self):
        now, addresses = datetime.now(UTC), [machine.address for machine in self.machines.values()]
        authority = certificates.make_ca(now, "etcd")
        authority.save(self.folder, "ca")
        hosts = x509.SubjectAlternativeName([x509.IPAddress(ip_address(address)) for address in addresses])
        purposes = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
        certificates._issue_certificate(authority, now, "member", (), purposes, hosts).save(self.folder, "member")
        certificates.make_client_cert(authority, now, "podium", ()).save(self.folder, "podium")
        store = "etcd://" + ",".join(f"{address}:2379" for address in addresses)
        self.config.write_text(f"store: {store}\netcd: {{caFile: ca.crt, certFile: podium.crt, keyFile: podium.key}}")

    def start_etcd(self, name):
        machine = self.machines[name]
        peers = {member: f"https://{other.address}:2380" for member, other in self.machines.items()}
        files = {"trusted-ca-file": "ca.crt", "cert-file": "member.crt", "key-file": "member.key"}
        command = [
            *("ip", "netns", "exec", machine.name, find_etcd_binary(), f"--name={name}"),
            *("--client-cert-auth", "--peer-client-cert-auth", "--listen-metrics-urls=http://127.0.0.1:2381"),
            *(f"--{side}{flag}={file}" for side in ("", "peer-") for flag, file in files.items()),
            *(f"--{use}-client-urls=https://{machine.address}:2379" for use in ("listen", "advertise")),
            *(f"--{use}-peer-urls={peers[name]}" for use in ("listen", "initial-advertise")),
            "--initial-cluster=" + ",".join(f"{member}={url}" for member, url in peers.items()),
        ]
        with (self.folder / f"{name}.etcd.log").open("ab") as log:
            self._etcd_processes[name] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def wait_for_etcd(self, name):
        wait(lambda: "true" in self.run(name, "curl", "-fsm5", "http://127.0.0.1:2381/health"))

    def kill_etcd(self, name):
        self._etcd_processes[name].kill()
        self._etcd_processes[name].wait()

    def kill_daemon(self, name):
        self.run(name, "kill", "-KILL", json.loads((self.folder / name / "data/process.json").read_text())[0])


@contextmanager
def create_site(folder):
    """Yield the machines with an empty etcd, and with the last release and its database on the first machine."""
    if POSTGRES is None or find_etcd_binary() is None:
        skip_unavailable("no PostgreSQL or no etcd (Debian: postgresql, etcd-server)")
    with create_machines(len(NAMES)) as machines, ExitStack() as stack:
        engines = [stack.enter_context(start_machine_engine(machine)) for machine in machines]
        site = EtcdSite(folder, dict(zip(NAMES, engines, strict=True)))
        site.write_etcd_settings()
        for name in NAMES:
            site.start_etcd(name)
            stack.callback(site.kill_etcd, name)
        site.start_last_release()
        site.wait_for_etcd("node-1")
        yield site


def keep_site(folder):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    folder.mkdir(parents=True)
    with create_site(folder) as site:
        site.upgrade_move_and_grow()
        for name in NAMES:
            print(f"{name}:", *site.build_entry_command(name), flush=True)
        signal.pause()


if __name__ == "__main__":
    keep_site(Path(sys.argv[1]).absolute())
