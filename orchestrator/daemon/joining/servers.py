"""Lets a joined node follow the members of its control plane, and the addresses of its own machine and its server."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from actors import Actor, Tell
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.client.https import HttpTransport
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import View
from orchestrator.cluster.host.addresses import (
    find_source_address,
    is_loopback_host,
    resolve_host,
    resolve_local_address,
)
from orchestrator.daemon.joining.membership_file import Membership, read_membership, write_membership
from orchestrator.health import BackgroundWork

CHECK_SECONDS = 3.0
MAX_DISCOVERED = 7
"""How many announced servers a node remembers. Former servers are kept, because a stopped member is not announced."""
SERVER_LIST = BackgroundWork(
    "server-list",
    "the API servers are not stored for the next start",
    "check the space and permissions of the data directory",
)


class _CheckMembership(Tell, wire_name="orchestrator.daemon.joining.servers._CheckMembership"):
    """A timer message: look whether ``podium join`` has stored new addresses."""


class ServerFollower(Actor):
    """Lets the node fail over to every API server in the endpoints of ``default/kubernetes``, also after a restart.

    Calls ``restart`` when ``podium join`` has stored another server or address for the running node.
    """

    def __init__(
        self,
        informers: Informers,
        transport: HttpTransport,
        data_dir: Path,
        membership: Membership,
        restart: Callable[[], None],
    ) -> None:
        self._informers = informers
        self._transport = transport
        self._data_dir = data_dir
        self._membership = membership
        self._restart = restart
        self._server_slices: dict[str, View] = {}
        self._is_write_pending = False

    async def start(self) -> None:
        self._slices = await self._informers.subscribe(ENDPOINTSLICES, self.context.ref, _select_server_slices)
        self.context.send_every(CHECK_SECONDS, _CheckMembership())

    async def receive(self, message: Enqueue | _CheckMembership) -> None:
        stored, running = read_membership(self._data_dir), self._membership
        if stored is None:
            return  # The node is leaving the cluster.
        if (stored.url, stored.others, stored.address) != (running.url, running.others, running.address):
            self._restart()
        elif isinstance(message, Enqueue):
            self._adopt_servers(stored, message.keys)
        elif self._is_write_pending:
            self._adopt_servers(stored, ())

    def _adopt_servers(self, stored: Membership, changed_keys: Iterable[str]) -> None:
        views = {key: self._slices.get_key(key) for key in (*self._server_slices, *changed_keys)}
        self._server_slices = {key: view for key, view in views.items() if view is not None}
        live_urls = list_server_urls(self._server_slices.values(), on_loopback=is_loopback_host(stored.address))
        updated = msgspec.structs.replace(stored, discovered=merge_server_urls(live_urls, stored.discovered))
        self._transport.replace_fallback_servers([*live_urls, *updated.server_urls])
        try:
            if updated != stored:
                write_membership(self._data_dir, updated)
        except OSError as error:
            self._is_write_pending = True
            SERVER_LIST.report_failure(error)
        else:
            self._is_write_pending = False
            SERVER_LIST.report_success()


def _select_server_slices(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    assert view is not None
    is_of_servers = view.namespace == "default" and view.labels.get("kubernetes.io/service-name") == "kubernetes"
    return (view.key,) if is_of_servers else ()


def list_server_urls(slices: Iterable[View], *, on_loopback: bool) -> list[str]:
    """The URLs in the EndpointSlices. Loopback addresses count only for a node on the machine of its servers."""
    return sorted(
        f"https://{format_url_host(address)}:{port.get('port')}"
        for view in slices
        for port in view.object.get("ports") or ()
        for endpoint in view.object.get("endpoints") or ()
        for address in endpoint["addresses"]
        if on_loopback or not is_loopback_host(address)
    )


def merge_server_urls(live_urls: Sequence[str], known_urls: Sequence[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys((*live_urls, *known_urls)))[:MAX_DISCOVERED]


def refresh_addresses(membership: Membership) -> Membership:
    """The membership with the current address of the server, and a new address if the machine has lost its own."""
    hosts = [urlsplit(url).hostname or "" for url in membership.server_urls]
    address = resolve_local_address(membership.address) or next(filter(None, map(find_source_address, hosts)), "")
    return msgspec.structs.replace(
        membership,
        address=address or membership.address,
        server_address=resolve_host(hosts[0]) or membership.server_address,
    )
