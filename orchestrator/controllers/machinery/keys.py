"""The earlier import path of ``framework.keys``."""

from actors.deprecation.warning import warn_deprecated
from orchestrator.controllers.framework.keys import WatchedKind as Watched
from orchestrator.controllers.framework.keys import own_keys, owner_key, owner_keys, workload_keys

warn_deprecated(__name__, "orchestrator.controllers")

__all__ = ["Watched", "own_keys", "owner_key", "owner_keys", "workload_keys"]
