"""Completes replies that end with an alias: most programs ask for addresses and follow no CNAME themselves."""

from collections.abc import Awaitable, Callable

from dns.rdatatype import RdataType

from orchestrator.network.dns.messages import ADDRESS_TYPES, Question, Record, Reply
from orchestrator.network.dns.resolver import MAX_ALIASES, resolve_question
from orchestrator.network.dns.zone import Zone

QueryUpstream = Callable[[Question], Awaitable[list[Record]]]


def find_unresolved_cname(reply: Reply) -> str:
    """The target of a final CNAME record for which the reply has no address; "" if the reply is complete."""
    if reply.question.type not in ADDRESS_TYPES or not reply.answers or reply.answers[-1].type != RdataType.CNAME:
        return ""
    return reply.answers[-1].data.removesuffix(".")


async def follow_cnames(reply: Reply, zone: Zone, domain: str, query_upstream: QueryUpstream) -> None:
    """Follow the reply's CNAME chain and add each target's records, from the cluster's ``zone`` or from
    ``query_upstream``."""
    for _ in range(MAX_ALIASES):
        name = find_unresolved_cname(reply)
        if not name:
            return
        question = Question(name, reply.question.type)
        target_reply = resolve_question(question, zone, domain)
        answers = await query_upstream(question) if target_reply is None else target_reply.answers
        if not answers:
            return
        reply.answers += answers
