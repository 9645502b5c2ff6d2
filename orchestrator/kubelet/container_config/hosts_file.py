"""Writes the ``/etc/hosts`` that the containers of a pod share. Blocking."""

from pathlib import Path

from orchestrator.kubelet.container_config.hosts import format_hosts_file
from orchestrator.kubelet.runtime.runtime import SandboxConfig

HOSTS_PATH = Path("/etc/hosts")
POD_HOSTS_FILE = "etc-hosts"
"""The file in a pod's directory that the kubelet mounts at ``HOSTS_PATH``."""


def write_hosts(file: Path, config: SandboxConfig, ip: str, ipv6: str = "") -> None:
    """Write a pod's ``/etc/hosts`` to ``file``, but only if its content changes: running containers may read it at any
    time."""
    node_hosts = HOSTS_PATH.read_text() if config.host_network and HOSTS_PATH.exists() else ""
    text = format_hosts_file(config, ip, node_hosts, ipv6)
    if file.exists() and file.read_text() == text:
        return
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(0o644)
