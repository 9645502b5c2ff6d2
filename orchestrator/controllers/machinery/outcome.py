"""The earlier import path of ``framework.outcome``."""

from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after, retry
from orchestrator.controllers.framework.outcome import list_failed_writes as refusals

__all__ = ["DONE", "Outcome", "refusals", "requeue_after", "retry"]
