"""The earlier import path of ``framework.keys``."""

from actors.deprecation.modules import deprecate_names

deprecate_names(
    __name__,
    Watched="orchestrator.controllers.WatchedKind",
    own_keys="orchestrator.controllers.own_keys",
    owner_key="orchestrator.controllers.framework.keys.owner_key",
    owner_keys="orchestrator.controllers.owner_keys",
    workload_keys="orchestrator.controllers.framework.keys.workload_keys",
)
