"""Splits a message into its requests, and combines their responses to the reply.

A message has one request, or the requests of one or many clients. Each is authorized, admitted and answered as if it
had come alone. Writes go to the queue together; other requests of a batch are served after its writes.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from actors import ActorError, AskTimeout, Context, Refused
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.features.selection import Features
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of, is_node_restricted
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.call import Call, error_response
from orchestrator.apiserver.flowcontrol.fairness import ConcurrencyLimiter, ConcurrencySlot
from orchestrator.apiserver.handler_table import HandlerTable
from orchestrator.apiserver.reads.item_slices import omit_sent_items, send_items_ahead
from orchestrator.apiserver.resource_lookup import require_served, resolve_resource
from orchestrator.apiserver.versions import convert_response
from orchestrator.apiserver.writes.actions import compute_write_key, find_action
from orchestrator.apiserver.writes.delete_options import parse_delete_options
from orchestrator.apiserver.writes.queue import WriteQueue
from orchestrator.apiserver.writes.stages import WritePipeline
from orchestrator.apiserver.writes.write import ReplyBuilder, Write, WriteAction, WritePlan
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
    from orchestrator.apiserver.audit.audit import RequestAuditor
    from orchestrator.apiserver.flowcontrol.control import FlowControl

BATCH_IDENTITY = Identity("system:batch")
"""The identity whose concurrency slot a message from many clients takes. Each such client has at most one in
progress."""


class RequestRoute(NamedTuple):
    """The routing information that is the same for all requests of a client that differ only in the object's name."""

    resource: Resource
    action: WriteAction | None
    """How the requests change the stored object; None if they write no object."""
    plan: WritePlan | None
    allows_any_name: bool
    """Whether the client may do this to every object; else each name has to be authorized."""


Routes = dict[tuple[str, ...], RequestRoute]


class RequestDispatcher:
    """Serves the request messages of one server. ``context`` belongs to the server's actor."""

    def __init__(
        self,
        context: Context,
        kinds: ResourceCatalog,
        authorizer: Authorizer,
        stages: WritePipeline,
        queue: WriteQueue,
        audit: RequestAuditor | None,
        flows: FlowControl | None,
        features: Features,
    ) -> None:
        self._features = features
        self._context = context
        self._kinds = kinds
        self._authorizer = authorizer
        self._stages = stages
        self._queue = queue
        self._audit = audit
        self._seats = ConcurrencyLimiter()
        self._flow_control = flows
        self.handlers: HandlerTable
        """The handlers of requests that write no object of their own. Set by the server: some of them submit writes
        here."""

    def serve_request(self, message: ApiRequest) -> asyncio.Future[Response]:
        batch = Batch(message.identity, [message.request])
        if message.identity.remote and self._flow_control is not None:
            ticket = self._flow_control.classify_request(message.identity, attributes_of(message.request))

            def attach_flow_uids(responses: list[Response]) -> Response:
                return msgspec.structs.replace(omit_sent_items(message, responses[0]), flow=ticket.uids)

            return self._serve_message(ticket, [batch], attach_flow_uids, message)
        seat = self._seats.create_seat(message.identity, message.request.verb)
        return self._serve_message(seat, [batch], lambda responses: omit_sent_items(message, responses[0]), message)

    def serve_batch_request(self, message: BatchRequest) -> asyncio.Future[BatchReply]:
        """Serve a ``BatchRequest``. Raises ``Refused`` if its batches have more than ``MAX_BATCH_REQUESTS`` in
        total."""
        batches = message.batches
        count = sum([len(batch.requests) for batch in batches])
        if count > MAX_BATCH_REQUESTS:
            raise Refused("too-many", f"expected at most {MAX_BATCH_REQUESTS} requests, found {count}")
        seat = self._seats.create_seat(batches[0].identity if len(batches) == 1 else BATCH_IDENTITY, Verb.UPDATE)

        def build_reply(responses: list[Response]) -> BatchReply:
            remaining = iter(responses)
            return BatchReply([[next(remaining) for _ in batch.requests] for batch in batches])

        return self._serve_message(seat, batches, build_reply, None)

    async def submit(self, call: Call, action: WriteAction) -> Response:
        """Carry out a write that a handler needs to serve a request. It is authorized already."""
        plan = self._stages.get_plan(action, call.resource, call.subresource, call.verb)
        return (await self._enqueue_and_wait([Write(call, action, plan, call.key)], single=True))[0]

    async def submit_all(self, calls: Sequence[Call]) -> list[Response]:
        """Carry out several writes that a handler needs, all of one kind. They are authorized already."""
        return await self._enqueue_and_wait([self._build_write(call) for call in calls], single=False) if calls else []

    async def _enqueue_and_wait(self, writes: list[Write], *, single: bool) -> list[Response]:
        collector = ReplyBuilder(len(writes), list, self._context.cause)
        for position, write in enumerate(writes):
            write.collector, write.position, write.single = collector, position, single
        self._queue.put(writes, single=single)
        return await collector.done

    def _build_write(self, call: Call) -> Write:
        action = find_action(call.resource, call.subresource, call.verb)
        assert action is not None
        restricted = is_node_restricted(call.identity)
        plan = self._stages.get_plan(action, call.resource, call.subresource, call.verb, restricted=restricted)
        return Write(call, action, plan, compute_write_key(call, action))

    def _serve_message[T](
        self,
        seat: ConcurrencySlot,
        batches: Sequence[Batch],
        build_result: Callable[[list[Response]], T],
        single_message: ApiRequest | None,
    ) -> asyncio.Future[T]:
        """Take a concurrency slot for a message and dispatch its requests. ``single_message`` is the message itself if
        it carries a single request, otherwise None."""
        audit = self._audit
        records = (
            None
            if audit is None
            else audit.begin_records(batches, None if single_message is None else single_message.origin)
        )

        def finish_message(responses: list[Response]) -> T:  # Using ``collector`` here would create a cycle.
            seat.release()
            if audit is not None and records is not None:
                audit.finish_records(records, responses)
            return build_result(responses)

        count = sum([len(batch.requests) for batch in batches])
        collector = ReplyBuilder(count, finish_message, self._context.cause, seat.release)
        collector.records = records
        if not count:
            collector.done.set_result(build_result([]))
        elif single_message is not None and self._authorizer.needs_prefetch(single_message.identity):
            self._context.task(
                self._authorize_then_dispatch(seat, batches, collector, single_message), "waits for a decision"
            )
        elif seat.take_nowait():
            self._dispatch_requests(batches, collector, single_message)
        else:
            self._context.task(
                self._wait_for_slot_then_dispatch(seat, batches, collector, single_message), "waits for a slot"
            )
        return collector.done

    async def _authorize_then_dispatch(
        self, seat: ConcurrencySlot, batches: Sequence[Batch], collector: ReplyBuilder[Any], single_message: ApiRequest
    ) -> None:
        try:
            await self._authorizer.prefetch_decisions(single_message.identity, [attributes_of(single_message.request)])
        except errors.StatusError as error:
            collector.put(0, error_response(error))
        except Exception as bug:
            self._context.log.exception("a request failed", target=str(single_message.request.target))
            collector.put(0, error_response(errors.internal(str(bug))))
        else:
            await self._wait_for_slot_then_dispatch(seat, batches, collector, single_message)

    async def _wait_for_slot_then_dispatch(
        self,
        seat: ConcurrencySlot,
        batches: Sequence[Batch],
        collector: ReplyBuilder[Any],
        single_message: ApiRequest | None,
    ) -> None:
        try:
            await seat.take()
        except errors.StatusError as error:
            for position in range(len(collector.responses)):
                collector.put(position, error_response(error))
        else:
            self._dispatch_requests(batches, collector, single_message)

    def _dispatch_requests(
        self, batches: Sequence[Batch], collector: ReplyBuilder[Any], single_message: ApiRequest | None
    ) -> None:
        now = self._context.clock.time()
        writes: list[Write] = []
        handler_calls: list[tuple[int, Call]] = []
        failures: list[tuple[int, errors.StatusError]] = []
        position = 0
        for batch in batches:
            routes: Routes = {}
            for request in batch.requests:
                try:
                    route = self._get_route(batch.identity, request, routes)
                    call = Call(batch.identity, request, route.resource, now)
                    if collector.records is not None:
                        call.record = collector.records[position]
                    routed = self._route_call(call, route, single_message)
                except errors.StatusError as error:
                    failures.append((position, error))
                except Exception as bug:
                    self._context.log.exception("a request failed", target=str(request.target))
                    failures.append((position, errors.internal(str(bug))))
                else:
                    if isinstance(routed, Write):
                        routed.position, routed.actor = position, batch.actor
                        writes.append(routed)
                    else:
                        handler_calls.append((position, routed))
                position += 1
        for position, routing_error in failures:
            collector.put(position, error_response(routing_error))
        if not handler_calls:
            self._enqueue_writes(writes, collector, single_message)
        elif not writes:
            self._start_handlers(handler_calls, collector, single_message)
        else:
            positions = [write.position for write in writes]

            def on_writes_done(responses: list[Response]) -> None:
                for position, response in zip(positions, responses, strict=True):
                    collector.put(position, response)
                self._start_handlers(handler_calls, collector, single_message)

            for index, write in enumerate(writes):
                write.position = index
            self._enqueue_writes(writes, ReplyBuilder(len(writes), on_writes_done, collector.trace), single_message)

    def _enqueue_writes(
        self, writes: list[Write], collector: ReplyBuilder[Any], single_message: ApiRequest | None
    ) -> None:
        single = single_message is not None
        for write in writes:
            write.collector, write.single = collector, single
        self._queue.put(writes, single=single)

    def _get_route(self, identity: Identity, request: Request, routes: Routes) -> RequestRoute:
        target = request.target
        key = request.verb, target.group, target.version, target.resource, target.subresource, target.namespace
        route = routes.get(key)
        if route is None:
            route = routes[key] = self._resolve_route(identity, request)
        return route

    def _route_call(self, call: Call, route: RequestRoute, single_message: ApiRequest | None) -> Write | Call:
        """Authorize a call. Returns its write, or the call itself if a handler serves it. Raises ``StatusError``."""
        if single_message is not None:
            call.subscriber, call.tag = single_message.subscriber, single_message.tag
        if not route.allows_any_name or call.record is not None:
            self._authorizer.authorize_call(call)
        if route.action is None or route.plan is None:
            return call
        if call.verb is Verb.DELETE:
            options = parse_delete_options(call)
            if options is not call.options:
                call.replace_options(options)
        write = Write(call, route.action, route.plan, compute_write_key(call, route.action))
        if call.options.dry_run and write.wants_reasons:
            write.hidden_owners = _list_hidden_owners(self._authorizer, call)
        return write

    def _resolve_route(self, identity: Identity, request: Request) -> RequestRoute:
        require_served(self._features, identity, request)
        resource = resolve_resource(self._kinds, request)
        subresource, verb = request.target.subresource, request.verb
        action = find_action(resource, subresource, verb)
        plan = None
        if action is not None:
            plan = self._stages.get_plan(action, resource, subresource, verb, restricted=is_node_restricted(identity))
        return RequestRoute(resource, action, plan, self._authorizer.allows_any_name(identity, request))

    def _start_handlers(
        self, handler_calls: Sequence[tuple[int, Call]], collector: ReplyBuilder[Any], single_message: ApiRequest | None
    ) -> None:
        for position, call in handler_calls:
            self._context.task(self._run_handler(position, call, collector, single_message), "request")

    async def _run_handler(
        self, position: int, call: Call, collector: ReplyBuilder[Any], single_message: ApiRequest | None
    ) -> None:
        try:
            response = await convert_response(call.resource, await self.handlers.select_handler(call)(call))
            if single_message is not None and response.items:
                # The audit log may record the items afterwards.
                await send_items_ahead(single_message, response.items if self._audit is None else response.items.copy())
        except errors.StatusError as error:
            response = error_response(error)
        except AskTimeout:
            response = error_response(errors.timeout("request did not complete within the allotted timeout"))
        except ActorError as actor_error:
            response = error_response(errors.service_unavailable(str(actor_error)))
        except Exception as bug:
            self._context.log.exception("a request failed", target=str(call.request.target))
            response = error_response(errors.internal(str(bug)))
        collector.put(position, response)


def _list_hidden_owners(authorizer: Authorizer, call: Call) -> tuple[str, ...]:
    """The kinds that a reason for ``podium why`` must not name: Kubernetes' errors name no object of these kinds, and
    the caller is not known to have the permission to list them."""
    kinds = (
        ("", "limitrange", call.namespace),
        ("admissionregistration.k8s.io", "mutatingwebhookconfiguration", ""),
        ("admissionregistration.k8s.io", "validatingwebhookconfiguration", ""),
    )
    return tuple(
        f"{kind}/"
        for group, kind, namespace in kinds
        if authorizer.allows(call.identity, RequestAttributes("list", group, "v1", f"{kind}s", "", namespace)) is None
    )
