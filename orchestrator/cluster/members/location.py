"""Finds the address at which other members reach this member, also after the address of its machine has changed."""

from collections.abc import Collection, Iterable
from typing import NamedTuple
from urllib.parse import urlsplit

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.addresses import (
    external_address,
    find_source_address,
    is_loopback_host,
    resolve_local_address,
)
from orchestrator.cluster.host.ports import find_free_port, is_port_free
from orchestrator.cluster.members.state_file import MemberState

PEER_PORT = 2380
"""The port between members, as with etcd. A member whose machine uses this port for something else takes another."""
PEER_PORT_ON_ETCD = 2382
"""etcd may run on the same machines, and needs its ports again after a restart."""


class MemberLocation(NamedTuple):
    """``machine_address`` is the IP address of the machine; it is empty if all members are on this machine."""

    address: str
    listen_addresses: tuple[str, ...]
    machine_address: str


def format_peer_address(host: str, port: int) -> str:
    return f"tcp://{format_url_host(host)}:{port}"


def parse_peer_address(address: str) -> tuple[str, int]:
    """The host and the port of ``tcp://HOST:PORT``. Raises ``ValueError``."""
    parts = urlsplit(address)
    if parts.scheme != "tcp" or not parts.hostname or not parts.port or parts.path:
        raise ValueError(f"expected tcp://HOST:PORT, found {address[:80]!r}")
    return parts.hostname, parts.port


def choose_peer_address(host: str, *, on_etcd: bool = False, taken: Collection[str] = ()) -> str:
    """The address for a new member on this machine. Raises ``OSError`` if ``host`` is not of this machine."""
    port = PEER_PORT_ON_ETCD if on_etcd else PEER_PORT
    if is_loopback_host(host) or format_peer_address(host, port) in taken or not is_port_free(host, port):
        port = find_free_port(host)
    return format_peer_address(host, port)


def locate_member(state: MemberState, api_host: str) -> MemberLocation:
    """The location of the member whose API listens at ``api_host``. Raises ``StartError`` if it has no address.

    A member keeps its address while its machine has that address. A member that was founded at a loopback address also
    listens at the address of its machine as soon as its API does.
    """
    first_address = state.members[state.member]
    first_host, port = parse_peer_address(first_address)
    loopback_addresses = (first_address,) if is_loopback_host(first_host) else ()
    if loopback_addresses and is_loopback_host(api_host):
        return MemberLocation(first_address, loopback_addresses, "")
    hosts = {member: parse_peer_address(address)[0] for member, address in (state.members | state.addresses).items()}
    for host in (hosts.pop(state.member), first_host, api_host, _find_machine_address(hosts.values())):
        machine_address = resolve_local_address(host)
        if machine_address and not is_loopback_host(machine_address):
            address = format_peer_address(host, port)
            return MemberLocation(address, (address, *loopback_addresses), machine_address)
    if loopback_addresses:
        return MemberLocation(first_address, loopback_addresses, "")
    raise StartError(f"this machine has no address at which the other members could reach member {state.member}")


def _find_machine_address(peer_hosts: Iterable[str]) -> str:
    """The address from which this machine reaches another member, else its first address, else ""."""
    sources = (find_source_address(host) for host in peer_hosts if not is_loopback_host(host))
    return next(filter(None, sources), "") or external_address()


def format_api_url(config: ClusterConfig) -> str:
    """The URL at which the other members reach the API server of a member; "" if it has none."""
    if config.listen is None:
        return ""
    host, port = config.listen
    if host in ("0.0.0.0", "::", "") or is_loopback_host(host):
        host = config.machine_address or (host if is_loopback_host(host) else "127.0.0.1")
    return f"https://{format_url_host(host)}:{port}"


def select_dial_addresses(state: MemberState) -> dict[int, str]:
    """The address at which to dial each member. Members that were founded on this machine use the loopback."""
    loopback_addresses = {
        member: address for member, address in state.members.items() if is_loopback_host(parse_peer_address(address)[0])
    }
    return state.members | state.addresses | (loopback_addresses if state.member in loopback_addresses else {})
