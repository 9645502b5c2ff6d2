"""Lets pods use the names under which the machine's own programs reach this cluster's Ingresses and load balancers.

On the machine, such a name is in ``/etc/hosts``, is below ``localhost``, or has a loopback address in public DNS. A pod
would get no address or its own. An Ingress alone never redirects a name: the name must lead here on the machine.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSES, SERVICES
from orchestrator.client.view import View
from orchestrator.network.dns.hosts_file import HostsFile
from orchestrator.network.dns.messages import ADDRESS_TYPES, Question, Reply, parse_answers
from orchestrator.network.dns.resolver import build_address_records

LOCALHOST = ("127.0.0.1", "::1")
MACHINE_ONLY_NAMES = ("localhost", "localhost.localdomain", "ip6-localhost", "ip6-loopback")


class IngressAddresses(NamedTuple):
    listening: Collection[str] = ()
    """Where the machine's programs reach the built-in router."""
    for_pods: str = ""
    """Where pods reach it; empty if they cannot."""


class EntryNames:
    """Its methods return None for a name that does not lead to this cluster."""

    def __init__(self, hosts: HostsFile, ingress: IngressAddresses) -> None:
        self._hosts = hosts
        self._ingress = ingress
        self._ingresses: Cache | None = None
        self._services: Cache | None = None

    async def follow(self, informers: Informers) -> None:
        self._services = await informers.cache(SERVICES)
        self._ingresses = await informers.cache(INGRESSES) if self._ingress.for_pods else None

    def resolve(self, question: Question) -> Reply | None:
        """The reply for a name that the machine resolves without a name server."""
        name = question.name.lower()
        if question.type not in ADDRESS_TYPES or name in MACHINE_ONLY_NAMES:
            return None
        if not (addresses := self._hosts.look_up(name) or (LOCALHOST if name.endswith(".localhost") else ())):
            return None
        return self._lead_to_router(question, addresses) or self._lead_to_balancers(question, addresses)

    def correct_reply(self, question: Question, upstream_reply: bytes) -> Reply | None:
        """The reply that replaces that of the machine's name server."""
        if question.type not in ADDRESS_TYPES or self._ingresses is None or not len(self._ingresses):
            return None
        addresses = [record.data for record in parse_answers(upstream_reply) if record.type in ADDRESS_TYPES]
        if not any(address.startswith("127.") or address == "::1" for address in addresses):
            return None  # Pods reach any other address as the machine does.
        return None if self._hosts.look_up(question.name.lower()) else self._lead_to_router(question, addresses)

    def _lead_to_router(self, question: Question, addresses: Sequence[str]) -> Reply | None:
        """Clients try 127.0.0.1 after ::1, so a pod must get neither."""
        name, listening = question.name.lower(), {*self._ingress.listening, *LOCALHOST}
        if self._ingresses is None or name in MACHINE_ONLY_NAMES or listening.isdisjoint(addresses):
            return None
        served = (view for view in self._ingresses.list() if not listening.isdisjoint(_list_addresses(view)))
        if not any(_serves_host(view, name) for view in served):
            return None
        return _build_reply(question, [self._ingress.for_pods])

    def _lead_to_balancers(self, question: Question, addresses: Sequence[str]) -> Reply | None:
        """Gateways and other controllers of Ingresses have load balancers, which pods reach at the same addresses."""
        services = self._services.list() if self._services is not None and set(addresses) - set(LOCALHOST) else ()
        balancers = {address for view in services for address in _list_addresses(view)}.intersection(addresses)
        return _build_reply(question, sorted(balancers)) if balancers else None


def _build_reply(question: Question, addresses: Sequence[str]) -> Reply:
    return Reply(question, answers=build_address_records(question.name, addresses, question.type))


def _list_addresses(view: View) -> list[str]:
    return [entry.get("ip", "") for entry in (view.status.get("loadBalancer") or {}).get("ingress") or ()]


def _serves_host(ingress: View, name: str) -> bool:
    """A rule without a host takes every name."""
    hosts = {rule.get("host") or "" for rule in ingress.spec.get("rules") or ()}
    return bool(ingress.spec.get("defaultBackend")) or not hosts.isdisjoint(("", name, f"*.{name.partition('.')[2]}"))
