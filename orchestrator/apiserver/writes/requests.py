"""Splits a message into its requests, and combines their responses to the reply.

A message has one request, or the requests of one or many clients. Each is authorized, admitted and answered as if it
had come alone. Writes go to the queue together; other requests of a batch are served after its writes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import msgspec

from actors import ActorError, AskTimeout, Context, Refused
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorizer import Authorizer, attributes_of, is_restricted
from orchestrator.apiserver.call import Call, failure
from orchestrator.apiserver.dispatch import Handlers
from orchestrator.apiserver.fairness import Seats, Slot
from orchestrator.apiserver.served import resource_of
from orchestrator.apiserver.versions import in_requested_version
from orchestrator.apiserver.writes.delete_options import delete_options
from orchestrator.apiserver.writes.queue import Queue
from orchestrator.apiserver.writes.stages import Stages
from orchestrator.apiserver.writes.table import action_of, key_of
from orchestrator.apiserver.writes.write import Action, Answers, Plan, Write
from orchestrator.client.protocol import (
    MAX_BATCH_REQUESTS,
    ApiRequest,
    Batch,
    BatchReply,
    BatchRequest,
    Identity,
    Request,
    Response,
    Verb,
)

if TYPE_CHECKING:
    from orchestrator.apiserver.audit.audit import Audit
    from orchestrator.apiserver.flowcontrol.control import FlowControl

MANY = Identity("system:batch")
"""The identity whose concurrency slot a message from many clients takes. Each such client has at most one in
progress."""

T = TypeVar("T")


class Route(NamedTuple):
    """The facts that are the same for all requests of a client that differ only in the object's name."""

    resource: Resource
    action: Action | None
    """How the requests change the stored object; None if they write no object."""
    plan: Plan | None
    any_name: bool
    """Whether the client may do this to every object; else each name has to be authorized."""


Routes = dict[tuple[str, ...], Route]


class Requests:
    """Serves the request messages of one server. ``context`` belongs to the server's actor."""

    def __init__(
        self,
        context: Context,
        kinds: Catalog,
        authorizer: Authorizer,
        stages: Stages,
        queue: Queue,
        audit: Audit | None = None,
        flows: FlowControl | None = None,
    ) -> None:
        self._context = context
        self._kinds = kinds
        self._authorizer = authorizer
        self._stages = stages
        self._queue = queue
        self._audit = audit
        self._seats = Seats()
        self._flows = flows
        self.handlers: Handlers
        """The handlers of requests that write no object of their own. Set by the server: some of them submit writes
        here."""

    def one(self, message: ApiRequest) -> asyncio.Future[Response]:
        batch = Batch(message.identity, [message.request])
        if message.identity.remote and self._flows is not None:
            ticket = self._flows.ticket(message.identity, attributes_of(message.request))

            def named(responses: list[Response]) -> Response:
                return msgspec.structs.replace(responses[0], flow=ticket.uids)

            return self._serve(ticket, [batch], named, message)
        seat = self._seats.of(message.identity, message.request.verb)
        return self._serve(seat, [batch], lambda responses: responses[0], message)

    def many(self, message: BatchRequest) -> asyncio.Future[BatchReply]:
        """Serve a ``BatchRequest``. Raises ``Refused`` if its batches have more than ``MAX_BATCH_REQUESTS`` in
        total."""
        batches = message.batches
        count = sum([len(batch.requests) for batch in batches])
        if count > MAX_BATCH_REQUESTS:
            raise Refused("too-many", f"expected at most {MAX_BATCH_REQUESTS} requests, found {count}")
        seat = self._seats.of(batches[0].identity if len(batches) == 1 else MANY, Verb.UPDATE)

        def reply(responses: list[Response]) -> BatchReply:
            following = iter(responses)
            return BatchReply([[next(following) for _ in batch.requests] for batch in batches])

        return self._serve(seat, batches, reply, None)

    async def submit(self, call: Call, action: Action) -> Response:
        """Carry out a write that a handler needs to serve a request. It is authorized already."""
        plan = self._stages.plan(action, call.resource, call.subresource, call.verb)
        return (await self._submitted([Write(call, action, plan, call.key)], single=True))[0]

    async def submit_all(self, calls: Sequence[Call]) -> list[Response]:
        """Carry out several writes that a handler needs, all of one kind. They are authorized already."""
        return await self._submitted([self._write(call) for call in calls], single=False) if calls else []

    async def _submitted(self, writes: list[Write], *, single: bool) -> list[Response]:
        answers = Answers(len(writes), list, self._context.cause)
        for position, write in enumerate(writes):
            write.answers, write.position, write.single = answers, position, single
        self._queue.put(writes, single=single)
        return await answers.done

    def _write(self, call: Call) -> Write:
        action = action_of(call.resource, call.subresource, call.verb)
        assert action is not None
        plan = self._stages.plan(action, call.resource, call.subresource, call.verb)
        return Write(call, action, plan, key_of(call, action))

    def _serve(
        self, seat: Slot, batches: Sequence[Batch], make: Callable[[list[Response]], T], alone: ApiRequest | None
    ) -> asyncio.Future[T]:
        """``alone`` is the message itself if it carries a single request, otherwise None."""
        audit = self._audit
        records = None if audit is None else audit.begin(batches, None if alone is None else alone.origin)

        def reply(responses: list[Response]) -> T:  # A reference to ``answers`` would make each message cyclic garbage.
            seat.leave()
            if audit is not None and records is not None:
                audit.finish(records, responses)
            return make(responses)

        count = sum([len(batch.requests) for batch in batches])
        answers = Answers(count, reply, self._context.cause, seat.leave)
        answers.records = records
        if not count:
            answers.done.set_result(make([]))
        elif alone is not None and self._authorizer.waits(alone.identity):
            self._context.task(self._after_decision(seat, batches, answers, alone), "waits for a decision")
        elif seat.take_nowait():
            self._begin(batches, answers, alone)
        else:
            self._context.task(self._in_line(seat, batches, answers, alone), "waits for a slot")
        return answers.done

    async def _after_decision(
        self, seat: Slot, batches: Sequence[Batch], answers: Answers[Any], alone: ApiRequest
    ) -> None:
        try:
            await self._authorizer.prepare(alone.identity, [attributes_of(alone.request)])
        except errors.StatusError as error:
            answers.put(0, failure(error))
        except Exception as bug:
            self._context.log.exception("a request failed", target=str(alone.request.target))
            answers.put(0, failure(errors.internal(str(bug))))
        else:
            await self._in_line(seat, batches, answers, alone)

    async def _in_line(
        self, seat: Slot, batches: Sequence[Batch], answers: Answers[Any], alone: ApiRequest | None
    ) -> None:
        try:
            await seat.take()
        except errors.StatusError as error:
            for position in range(len(answers.responses)):
                answers.put(position, failure(error))
        else:
            self._begin(batches, answers, alone)

    def _begin(self, batches: Sequence[Batch], answers: Answers[Any], alone: ApiRequest | None) -> None:
        now = self._context.clock.time()
        writes: list[Write] = []
        others: list[tuple[int, Call]] = []
        refused: list[tuple[int, errors.StatusError]] = []
        position = 0
        for batch in batches:
            routes: Routes = {}
            for request in batch.requests:
                try:
                    found = self._routed(batch.identity, request, now, routes, alone)
                except errors.StatusError as error:
                    refused.append((position, error))
                except Exception as bug:
                    self._context.log.exception("a request failed", target=str(request.target))
                    refused.append((position, errors.internal(str(bug))))
                else:
                    if answers.records is not None:
                        (found.call if isinstance(found, Write) else found).record = answers.records[position]
                    if isinstance(found, Write):
                        found.position, found.actor = position, batch.actor
                        writes.append(found)
                    else:
                        others.append((position, found))
                position += 1
        for position, why in refused:
            answers.put(position, failure(why))
        if not others:
            self._put(writes, answers, alone)
        elif not writes:
            self._serve_others(others, answers)
        else:
            positions = [write.position for write in writes]

            def written(responses: list[Response]) -> None:
                for position, response in zip(positions, responses, strict=True):
                    answers.put(position, response)
                self._serve_others(others, answers)

            for index, write in enumerate(writes):
                write.position = index
            self._put(writes, Answers(len(writes), written, answers.trace), alone)

    def _put(self, writes: list[Write], answers: Answers[Any], alone: ApiRequest | None) -> None:
        single = alone is not None
        for write in writes:
            write.answers, write.single = answers, single
        self._queue.put(writes, single=single)

    def _routed(
        self, who: Identity, request: Request, now: float, routes: Routes, alone: ApiRequest | None
    ) -> Write | Call:
        """The write that a request asks for, or the call for a handler. Raises ``StatusError``."""
        target = request.target
        key = request.verb, target.group, target.version, target.resource, target.subresource, target.namespace
        route = routes.get(key)
        if route is None:
            route = routes[key] = self._route(who, request)
        call = Call(who, request, route.resource, now)
        if alone is not None:
            call.subscriber, call.tag = alone.subscriber, alone.tag
        if not route.any_name:
            self._authorizer.check(call)
        if route.action is None or route.plan is None:
            return call
        if request.verb is Verb.DELETE:
            options = delete_options(call)
            if options is not call.options:
                call.with_options(options)
        return Write(call, route.action, route.plan, key_of(call, route.action))

    def _route(self, who: Identity, request: Request) -> Route:
        resource = resource_of(self._kinds, request)
        subresource, verb = request.target.subresource, request.verb
        action = action_of(resource, subresource, verb)
        plan = None
        if action is not None:
            plan = self._stages.plan(action, resource, subresource, verb, restricted=is_restricted(who))
        return Route(resource, action, plan, self._authorizer.allows_any_name(who, request))

    def _serve_others(self, others: Sequence[tuple[int, Call]], answers: Answers[Any]) -> None:
        for position, call in others:
            self._context.task(self._handle(position, call, answers), "request")

    async def _handle(self, position: int, call: Call, answers: Answers[Any]) -> None:
        try:
            response = in_requested_version(call.resource, await self.handlers.of(call)(call))
        except errors.StatusError as error:
            response = failure(error)
        except AskTimeout:
            response = failure(errors.timeout("request did not complete within the allotted timeout"))
        except ActorError as gone:
            response = failure(errors.service_unavailable(str(gone)))
        except Exception as bug:
            self._context.log.exception("a request failed", target=str(call.request.target))
            response = failure(errors.internal(str(bug)))
        answers.put(position, response)
