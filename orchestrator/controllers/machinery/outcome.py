"""The earlier import path of ``framework.outcome``."""

from actors.deprecation.warning import warn_deprecated
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after, retry
from orchestrator.controllers.framework.outcome import list_failed_writes as refusals

warn_deprecated(__name__, "orchestrator.controllers")

__all__ = ["DONE", "Outcome", "refusals", "requeue_after", "retry"]
