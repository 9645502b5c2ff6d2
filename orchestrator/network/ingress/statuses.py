"""Writes the addresses and ports of the router into the status of its Ingresses."""

from collections.abc import Iterable, Sequence
from ipaddress import ip_address

from actors import Context
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import INGRESSES
from orchestrator.client.recorder import NORMAL, EventRecorder, build_involved_object
from orchestrator.client.view import View
from orchestrator.network.ingress.write_queue import (
    WriteQueue,
)


class StatusWriter:
    """The router listens on ``addresses``, and shows those in ``published``. Failures are recorded in ``writes``."""

    def __init__(
        self,
        context: Context,
        client: Client,
        recorder: EventRecorder,
        ingresses: Cache,
        writes: WriteQueue,
        *,
        addresses: Sequence[str],
        published: Sequence[str],
    ) -> None:
        self.ports: list[int] = []
        """The HTTP port and the HTTPS port; empty while the router does not listen."""
        self._context = context
        self._client = client
        self._recorder = recorder
        self._ingresses = ingresses
        self._writes = writes
        self._addresses = addresses
        self._published = published

    async def write_status(self, view: View) -> None:
        if not (ports := self.ports):
            return  # Another controller has taken over.
        wanted: list[Object] = [{"ip": address} for address in self._published]
        if ports != [80, 443]:
            wanted = [entry | {"ports": [{"port": port, "protocol": "TCP"} for port in ports]} for entry in wanted]
        if ((view.status.get("loadBalancer") or {}).get("ingress")) == wanted:
            return
        try:
            change = {"status": {"loadBalancer": {"ingress": wanted}}}
            await self._client.patch(INGRESSES, view.name, view.namespace, change, subresource="status")
        except (StatusError, TransportError) as error:
            self._context.log.warning("the status of an Ingress was not written", ingress=view.key, reason=str(error))
            self._writes.record_failure(view.key, error)
            return
        port = "" if ports[0] == 80 else f":{ports[0]}"
        text = f"served at {' and '.join(f'http://{format_url_host(address)}{port}' for address in self._published)}"
        self._recorder.event(build_involved_object(INGRESSES, view), NORMAL, "Served", text, action="Serving")

    async def clear_status(self, key: str) -> None:
        """Remove this router's address, so that a script that waits for an address waits for the new controller."""
        view = self._ingresses.get_key(key)
        entries = () if view is None else (view.status.get("loadBalancer") or {}).get("ingress") or ()
        if view is not None and any(entry.get("ip") in self._addresses for entry in entries):
            change = {"status": {"loadBalancer": {"ingress": None}}}
            try:
                await self._client.patch(INGRESSES, view.name, view.namespace, change, subresource="status")
            except (StatusError, TransportError) as error:
                self._writes.record_failure(key, error)


def find_published_ports(ingresses: Iterable[View]) -> Sequence[int]:
    """The HTTP port and the HTTPS port in the status of an Ingress; empty if the usual ports were in use."""
    entries = (entry for view in ingresses for entry in (view.status.get("loadBalancer") or {}).get("ingress") or ())
    port_lists = ([port.get("port", 0) for port in entry.get("ports") or ()] for entry in entries)
    return next((ports for ports in port_lists if len(ports) == 2 and all(0 < port < 2**16 for port in ports)), ())


def choose_published_addresses(addresses: Sequence[str]) -> list[str]:
    """The first address of each IP family, that of IPv4 first. A loopback address is not published beside another."""
    families = ([address for address in addresses if (":" in address) is is_ipv6] for is_ipv6 in (False, True))
    first = [family[0] for family in families if family]
    return [address for address in first if not ip_address(address).is_loopback] or first
