"""Keeps the machine's own servers apart from pods that share its network.

Such a server answers at a pod's ``localhost``. If it listens on all addresses, it also answers at the pod's address.
"""

import asyncio
import errno
import os
import socket
import struct
from collections.abc import Collection
from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, ip_address
from pathlib import Path

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.interception.exposure import (
    iter_servers,
    list_descendants,
    list_held_sockets,
    select_held_sockets,
)
from orchestrator.kubelet.runtime.process.interception.sockets import MAPPED_PREFIX
from orchestrator.kubelet.runtime.process.pod_files import StoredPod, shim_pid
from orchestrator.machine_network.netlink import MESSAGE_HEADER, pack_message

LOCALHOSTS = ("127.0.0.1", "127.0.1.1", "::1")
"""Debian gives the second address to the machine's host name."""
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST = 4, 20, 1
LOOKUP = struct.Struct("!BBxxIHH16s16sIq")
"""A ``struct inet_diag_req_v2``: family, protocol, states, two ports, two addresses, interface and cookie."""
FOUND_SOCKET = struct.Struct("=8x16s40xII")
"""The local address, user and inode in a ``struct inet_diag_msg``."""


def check_declared_ports(ports: Collection[tuple[str, int]]) -> None:
    """Raise ``RuntimeFailure`` if a program other than Podium and its pods has one of a pod's ports. Blocking."""
    servers = {
        name: (protocol, port, address)
        for name, protocol, host, port, _ in iter_servers()
        if (protocol, port) in ports and (not (address := ip_address(host)).is_loopback or str(address) in LOCALHOSTS)
    }
    if servers and (foreign := servers.keys() - list_held_sockets(_list_podium_processes())[0]):
        protocol, port, address = servers[min(foreign)]
        raise RuntimeFailure(
            "PortInUse",
            f"another program of this machine listens on {protocol} port {port} of {address}, and would answer in "
            "place of the pod, which shares the machine's network; stop that program, give the pod another port, or "
            "give pods their own network with pasta (see `podium doctor`)",
        )


def hide_taken_addresses(services: list[Object]) -> list[Object]:
    """Replace each ClusterIP at which a program other than Podium and its pods would answer. Blocking.

    The replacement is a name that never resolves and tells the cause. Without any value, clients would use
    ``localhost``. Only the first port counts, which is the one in the variable ``*_SERVICE_PORT``.
    """
    servers = [_find_substitute_server(service.get("spec", {})) for service in services]
    if not any(servers):
        return services
    own = list_held_sockets(_list_podium_processes())[0]
    return [
        _hide_address(service) if server and f"socket:[{server[1]}]" not in own else service
        for service, server in zip(services, servers, strict=True)
    ]


def _find_substitute_server(spec: Object) -> tuple[int, int] | None:
    """A Service without a selector may be meant to lead to a program of the machine."""
    if not (spec.get("selector") and spec.get("ports") and spec.get("clusterIP", "").startswith("127.")):
        return None
    port = spec["ports"][0]
    kind = socket.SOCK_DGRAM if port.get("protocol") == "UDP" else socket.SOCK_STREAM
    return _find_wildcard_server(spec["clusterIP"], port["port"], kind)


def _hide_address(service: Object) -> Object:
    name = f"port-{service['spec']['ports'][0]['port']}-is-in-use.see-podium-status.invalid"
    return {**service, "spec": {**service["spec"], "clusterIP": name}}


def _list_podium_processes() -> list[int]:
    """This process, the daemons and workers of all clusters, and the processes of their pods."""
    pids = [os.getpid()]
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):
            words = Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0")
            if any(f"from {__package__}.shim " in word for word in words):
                pids += list_descendants([pid])
            elif any(Path(word).name == "podium" or word.startswith("orchestrator.") for word in words[:4]):
                pids.append(pid)
    return pids


class PodServerCheck:
    """Checks connections to the pods of ``data_dir``. Their range may contain the range ``services``."""

    def __init__(self, data_dir: Path, services: IPv4Network) -> None:
        self._data_dir = data_dir
        self._services = services
        self._is_own = lru_cache(1024)(self._find_out_if_own)

    async def check(self, host: str, port: int, kind: int) -> None:
        """Raise ``ConnectionRefusedError`` if a program outside the pod would answer."""
        server = _find_wildcard_server(host, port, kind)
        if server and not await asyncio.to_thread(self._is_own, host, *server):
            raise ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")

    def _find_out_if_own(self, host: str, user: int, inode: int) -> bool:
        for file in self._data_dir.glob("nodes/*/pods/*/pod.json"):
            with suppress(OSError, ValueError):  # The pod is being created or removed.
                if msgspec.json.decode(file.read_bytes(), type=StoredPod).sandbox.ip == host:
                    root = shim_pid(file.parent)
                    return bool(select_held_sockets({f"socket:[{inode}]": user}, [root], [os.geteuid()]))
        return IPv4Address(host) in self._services


def _find_wildcard_server(host: str, port: int, kind: int) -> tuple[int, int] | None:
    """The user and inode of the socket that answers at an IPv4 address, if it listens on all addresses.

    The kernel does one lookup, as for a packet. For UDP, it expects the local address second. See ``sock_diag(7)``.
    """
    address = socket.inet_aton(host)
    if kind == socket.SOCK_STREAM:
        request = LOOKUP.pack(socket.AF_INET, socket.IPPROTO_TCP, 0, port, 0, address, b"", 0, -1)
    else:
        request = LOOKUP.pack(socket.AF_INET, socket.IPPROTO_UDP, 0, 0, port, b"", address, 0, -1)
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as netlink:
            netlink.send(pack_message(SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, request))
            reply = netlink.recv(4096)
    except OSError:
        return None  # The machine has no netlink.
    if MESSAGE_HEADER.unpack_from(reply)[1] != SOCK_DIAG_BY_FAMILY:
        return None
    bound, user, inode = FOUND_SOCKET.unpack_from(reply, MESSAGE_HEADER.size)
    return None if any(bound.removeprefix(MAPPED_PREFIX)) else (user, inode)
