"""The settings of the audit log."""

from dataclasses import dataclass

from orchestrator.apiserver.audit.policy import AuditPolicy
from orchestrator.apiserver.webhook_service import WebhookService


@dataclass(frozen=True, slots=True)
class LogSettings:
    """The settings of the log file. ``path`` "-" means standard output. A limit of 0 means no limit."""

    path: str
    max_megabytes: int = 100
    """The size at which the file is rotated."""
    max_backups: int = 0
    """How many old files are kept."""
    max_days: int = 0
    """How long old files are kept."""
    compress: bool = False


@dataclass(frozen=True, slots=True)
class WebhookSettings:
    """A service that gets the events in batches."""

    service: WebhookService
    buffer_size: int = 10_000
    """The most events that may wait to be sent. More are dropped, and their number is logged."""
    max_size: int = 400
    """The number of events in a batch."""
    max_wait_seconds: float = 30.0
    """How long an event waits for its batch to fill."""
    first_backoff_seconds: float = 10.0
    """The pause before a failed batch is sent again."""


@dataclass(frozen=True, slots=True)
class AuditSettings:
    """At least one of ``log`` and ``webhook`` gets the events."""

    policy: AuditPolicy
    log: LogSettings | None = None
    webhook: WebhookSettings | None = None
