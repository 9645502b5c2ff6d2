"""Translates ``extraPortMappings``.

NodePorts answer at 127.0.0.1 by themselves, and so do the host ports of the first node while the setting
``portMappings`` is empty. Every other mapping becomes an entry of that setting.
"""

import errno
import os
import socket
import sys
from collections.abc import Mapping
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind import schema
from orchestrator.cli.kind.ownership import query_engine
from orchestrator.cli.kind.plan import ClusterPlan
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.port_mappings import PortMapping, parse_port_mapping

LOOPBACK = "127.0.0.1"
ALL_ADDRESSES = ("0.0.0.0", "::")
DEFAULT_NODE_PORTS = "30000-32767"
LISTEN_STATE = "0A"


def translate_port_mappings(plan: ClusterPlan, nodes: Mapping[str, schema.Node]) -> None:
    entries = [(name, entry) for name, node in nodes.items() for entry in node.extra_port_mappings]
    mappings = list(filter(None, (_read_mapping(plan, name, entry) for name, entry in entries)))
    node_ports = {(mapping.protocol, mapping.node_port) for mapping in mappings}
    for mapping in mappings:
        subject = f"extraPortMappings {mapping.host_port}"
        if mapping.listen_address in ALL_ADDRESSES and (mapping.protocol, mapping.host_port) in node_ports:
            # All addresses of the machine include those of its nodes, which need this port themselves.
            plan.note("extraPortMappings", f"a hostPort that is also a containerPort answers only at {LOOPBACK}")
            mapping = mapping._replace(listen_address=LOOPBACK)
        if any(other[2:] == mapping[2:] for other in plan.host_ports):
            plan.refuse(subject, "the hostPort is mapped twice", "remove one mapping")
        plan.host_ports.append(mapping)
    forwarded = [mapping for mapping in plan.host_ports if not (_is_direct(mapping) and _is_node_port(plan, mapping))]
    if not all(_is_direct(mapping) and mapping.node == plan.nodes[0].name for mapping in forwarded):
        plan.forwarded_ports = forwarded


def _read_mapping(plan: ClusterPlan, node: str, entry: schema.PortMapping) -> PortMapping | None:
    subject, protocol = f"extraPortMappings {entry.container_port}", entry.protocol.upper() or "TCP"
    if entry.host_port in (0, -1):
        plan.note(subject, "not opened without a hostPort, because no node has a container for `docker port` to show")
        return None
    document = PortMapping(node, entry.container_port, entry.host_port, entry.listen_address or "0.0.0.0", protocol)
    try:
        return parse_port_mapping("portMappings", document.to_document())
    except ConfigError as error:
        plan.refuse(subject, str(error).partition(": ")[2], "correct or remove the mapping")
        return None


def _is_direct(mapping: PortMapping) -> bool:
    return mapping.host_port == mapping.node_port and mapping.listen_address == LOOPBACK


def _is_node_port(plan: ClusterPlan, mapping: PortMapping) -> bool:
    first, _, last = str(plan.apiserver.get("service-node-port-range", DEFAULT_NODE_PORTS)).partition("-")
    return first.isdecimal() and last.isdecimal() and int(first) <= mapping.node_port <= int(last)


def check_host_ports(plan: ClusterPlan) -> None:
    """Raise ``CommandError`` if a port of the machine cannot be opened."""
    for mapping in plan.host_ports:
        family = socket.AF_INET6 if ":" in mapping.listen_address else socket.AF_INET
        with socket.socket(family, socket.SOCK_STREAM if mapping.protocol == "TCP" else socket.SOCK_DGRAM) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, mapping.protocol == "TCP")
            try:
                probe.bind((mapping.listen_address, mapping.host_port))
            except OSError as error:
                code = _check_privileged_port(mapping) if error.errno == errno.EACCES else error.errno
                if code:
                    place = f"{mapping.protocol} port {mapping.host_port} of {mapping.listen_address}"
                    raise CommandError(f"cannot open {place}: {os.strerror(code)}; choose another hostPort") from error


def _check_privileged_port(mapping: PortMapping) -> int:
    """The error that the engine would get for a port that this user may not open; 0 if none is known."""
    if "rootless" in str((query_engine("/info") or {}).get("SecurityOptions")):
        return errno.EACCES
    return errno.EADDRINUSE if mapping.protocol == "TCP" and _has_listener(mapping) else 0


def _has_listener(mapping: PortMapping) -> bool:
    """Whether the kernel lists a TCP listener at the port, for the mapping's address or for all addresses."""
    is_specific = mapping.listen_address not in ALL_ADDRESSES and ":" not in mapping.listen_address
    address = f"{int.from_bytes(socket.inet_aton(mapping.listen_address), sys.byteorder):08X}" if is_specific else ""
    for table in filter(Path.exists, (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))):
        for _, local, _, state, *_ in map(str.split, table.read_text().splitlines()[1:]):
            host, _, port = local.partition(":")
            overlaps = not is_specific or host == address or not int(host, 16)
            if overlaps and state == LISTEN_STATE and int(port, 16) == mapping.host_port:
                return True
    return False
