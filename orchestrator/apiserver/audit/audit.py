"""Follows the requests of a server from their arrival to their response, and writes their events."""

import asyncio
from collections.abc import Callable, Sequence
from http import HTTPStatus
from urllib.parse import urlencode

from actors import Context
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apiserver.audit.event import AuditOutcome, AuditRecord, make_event_encoder
from orchestrator.apiserver.audit.log import AuditLog, EventEncoder
from orchestrator.apiserver.audit.losses import AUDIT_LOSS, LostEvents, build_reporter
from orchestrator.apiserver.audit.policy import AuditLevel
from orchestrator.apiserver.audit.settings import AuditSettings
from orchestrator.apiserver.audit.stages import COMPLETE, RECEIVED, STARTED
from orchestrator.apiserver.audit.webhook import AuditWebhook
from orchestrator.apiserver.authorization.authorizer import attributes_of, attributes_of_target
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import ReportAuditStage
from orchestrator.apiserver.outbound import OutboundClient
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Batch, Identity, Request, RequestOrigin, Response, Verb
from orchestrator.health import BackgroundWork

COMPONENT = "podium"
"""The user agent of components in the cluster's own processes."""
LOG_WRITING = BackgroundWork(
    "audit-log",
    "audit events are not written to the audit log",
    "check the space and the permissions of the file's directory",
    min_seconds=0,
)


class RequestAuditor:
    """The audit logging of one server. ``context`` belongs to the server's actor; ``outbound`` calls the audit
    webhook."""

    def __init__(
        self,
        settings: AuditSettings,
        context: Context,
        kinds: ResourceCatalog,
        new_id: Callable[[], str],
        outbound: OutboundClient,
    ) -> None:
        self._policy = settings.policy
        self._clock = context.clock
        self._kinds = kinds
        self._new_id = new_id
        self._lost = lost = LostEvents(build_reporter(AUDIT_LOSS))
        self._log = (
            AuditLog(settings.log, context.clock.time, build_reporter(LOG_WRITING), lost) if settings.log else None
        )
        self._webhook = AuditWebhook(settings.webhook, outbound, context, lost) if settings.webhook else None
        self._sinks: tuple[Callable[[EventEncoder], None], ...] = tuple(
            sink.put for sink in (self._log, self._webhook) if sink
        )

    async def close(self) -> None:
        """Flush the buffered events to the log and the webhook."""
        try:
            if self._log is not None:
                await asyncio.to_thread(self._log.close)
        finally:
            if self._webhook is not None:
                await self._webhook.close()
            self._lost.flush()

    # Requests to the server

    def begin_records(self, batches: Sequence[Batch], origin: RequestOrigin | None) -> list[AuditRecord | None]:
        """Start an audit record for each request; None where the policy records nothing. ``origin`` is the source of an
        HTTPS request."""
        return [self._begin_record(batch.identity, request, origin) for batch in batches for request in batch.requests]

    def _begin_record(self, identity: Identity, request: Request, origin: RequestOrigin | None) -> AuditRecord | None:
        attributes = attributes_of(request)
        caller = identity if origin is None else origin.impersonator or identity
        decision = self._policy.decide(caller, attributes)
        if decision.level == AuditLevel.None_:
            return None
        origin = origin or RequestOrigin(
            self._new_id(), _build_request_uri(request), agent=COMPONENT, received=self._clock.time()
        )
        record = AuditRecord(decision, identity, attributes, origin, request.body, {})
        if request.options.max_bytes:  # A list that turns out to be large is sent again, and is recorded then.
            record.is_tentative = True
        else:
            self._emit_event(record, RECEIVED)
        return record

    def finish_records(self, records: Sequence[AuditRecord | None], responses: Sequence[Response]) -> None:
        for record, response in zip(records, responses, strict=True):
            if record is not None and not (
                record.is_tentative and response.code == HTTPStatus.REQUEST_ENTITY_TOO_LARGE
            ):
                if record.is_tentative:
                    self._emit_event(record, RECEIVED)
                stage = STARTED if record.attributes.verb == Verb.WATCH else COMPLETE
                self._emit_event(record, stage, self._build_outcome(record, response))

    def _build_outcome(self, record: AuditRecord, response: Response) -> AuditOutcome:
        attributes = record.attributes
        resource = self._kinds.resource(attributes.group, attributes.version, attributes.resource)
        if resource is None:
            return AuditOutcome(response.code, response=response)
        return AuditOutcome(response.code, None, response, resource.kind, resource.api_version)

    @staticmethod
    def add_admission_annotations(write: Write, response: Response | None = None) -> None:
        """Add the audit annotations of admission to the record of the write. This is an ``Auditor``."""
        record = write.call.record
        if record is not None and write.annotations:
            record.annotations |= write.annotations

    # Requests that the HTTPS front end answers

    def record_reported_stage(self, message: ReportAuditStage) -> None:
        """Record a stage of an HTTPS request that did not reach this server: a request for a non-resource path or a
        stream, or one that the front end refused."""
        target = message.target
        attributes = (
            attributes_of_target(message.verb, target) if target else RequestAttributes(message.verb, path=message.path)
        )
        identity = message.identity
        decision = self._policy.decide(message.origin.impersonator or identity, attributes)
        if decision.level == AuditLevel.None_:
            return
        record = AuditRecord(decision, identity, attributes, message.origin, b"", {})
        if message.stage == RECEIVED:
            self._emit_event(record, RECEIVED)
            return
        if message.decision is not None:
            record.annotate_access(message.decision)
        self._emit_event(record, message.stage, AuditOutcome(message.code, message.status))

    def _emit_event(self, record: AuditRecord, stage: str, outcome: AuditOutcome | None = None) -> None:
        if stage not in record.decision.omitted_stages:
            event = make_event_encoder(record, stage, self._clock.time(), outcome)
            for put in self._sinks:
                put(event)


def _build_request_uri(request: Request) -> str:
    """The HTTP URI that is equivalent to the request."""
    options = request.options
    query = {
        "labelSelector": options.label_selector,
        "fieldSelector": options.field_selector,
        "watch": "true" if request.verb == Verb.WATCH else "",
    }
    text = urlencode({key: value for key, value in query.items() if value})
    return f"{request.target.path}{'?' if text else ''}{text}"
