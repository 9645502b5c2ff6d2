"""Ends UDP flows that the kernel still sends to an endpoint which its Service has lost.

The kernel chooses the endpoint at the first packet of a flow, so a client that keeps its source port would never reach
another endpoint.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterable

from orchestrator.proxy.portals import Endpoint, Front


async def end_flows(lost: Iterable[tuple[Front, Endpoint]]) -> None:
    """Delete the conntrack entries of the flows to these endpoints. Raises ``OSError`` if the kernel refuses."""
    await asyncio.to_thread(_end_flows, lost)


def _end_flows(lost: Iterable[tuple[Front, Endpoint]]) -> None:
    from pyroute2.netlink.exceptions import NetlinkError

    families: dict[int, list[tuple[Front, Endpoint]]] = {}
    for one in lost:
        families.setdefault(socket.AF_INET6 if ":" in one[0].address else socket.AF_INET, []).append(one)
    try:
        for family, ones in families.items():
            _end_family(family, ones)
    except NetlinkError as error:
        raise OSError(error.code, f"flows of UDP: {error}") from error


def _end_family(family: int, lost: Iterable[tuple[Front, Endpoint]]) -> None:
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTAttrTuple, NFCTSocket

    with NFCTSocket(nfgen_family=family) as flows:
        for front, endpoint in lost:
            sent = NFCTAttrTuple(family, daddr=front.address, proto=socket.IPPROTO_UDP, dport=front.port)
            for flow in list(flows.dump(tuple_orig=sent)):
                answered = NFCTAttrTuple.from_netlink(family, flow.get_attr("CTA_TUPLE_REPLY"))
                if (answered.saddr, answered.sport) == (endpoint.address, endpoint.port):
                    found = NFCTAttrTuple.from_netlink(family, flow.get_attr("CTA_TUPLE_ORIG"))
                    flows.entry("del", tuple_orig=found)
