"""Writes a CNI configuration where the runtime has none: a bridge with ``containernetworking-plugins``.

Its file name sorts behind all others, and runtimes use the first one. So a configuration that Calico, Cilium or a user
writes wins at once, also when it comes later.
"""

from __future__ import annotations

import hashlib
import ipaddress
import json
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.bridge import choose_pod_range, find_pod_mtu
from orchestrator.kubelet.runtime.process.firewall import allow_egress, allow_service_clients, has_service_client_rules
from orchestrator.private_files import write_private_file

CONFIG_FILE = "99-podium.conflist"
SUFFIXES = (".conf", ".conflist", ".json")
REQUIRED_PLUGINS = ("bridge", "host-local", "loopback")
OPTIONAL_PLUGINS = ("portmap", "firewall")
DEFAULT_CONFIG_FOLDER = "/etc/cni/net.d"
DEFAULT_PLUGIN_FOLDERS = ("/usr/lib/cni", "/opt/cni/bin")


class CniFolders(NamedTuple):
    """Where a runtime looks for its CNI configuration and for plugins."""

    configuration: Path
    programs: tuple[Path, ...]


def read_cni_folders(info: Mapping[str, str]) -> CniFolders:
    """The directories in the verbose status of containerd; for other runtimes the usual ones."""
    try:
        cni = json.loads(info.get("config", "{}")).get("cni") or {}
    except (AttributeError, ValueError):
        cni = {}
    programs = cni.get("binDirs") or ([cni["binDir"]] if cni.get("binDir") else DEFAULT_PLUGIN_FOLDERS)
    return CniFolders(Path(cni.get("confDir") or DEFAULT_CONFIG_FOLDER), tuple(map(Path, programs)))


def write_configuration(folders: CniFolders, ipv6: ipaddress.IPv6Network | None = None) -> bool:
    """Write Podium's CNI configuration unless a configuration exists. Returns whether it was written.

    ``ipv6`` is the IPv6 pod range of a dual-stack cluster. Podium's own file is rewritten if it lacks that range.
    Blocking. Raises ``RuntimeFailure``.
    """
    folder = folders.configuration
    try:
        existing = [file for file in folder.iterdir() if file.suffix in SUFFIXES] if folder.is_dir() else []
        if existing and not (ipv6 and existing == [folder / CONFIG_FILE] and str(ipv6) not in existing[0].read_text()):
            return False
        missing = [name for name in REQUIRED_PLUGINS if not _is_installed(folders, name)]
        if missing:
            searched = ", ".join(map(str, folders.programs))
            text = f"expected the CNI plugins {', '.join(missing)} in {searched}; Debian has them in "
            raise RuntimeFailure("NetworkNotReady", f"{text}containernetworking-plugins")
        network = _read_subnet(existing[0].read_text()) if existing else choose_pod_range(str(folder))
        extra = [name for name in OPTIONAL_PLUGINS if _is_installed(folders, name)]
        folder.mkdir(parents=True, exist_ok=True)
        configuration = build_configuration(str(folder), network, extra, ipv6)
        configuration["plugins"][0]["mtu"] = _find_mtu()
        text = json.dumps(configuration, indent=2) + "\n"
        write_private_file(folder / CONFIG_FILE, text.encode(), mode=0o644)  # Runtimes must not read half a file.
    except OSError as failure:
        raise RuntimeFailure("NetworkNotReady", f"cannot write a CNI configuration: {failure}") from failure
    return True


def allow_remote_service_clients(folders: CniFolders) -> str:
    """Let the clients of Services on other machines reach the pods, if their network is ours. Blocking.

    Returns the error, or "" on success.
    """
    bridge = bridge_name(str(folders.configuration))
    return next(filter(None, [allow_service_clients(bridge, network) for network in _list_own_networks(folders)]), "")


def restore_firewall_rules(folders: CniFolders) -> str:
    """Add the rules for the traffic of pods if the firewall was flushed and their network is ours. Blocking.

    The CNI plugins add their rules only when a pod starts. Returns the error, or "" on success.
    """
    bridge = bridge_name(str(folders.configuration))
    try:
        flushed = [network for network in _list_own_networks(folders) if not has_service_client_rules(bridge, network)]
    except subprocess.SubprocessError as error:
        return str(error)
    return next(filter(None, [allow_egress(bridge, network) for network in flushed]), "")


def _list_own_networks(folders: CniFolders) -> list[str]:
    """The pod ranges in Podium's CNI configuration; none if the runtime uses another configuration."""
    folder = folders.configuration
    if not folder.is_dir() or [file.name for file in folder.iterdir() if file.suffix in SUFFIXES] != [CONFIG_FILE]:
        return []
    ranges = json.loads((folder / CONFIG_FILE).read_text())["plugins"][0]["ipam"]["ranges"]
    return [address_range["subnet"] for [address_range] in ranges]


def bridge_name(folder: str) -> str:
    """The runtimes of one machine have a bridge each, named by the directory of their configuration."""
    return f"pdc{hashlib.sha256(folder.encode()).hexdigest()[:8]}"


def build_configuration(
    folder: str, network: ipaddress.IPv4Network, extra: list[str], ipv6: ipaddress.IPv6Network | None = None
) -> dict[str, Any]:
    addresses = {
        "type": "host-local",
        "ranges": [[{"subnet": str(subnet)}] for subnet in (network, ipv6) if subnet],
        "routes": [{"dst": "0.0.0.0/0"}, *([{"dst": "::/0"}] if ipv6 else ())],
    }
    bridge = {
        "type": "bridge",
        "bridge": bridge_name(folder),
        "isGateway": True,
        "ipMasq": True,
        "hairpinMode": True,
        "ipam": addresses,
    }
    optional_plugins = {
        "portmap": {"type": "portmap", "capabilities": {"portMappings": True}},
        "firewall": {"type": "firewall"},
    }
    plugins = [bridge, *(optional_plugins[name] for name in extra)]
    return {"cniVersion": "0.4.0", "name": f"podium-{bridge_name(folder)}", "plugins": plugins}


def _is_installed(folders: CniFolders, name: str) -> bool:
    return any((folder / name).exists() for folder in folders.programs)


def _read_subnet(text: str) -> ipaddress.IPv4Network:
    """The subnet in a CNI configuration that Podium wrote. The bridge already uses it."""
    return ipaddress.IPv4Network(json.loads(text)["plugins"][0]["ipam"]["ranges"][0][0]["subnet"])


def _find_mtu() -> int:
    from pyroute2 import IPRoute

    with IPRoute() as netlink:
        return find_pod_mtu(netlink)
