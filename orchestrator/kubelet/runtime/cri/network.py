"""Writes a CNI configuration where the runtime has none: a bridge with ``containernetworking-plugins``.

Its file name sorts behind all others, and runtimes use the first one. So a configuration that Calico, Cilium or a user
writes wins at once, also when it comes later.
"""

from __future__ import annotations

import hashlib
import ipaddress
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.firewall import allow_clients

FILE = "99-podium.conflist"
SUFFIXES = (".conf", ".conflist", ".json")
PLUGINS = ("bridge", "host-local", "loopback")
OPTIONAL = ("portmap", "firewall")
USUAL_CONFIGURATION = "/etc/cni/net.d"
USUAL_PROGRAMS = ("/usr/lib/cni", "/opt/cni/bin")


class Folders(NamedTuple):
    """Where a runtime looks for its CNI configuration and for plugins."""

    configuration: Path
    programs: tuple[Path, ...]


def folders_of(info: Mapping[str, str]) -> Folders:
    """The directories in the verbose status of containerd; for other runtimes the usual ones."""
    try:
        found = json.loads(info.get("config", "{}")).get("cni") or {}
    except (AttributeError, ValueError):
        found = {}
    programs = found.get("binDirs") or [found["binDir"]] if found.get("binDir") else list(USUAL_PROGRAMS)
    return Folders(Path(found.get("confDir") or USUAL_CONFIGURATION), tuple(map(Path, programs)))


def write_configuration(folders: Folders, ipv6: ipaddress.IPv6Network | None = None) -> bool:
    """Write Podium's CNI configuration unless a configuration exists. Returns whether it was written.

    ``ipv6`` is the IPv6 pod range of a dual-stack cluster. Podium's own file is rewritten if it lacks that range.
    Blocking. Raises ``RuntimeFailure``.
    """
    folder = folders.configuration
    try:
        held = [file for file in folder.iterdir() if file.suffix in SUFFIXES] if folder.is_dir() else []
        if held and not (ipv6 and held == [folder / FILE] and str(ipv6) not in held[0].read_text()):
            return False
        missing = [name for name in PLUGINS if not _is_installed(folders, name)]
        if missing:
            places = ", ".join(map(str, folders.programs))
            text = f"expected the CNI plugins {', '.join(missing)} in {places}; Debian has them in "
            raise RuntimeFailure("NetworkNotReady", f"{text}containernetworking-plugins")
        network = _network_in(held[0].read_text()) if held else _free_network(str(folder))
        extra = [name for name in OPTIONAL if _is_installed(folders, name)]
        folder.mkdir(parents=True, exist_ok=True)
        draft = folder / f".{FILE}"  # Runtimes watch the directory, and must not read half a file.
        draft.write_text(json.dumps(configuration(str(folder), network, extra, ipv6), indent=2) + "\n")
        draft.rename(folder / FILE)
    except OSError as failure:
        raise RuntimeFailure("NetworkNotReady", f"cannot write a CNI configuration: {failure}") from failure
    return True


def open_to_clients(folders: Folders) -> str:
    """Let the clients of Services on other machines reach the pods, if their network is ours. Blocking.

    Returns the problem, or "" on success.
    """
    folder = folders.configuration
    if not folder.is_dir() or [file.name for file in folder.iterdir() if file.suffix in SUFFIXES] != [FILE]:
        return ""
    ranges = json.loads((folder / FILE).read_text())["plugins"][0]["ipam"]["ranges"]
    problems = [allow_clients(bridge_name(str(folder)), one["subnet"]) for [one] in ranges]
    return next(filter(None, problems), "")


def bridge_name(folder: str) -> str:
    """The runtimes of one machine have a bridge each, named by the directory of their configuration."""
    return f"pdc{hashlib.sha256(folder.encode()).hexdigest()[:8]}"


def configuration(
    folder: str, network: ipaddress.IPv4Network, extra: list[str], ipv6: ipaddress.IPv6Network | None = None
) -> dict[str, Any]:
    addresses = {
        "type": "host-local",
        "ranges": [[{"subnet": str(each)}] for each in (network, ipv6) if each],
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
    more = {"portmap": {"type": "portmap", "capabilities": {"portMappings": True}}, "firewall": {"type": "firewall"}}
    plugins = [bridge, *(more[name] for name in extra)]
    return {"cniVersion": "0.4.0", "name": f"podium-{bridge_name(folder)}", "plugins": plugins}


def _is_installed(folders: Folders, name: str) -> bool:
    return any((folder / name).exists() for folder in folders.programs)


def _network_in(text: str) -> ipaddress.IPv4Network:
    """The subnet in a CNI configuration that Podium wrote. The bridge already uses it."""
    return ipaddress.IPv4Network(json.loads(text)["plugins"][0]["ipam"]["ranges"][0][0]["subnet"])


def _free_network(owner: str) -> ipaddress.IPv4Network:
    from pyroute2 import IPRoute

    from orchestrator.kubelet.runtime.process.bridge import POOL, PREFIX, free_network

    with IPRoute() as netlink:
        return free_network(netlink, POOL, PREFIX, int(hashlib.sha256(owner.encode()).hexdigest()[:8], 16))
