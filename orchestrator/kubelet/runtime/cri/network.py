"""Writes a CNI configuration where the runtime has none: a bridge with ``containernetworking-plugins``.

Its file name sorts behind the usual ones, and runtimes use the first file. So a configuration that Calico or Cilium
writes wins at once, also when it comes later. While ``DISABLING_FILE`` exists, Podium does not create its file.
"""

import ipaddress
import json
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.kubelet.runtime.cri.bridges import bridge_name, choose_bridge
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.bridge import choose_pod_range, find_pod_mtu
from orchestrator.kubelet.runtime.process.firewall import allow_egress, allow_service_clients, has_service_client_rules
from orchestrator.private_files import write_private_file

CONFIG_FILE = "99-podium.conflist"
DISABLING_FILE = "99-podium.disabled"
SUFFIXES = (".conf", ".conflist", ".json")
REQUIRED_PLUGINS = ("bridge", "host-local", "loopback")
OPTIONAL_PLUGINS = ("portmap", "firewall")
DEFAULT_CONFIG_FOLDER = "/etc/cni/net.d"
DEFAULT_PLUGIN_FOLDERS = ("/usr/lib/cni", "/opt/cni/bin")


class CniFolders(NamedTuple):
    """Where a runtime looks for its CNI configuration and for plugins."""

    configuration: Path
    programs: tuple[Path, ...]


class CniNetwork(NamedTuple):
    bridge: str
    ipv4: ipaddress.IPv4Network
    ipv6: ipaddress.IPv6Network | None


def read_cni_folders(info: Mapping[str, str]) -> CniFolders:
    """The directories in the verbose status of containerd; for other runtimes the usual ones."""
    try:
        cni = json.loads(info.get("config", "{}")).get("cni") or {}
    except AttributeError, ValueError:
        cni = {}
    programs = cni.get("binDirs") or ([cni["binDir"]] if cni.get("binDir") else DEFAULT_PLUGIN_FOLDERS)
    return CniFolders(Path(cni.get("confDir") or DEFAULT_CONFIG_FOLDER), tuple(map(Path, programs)))


def has_foreign_configuration(folders: CniFolders) -> bool:
    """Whether the file that the runtime uses is neither Podium's nor one of Multus that delegates to it. Blocking."""
    folder = folders.configuration
    names = [file.name for file in folder.glob("*") if file.suffix in SUFFIXES and not file.is_dir()]
    if (first := min(names, default=CONFIG_FILE)) == CONFIG_FILE:
        return False
    with suppress(OSError):
        text = (folder / first).read_text(errors="replace")
        return not ("multus" in first and (CONFIG_FILE in text or f"podium-{bridge_name(str(folder))}" in text))
    return True


def read_own_network(folders: CniFolders) -> CniNetwork | None:
    """The network in Podium's CNI configuration; None if the runtime has another configuration, or none. Blocking."""
    if has_foreign_configuration(folders):
        return None
    try:
        plugin = json.loads((folders.configuration / CONFIG_FILE).read_text())["plugins"][0]
        ipv4, *ipv6 = (address_range["subnet"] for [address_range] in plugin["ipam"]["ranges"])
        return CniNetwork(plugin["bridge"], ipaddress.IPv4Network(ipv4), next(map(ipaddress.IPv6Network, ipv6), None))
    except FileNotFoundError, LookupError, TypeError, ValueError:  # A damaged file is written again.
        return None


def plan_network(
    folders: CniFolders, ipv4: ipaddress.IPv4Network | None, ipv6: ipaddress.IPv6Network | None
) -> CniNetwork | None:
    """The network that Podium's configuration should have; None if another configuration takes precedence.

    A range that is not given stays as it is. Blocking. Raises ``OSError``.
    """
    if has_foreign_configuration(folders):
        return None
    current = read_own_network(folders)
    if current is not None and ipv4 in (None, current.ipv4):
        return current._replace(ipv6=ipv6 or current.ipv6)
    ipv4 = ipv4 or choose_pod_range(str(folders.configuration))
    return CniNetwork(choose_bridge(folders.configuration, ipv4), ipv4, ipv6)


def write_configuration(
    folders: CniFolders, ipv6: ipaddress.IPv6Network | None = None, ipv4: ipaddress.IPv4Network | None = None
) -> bool:
    """Write the configuration for ``plan_network``, unless it is up to date. Returns whether it was written.

    Blocking. Raises ``RuntimeFailure``.
    """
    folder = folders.configuration
    try:
        is_disabled = (folder / DISABLING_FILE).exists() and not (folder / CONFIG_FILE).exists()
        network = None if is_disabled else plan_network(folders, ipv4, ipv6)
        if network is None or network == read_own_network(folders):
            return False
        missing = [name for name in REQUIRED_PLUGINS if not _is_installed(folders, name)]
        if missing:
            searched = ", ".join(map(str, folders.programs))
            text = f"expected the CNI plugins {', '.join(missing)} in {searched}; Debian has them in "
            raise RuntimeFailure("NetworkNotReady", f"{text}containernetworking-plugins")
        extra = [name for name in OPTIONAL_PLUGINS if _is_installed(folders, name)]
        folder.mkdir(parents=True, exist_ok=True)
        configuration = build_configuration(str(folder), network, extra)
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
    errors = [allow_service_clients(bridge, network) for bridge, network in _list_own_ranges(folders)]
    return next(filter(None, errors), "")


def restore_firewall_rules(folders: CniFolders) -> str:
    """Add the rules for the traffic of pods if the firewall was flushed and their network is ours. Blocking.

    The CNI plugins add their rules only when a pod starts. Returns the error, or "" on success.
    """
    try:
        flushed = [entry for entry in _list_own_ranges(folders) if not has_service_client_rules(*entry)]
    except subprocess.SubprocessError as error:
        return str(error)
    return next(filter(None, [allow_egress(bridge, network) for bridge, network in flushed]), "")


def _list_own_ranges(folders: CniFolders) -> list[tuple[str, str]]:
    """The bridge with each pod range in Podium's CNI configuration."""
    own = read_own_network(folders)
    return [(own.bridge, str(subnet)) for subnet in (own.ipv4, own.ipv6) if subnet] if own else []


def build_configuration(folder: str, network: CniNetwork, extra: list[str]) -> dict[str, Any]:
    """The name of the network never changes, because the plugins release the addresses of older pods by that name."""
    addresses = {
        "type": "host-local",
        "ranges": [[{"subnet": str(subnet)}] for subnet in (network.ipv4, network.ipv6) if subnet],
        "routes": [{"dst": "0.0.0.0/0"}, *([{"dst": "::/0"}] if network.ipv6 else ())],
    }
    bridge = {
        "type": "bridge",
        "bridge": network.bridge,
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


def _find_mtu() -> int:
    from pyroute2 import IPRoute

    with IPRoute() as netlink:
        return find_pod_mtu(netlink)
