"""The earlier import path of ``framework.keys``."""

from orchestrator.controllers.framework.keys import WatchedKind as Watched
from orchestrator.controllers.framework.keys import own_keys, owner_key, owner_keys, workload_keys

__all__ = ["Watched", "own_keys", "owner_key", "owner_keys", "workload_keys"]
