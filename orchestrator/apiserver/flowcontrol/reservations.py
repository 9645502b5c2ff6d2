"""Authorizes a write before the HTTP server reads its body, and holds a concurrency slot while the body arrives."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of
from orchestrator.apiserver.flowcontrol.control import FlowControl, FlowTicket
from orchestrator.apiserver.frontend_messages import Authorized, AuthorizeWrite

RESERVATION_SECONDS = 120.0
"""The time after which a seat is released without a message, because the HTTP server may have crashed."""


class WriteAuthorizer:
    """Handles ``AuthorizeWrite`` and ``ReleaseSeat``. If ``flows`` is None, flow control is disabled."""

    def __init__(self, authorizer: Authorizer, flows: FlowControl | None) -> None:
        self._authorizer = authorizer
        self._flows = flows
        self._expiry_timers: dict[int, asyncio.TimerHandle] = {}
        """The timer of each reservation, including those that still wait for their seat."""
        self._tickets: dict[int, FlowTicket] = {}

    def authorize_write(self, message: AuthorizeWrite) -> Coroutine[Any, Any, Authorized]:
        """Register the reservation at once, so that a ``ReleaseSeat`` right behind the message finds it."""
        if message.seat:
            timer = asyncio.get_running_loop().call_later(RESERVATION_SECONDS, self.release_seat, message.seat)
            self._expiry_timers[message.seat] = timer
        return self._decide(message)

    def release_seat(self, seat: int) -> None:
        if (timer := self._expiry_timers.pop(seat, None)) is not None:
            timer.cancel()
        if (ticket := self._tickets.pop(seat, None)) is not None:
            ticket.release()

    async def _decide(self, message: AuthorizeWrite) -> Authorized:
        attributes, ticket = attributes_of(message.request), None
        try:
            if self._flows is not None:
                await self._flows.start()
                ticket = self._flows.classify_request(message.identity, attributes)
            reply = await self._authorizer.build_reply(message.identity, attributes)
            if reply.status is None and ticket is not None and message.seat:
                await self._hold_seat(message.seat, ticket)
        except errors.StatusError as error:
            reply = Authorized(error.status)
        return Authorized(reply.status, None if ticket is None else ticket.uids, reply.decision)

    async def _hold_seat(self, seat: int, ticket: FlowTicket) -> None:
        await ticket.take()
        self._tickets[seat] = ticket
        if seat not in self._expiry_timers:  # The client disconnected while the request waited.
            self.release_seat(seat)
