"""Starts the engines of Debian unstable, inside its root file system."""

import os
import subprocess
from pathlib import Path

from tests.engines.root import CACHE
from tests.support.polling import block_until

DOCKER_29_DEFAULTS = """
ulimit -Sn 1024; ulimit -Hn 8192
containerd &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
exec dockerd --feature containerd-snapshotter --containerd /run/containerd/containerd.sock
"""
SERVERS = {
    "docker": ["dockerd"],
    "docker-containerd-store": ["sh", "-ec", DOCKER_29_DEFAULTS],
    "podman": ["podman", "system", "service", "--time=0", "unix:///run/docker.sock"],
    "docker-kind": ["sh", "-c", "while dockerd; do :; done"],  # A test restarts the engine.
}
"""The tests start containerd themselves."""
PODMAN_FILES = {
    "CONTAINERS_CONF_OVERRIDE": '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\n',
    "CONTAINERS_REGISTRIES_CONF": '[[registry]]\nlocation = "127.0.0.1"\ninsecure = true\n',
}
"""The content of Podman's configuration files, by the environment variable that names each file."""
UPLINK_SETUP = """
ip link set lo up
ip link add uplink type bridge
ip address add 192.0.2.2/24 dev uplink
ip link set uplink up
ip route add default dev uplink
"""
NETWORK_SETUP = f"""{UPLINK_SETUP}
: >/etc/resolv.conf
echo "127.0.0.1 localhost $(hostname)" >/etc/hosts
"""


def set_up_network() -> None:
    subprocess.run(["sh", "-ec", NETWORK_SETUP], check=True)


def start_engine(engine: str) -> None:
    """Start the engine's server, which ends with the PID namespace."""
    if engine == "podman":
        for variable, content in PODMAN_FILES.items():
            os.environ[variable] = f"/run/{variable.lower()}"
            Path(os.environ[variable]).write_text(content)
    log_path = CACHE / f"{engine}.log"
    with log_path.open("wb") as log:
        server = subprocess.Popen(SERVERS[engine], stdout=log, stderr=log)

    def is_ready() -> bool:
        assert server.poll() is None, f"{engine} did not start; see {log_path}"
        return subprocess.run(["docker", "info"], capture_output=True).returncode == 0

    block_until(is_ready, timeout_seconds=120, interval_seconds=1, description=f"the start of {engine}")
