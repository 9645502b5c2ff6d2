"""Follows the requests of a server from their arrival to their answer, and writes their events."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from urllib.parse import urlencode

from actors import Context
from orchestrator.api.custom.catalog import Catalog
from orchestrator.apiserver.audit.event import Outcome, Record, line
from orchestrator.apiserver.audit.log import AuditLog, Line
from orchestrator.apiserver.audit.policy import Level
from orchestrator.apiserver.audit.settings import AuditSettings
from orchestrator.apiserver.audit.stages import COMPLETE, RECEIVED, STARTED
from orchestrator.apiserver.audit.webhook import AuditWebhook
from orchestrator.apiserver.authorizer import Authorizer, attributes_of, attributes_of_target
from orchestrator.apiserver.door_messages import Report
from orchestrator.apiserver.outbound import Outbound
from orchestrator.apiserver.rbac import Attributes
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Batch, Identity, Origin, Request, Response, Verb

COMPONENT = "podium"
"""The user agent of components in the cluster's own processes."""
DECISION = "authorization.k8s.io/decision"
REASON = "authorization.k8s.io/reason"


class Audit:
    """The audit logging of one server. ``context`` belongs to the server's actor; ``outbound`` calls the audit
    webhook."""

    def __init__(
        self,
        settings: AuditSettings,
        context: Context,
        kinds: Catalog,
        authorizer: Authorizer,
        new_id: Callable[[], str],
        outbound: Outbound,
    ) -> None:
        self._policy = settings.policy
        self._clock = context.clock
        self._kinds = kinds
        self._authorizer = authorizer
        self._new_id = new_id
        self._log = AuditLog(settings.log, context.clock.time) if settings.log else None
        self._webhook = AuditWebhook(settings.webhook, outbound, context) if settings.webhook else None
        self._sinks: tuple[Callable[[Line], None], ...] = tuple(sink.put for sink in (self._log, self._webhook) if sink)

    async def close(self) -> None:
        """Flush the buffered events to the log and the webhook."""
        if self._log is not None:
            await asyncio.to_thread(self._log.close)
        if self._webhook is not None:
            await self._webhook.close()

    # Requests to the server

    def begin(self, batches: Sequence[Batch], origin: Origin | None) -> list[Record | None]:
        """Start an audit record for each request; None where the policy records nothing. ``origin`` is the source of an
        HTTPS request."""
        return [self._begin(batch.identity, request, origin) for batch in batches for request in batch.requests]

    def _begin(self, who: Identity, request: Request, origin: Origin | None) -> Record | None:
        asked = attributes_of(request)
        caller = who if origin is None else origin.impersonator or who
        wanted = self._policy.decide(caller, asked)
        if wanted.level == Level.None_:
            return None
        origin = origin or Origin(self._new_id(), _uri(request), agent=COMPONENT, received=self._clock.time())
        record = Record(wanted, who, asked, origin, request.body, {})
        self._put(record, RECEIVED)
        return record

    def finish(self, records: Sequence[Record | None], responses: Sequence[Response]) -> None:
        for record, response in zip(records, responses, strict=True):
            if record is not None:
                self._decided(record, record.who)
                stage = STARTED if record.asked.verb == Verb.WATCH else COMPLETE
                self._put(record, stage, self._outcome(record, response))

    def _outcome(self, record: Record, response: Response) -> Outcome:
        asked = record.asked
        resource = self._kinds.resource(asked.group, asked.version, asked.resource)
        if resource is None:
            return Outcome(response.code, response=response)
        return Outcome(response.code, None, response, resource.kind, resource.api_version)

    def _decided(self, record: Record, who: Identity | None) -> None:
        """Note why the request was allowed or forbidden."""
        if who is None:
            return
        reason = self._authorizer.allows(who, record.asked)
        against = self._authorizer.reason_against(who, record.asked) if reason is None else reason
        record.annotations |= {DECISION: "forbid" if reason is None else "allow", REASON: against}

    @staticmethod
    def annotate(write: Write, response: Response | None = None) -> None:
        """Add the audit annotations of admission to the record of the write. This is an ``Auditor``."""
        record = write.call.record
        if record is not None and write.annotations:
            record.annotations |= write.annotations

    # Requests that the HTTPS front end answers

    def report(self, message: Report) -> None:
        """Record a stage of an HTTPS request that did not reach this server: a request for a non-resource path or a
        stream, or one that the front end refused."""
        target = message.target
        asked = attributes_of_target(message.verb, target) if target else Attributes(message.verb, path=message.path)
        who = message.identity
        wanted = self._policy.decide(message.origin.impersonator or who, asked)
        if wanted.level == Level.None_:
            return
        record = Record(wanted, who, asked, message.origin, b"", {})
        if message.stage == RECEIVED:
            self._put(record, RECEIVED)
            return
        self._decided(record, who)
        self._put(record, message.stage, Outcome(message.code, message.status))

    def _put(self, record: Record, stage: str, outcome: Outcome | None = None) -> None:
        if stage not in record.wanted.omitted:
            event = line(record, stage, self._clock.time(), outcome)
            for put in self._sinks:
                put(event)


def _uri(request: Request) -> str:
    """The HTTP URI that is equivalent to the request."""
    target, options = request.target, request.options
    parts = ["apis", target.group, target.version] if target.group else ["api", target.version]
    if target.namespace:
        parts += ["namespaces", target.namespace]
    parts += [part for part in (target.resource, target.name, target.subresource) if part]
    query = {
        "labelSelector": options.label_selector,
        "fieldSelector": options.field_selector,
        "watch": "true" if request.verb == Verb.WATCH else "",
    }
    text = urlencode({key: value for key, value in query.items() if value})
    return f"/{'/'.join(parts)}{'?' if text else ''}{text}"
