"""Completes replies that end with an alias: most programs ask for addresses and follow no CNAME themselves."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from dnslib import QTYPE, DNSError, DNSRecord

from orchestrator.dns.answer import answer
from orchestrator.dns.zone import Zone

MAX_ALIASES = 8
"""The maximum length of a CNAME chain that is followed. A longer chain is probably a loop."""

Ask = Callable[[bytes], Awaitable[bytes | None]]


def open_alias(reply: DNSRecord) -> str:
    """The target of a final CNAME record for which the reply has no address; "" if the reply is complete."""
    if QTYPE[reply.q.qtype] not in ("A", "AAAA") or not reply.rr or QTYPE[reply.rr[-1].rtype] != "CNAME":
        return ""
    return str(reply.rr[-1].rdata)


async def complete(reply: DNSRecord, zone: Zone, domain: str, ask: Ask) -> None:
    """Follow the reply's CNAME chain and add each target's records, from the cluster's ``zone`` or from ``ask``."""
    for _ in range(MAX_ALIASES):
        name = open_alias(reply)
        if not name:
            return
        query = DNSRecord.question(name, QTYPE[reply.q.qtype])
        found = answer(query, zone, domain)
        if found is None:
            packed = await ask(query.pack())
            if packed is None:
                return
            try:
                found = DNSRecord.parse(packed)
            except DNSError:
                return
        if not found.rr:
            return
        reply.add_answer(*found.rr)
