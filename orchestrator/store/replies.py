"""Converts the results of proposals and lease renewals to replies, or to ``Refused`` errors."""

import asyncio
from collections.abc import Callable
from typing import Any

from actors import Refused
from orchestrator.store.mvcc.machine import ApplyResult, CommandDenied
from orchestrator.store.protocol import LeaseReply
from orchestrator.store.replication.member import ProposalFailure

FAILURES = {
    ProposalFailure.UNKNOWN: ("unknown", "the leader of the store was lost over it: it may or may not have happened"),
    ProposalFailure.UNAVAILABLE: (
        "unavailable",
        "no leader of the store can be reached, and it has not happened: try again",
    ),
    ProposalFailure.FULL: ("full", "the disk is full, and it has not happened: free some space"),
    ProposalFailure.STALLED: ("unknown", "the disk is full, and it may or may not happen: free some space"),
}
"""The code and the message of each failure."""


def future_callback[T](future: asyncio.Future[T]) -> Callable[[T], None]:
    """A callback that sets the result of ``future``, unless the caller has gone."""

    def set_result(result: T) -> None:
        if not future.done():
            future.set_result(result)

    return set_result


def resolve_proposal(reply: asyncio.Future[Any], result: ApplyResult | ProposalFailure) -> None:
    """Complete ``reply`` with the reply to a proposal or with ``Refused``, unless the caller has gone."""
    if reply.done():
        return
    if isinstance(result, ProposalFailure):
        reply.set_exception(Refused(*FAILURES[result]))
    elif isinstance(result.reply, CommandDenied):
        reply.set_exception(Refused(result.reply.code, result.reply.message))
    else:
        reply.set_result(result.reply)


async def await_keep_alive_reply(lease_id: int, future: asyncio.Future[int | None]) -> LeaseReply:
    """The reply to a lease renewal. Raises ``Refused``.

    The result of ``future`` is in milliseconds; 0: no such lease; None: no leader.
    """
    ttl = await future
    if ttl is None:
        raise Refused("unavailable", "no leader of the store can be reached: try again")
    if ttl == 0:
        raise Refused("lease", f"there is no lease {lease_id}: it expired or was revoked")
    return LeaseReply(lease_id, ttl / 1000)
