"""Applies a changed ``serviceCIDR`` before the API server starts, or refuses it if Services would stop working.

It also refuses a ``podCIDR`` that overlaps the range of a joined node, which only the store knows.
"""

from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Network, ip_address, ip_network
from typing import Never

from actors import Actor, Ref
from orchestrator.api.reason import format_names
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.registry.allocator import list_cluster_ips
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.service_range import is_movable_range
from orchestrator.daemon.joined_nodes import NODES_PREFIX, is_joined
from orchestrator.daemon.setting_changes import SettingChangeError
from orchestrator.store.protocol import Change, StoreRequest

RANGES_PREFIX = resource_prefix("networking.k8s.io", "servicecidrs")
DEFAULT_RANGE_KEY = f"{RANGES_PREFIX}kubernetes"
SERVICES_PREFIX = resource_prefix("", "services")
API_SERVICE = "default/kubernetes"
RETRY_SECONDS = 0.2


class ServiceRangeGate(Actor):
    """This actor's ``start`` updates the default ServiceCIDR to ``service_cidr``, or raises ``SettingChangeError``."""

    def __init__(
        self,
        store: Ref[StoreRequest],
        service_cidr: str,
        pods: IPv4Network | None,
        *,
        may_leave_loopback: bool = False,
        is_chosen: bool = False,
    ) -> None:
        self._is_chosen = is_chosen
        """Whether Podium has chosen the range, and so may have replaced it to suit the network of the pods."""
        self._may_leave_loopback = may_leave_loopback
        """Whether Services in a loopback range get new addresses, because their clients now run in containers."""
        self._pods = pods
        self._storage = StoreClient(store)
        self._service_cidr = service_cidr

    async def start(self) -> None:
        while True:
            try:
                if self._pods is not None:
                    nodes = (await self._storage.range(NODES_PREFIX)).values
                    check_pod_range(self._pods, (to_encoded_object(node).decode() for node in nodes))
                return await self._update_default_range()
            except StatusError as error:  # A member may have lost the majority again.
                self.context.log.info("the range of Services is not known yet", reason=str(error))
                await self.context.clock.sleep(RETRY_SECONDS)

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _update_default_range(self) -> None:
        [value] = (await self._storage.get([DEFAULT_RANGE_KEY])).values
        if value is None:
            return
        stored, wanted = to_encoded_object(value).decode(), list(map(str, parse_networks(self._service_cidr)))
        if all(old == new for old, new in zip(stored["spec"]["cidrs"], wanted, strict=False)):
            return  # The API server handles an IPv6 range that was added or removed.
        old = ip_network(stored["spec"]["cidrs"][0])
        was_replaced = self._is_chosen and is_movable_range(str(old)) and is_movable_range(wanted[0])
        if was_replaced or (self._may_leave_loopback and old.is_loopback):
            await self._move_services(IPv4Network(old), IPv4Network(wanted[0]))
            parts = encode(stored | {"spec": {"cidrs": wanted}}).parts()
            await self._storage.commit([Change(DEFAULT_RANGE_KEY, parts, cause=encode_cause(None, "bootstrap"))])
            return
        addresses = {
            service.key.removeprefix(SERVICES_PREFIX): list_cluster_ips(to_encoded_object(service).decode())
            for service in (await self._storage.range(SERVICES_PREFIX)).values
        }
        cause = encode_cause(None, "bootstrap")
        is_only_range = len((await self._storage.range(RANGES_PREFIX)).values) == 1
        if is_only_range and was_partly_moved(stored["spec"]["cidrs"][0], wanted[0], addresses):
            # The API server creates its Service again in the new range. The stored range serves the older Services.
            await self._storage.commit([Change(SERVICES_PREFIX + API_SERVICE, None, cause=cause)])
        elif check_range_change(stored["spec"]["cidrs"], wanted, addresses):
            parts = encode(stored | {"spec": {"cidrs": wanted}}).parts()
            await self._storage.commit([Change(DEFAULT_RANGE_KEY, parts, expect=value.mod_revision, cause=cause)])

    async def _move_services(self, old: IPv4Network, new: IPv4Network) -> None:
        """Give the Services in ``old`` addresses in ``new``. After an interruption, the next call moves the rest."""
        values = (await self._storage.range(SERVICES_PREFIX)).values
        services = {value.key: to_encoded_object(value).decode() for value in values}
        moves = plan_address_moves([text for obj in services.values() for text in list_cluster_ips(obj)], old, new)
        for key, service in services.items():
            if address := moves.get(service["spec"].get("clusterIP")):
                moved = service | {"spec": service["spec"] | {"clusterIP": address, "clusterIPs": [address]}}
                await self._storage.commit([Change(key, encode(moved).parts(), cause=encode_cause(None, "bootstrap"))])


def plan_address_moves(addresses: Sequence[str], old: IPv4Network, new: IPv4Network) -> dict[str, str]:
    """The new address for each address in ``old``. Raises ``StartError`` if ``new`` is too small.

    An address keeps its position in the range if possible, because the API server and DNS have fixed positions.
    """
    offsets = {text: int(ip_address(text)) - int(old[0]) for text in addresses if ip_address(text) in old}
    moves = {text: str(new[offset]) for text, offset in offsets.items() if offset < new.num_addresses - 1}
    taken = {*addresses, *moves.values()}
    free = (text for offset in range(new.num_addresses - 2, 0, -1) if (text := str(new[offset])) not in taken)
    moves.update(zip(sorted(offsets.keys() - moves.keys()), free, strict=False))
    if len(moves) < len(offsets):
        raise StartError(f"the Service range {new} is too small for {len(addresses)} Services")
    return moves


def check_pod_range(pods: IPv4Network, nodes: Iterable[Object]) -> None:
    """Raise ``StartError`` if a joined node has addresses in ``pods``."""
    for node in nodes:
        metadata, assigned = node["metadata"], (node.get("spec") or {}).get("podCIDR")
        if is_joined(node) and assigned and pods.overlaps(ip_network(assigned, strict=False)):
            raise StartError(f"podCIDR {pods} overlaps {assigned} of the node {metadata['name']}; set another range")


def was_partly_moved(stored: str, wanted: str, addresses: Mapping[str, list[str]]) -> bool:
    """Whether an earlier release has run with the ``wanted`` range, but has left the API's Service in the old range."""
    old, new = ip_network(stored), ip_network(wanted)
    used = [ip_address(text) for texts in addresses.values() for text in texts]
    return new[1] not in (old[1], *used) and any(address in new and address not in old for address in used)


def check_range_change(stored: Sequence[str], wanted: Sequence[str], addresses: Mapping[str, list[str]]) -> bool:
    """Whether the ``wanted`` ranges replace the ``stored`` ranges. Raises ``SettingChangeError``.

    ``addresses`` has the ClusterIPs of each Service.
    """
    change = ("serviceCIDR", ",".join(stored), ",".join(wanted))
    old_first, new_first = (str(ip_network(ranges[0])[1]) for ranges in (stored, wanted))
    if new_first != old_first:
        if new_first in addresses.get(API_SERVICE, ()):
            return False  # An earlier release has let the user move the API, and the stored range serves the rest.
        raise SettingChangeError(*change, f"pods reach the API at {old_first}, and Services keep their addresses")
    pairs = list(zip(map(ip_network, stored), map(ip_network, wanted), strict=False))
    stranded = [
        name
        for name, texts in addresses.items()
        if any(address in old and address not in new for address in map(ip_address, texts) for old, new in pairs)
    ]
    if stranded:
        reason = f"the new range lacks the addresses of {format_names(stranded)}"
        raise SettingChangeError(*change, reason, "start with that value and delete these Services first")
    return True
