"""Ends UDP flows that the kernel still sends to an endpoint which its Service has lost.

The kernel chooses the endpoint at the first packet of a flow, so a client that keeps its source port would never reach
another endpoint.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterable

from orchestrator.network.proxy.service_ports import Endpoint, Frontend


async def end_flows(stale_flows: Iterable[tuple[Frontend, Endpoint]]) -> None:
    """Delete the conntrack entries of the flows to these endpoints. Raises ``OSError`` if the kernel refuses."""
    await asyncio.to_thread(_delete_conntrack_entries, stale_flows)


def _delete_conntrack_entries(stale_flows: Iterable[tuple[Frontend, Endpoint]]) -> None:
    from pyroute2.netlink.exceptions import NetlinkError

    families: dict[int, list[tuple[Frontend, Endpoint]]] = {}
    for flow in stale_flows:
        families.setdefault(socket.AF_INET6 if ":" in flow[0].address else socket.AF_INET, []).append(flow)
    try:
        for family, family_flows in families.items():
            _delete_family_entries(family, family_flows)
    except NetlinkError as error:
        raise OSError(error.code, f"flows of UDP: {error}") from error


def _delete_family_entries(family: int, stale_flows: Iterable[tuple[Frontend, Endpoint]]) -> None:
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTAttrTuple, NFCTSocket

    with NFCTSocket(nfgen_family=family) as conntrack:
        for frontend, endpoint in stale_flows:
            request_tuple = NFCTAttrTuple(family, daddr=frontend.address, proto=socket.IPPROTO_UDP, dport=frontend.port)
            for flow in list(conntrack.dump(tuple_orig=request_tuple)):
                reply_tuple = NFCTAttrTuple.from_netlink(family, flow.get_attr("CTA_TUPLE_REPLY"))
                if (reply_tuple.saddr, reply_tuple.sport) == (endpoint.address, endpoint.port):
                    original_tuple = NFCTAttrTuple.from_netlink(family, flow.get_attr("CTA_TUPLE_ORIG"))
                    conntrack.entry("del", tuple_orig=original_tuple)
