"""The earlier import path of ``framework.outcome``."""

from actors.deprecation.modules import deprecate_names

deprecate_names(
    __name__,
    DONE="orchestrator.controllers.DONE",
    Outcome="orchestrator.controllers.Outcome",
    refusals="orchestrator.controllers.framework.outcome.list_failed_writes",
    requeue_after="orchestrator.controllers.requeue_after",
    retry="orchestrator.controllers.retry",
)
