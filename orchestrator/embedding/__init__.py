"""A cluster inside a program: started with ``async with``, used from Python, in real or virtual time.

In reading order:

- ``cluster`` (the public ``Cluster``), ``verbs`` (its methods), ``runtime`` (the wiring that it holds), ``blocking``
  and ``proxies/`` (for code on another thread)
- ``fields``, ``kind_names``, ``manifests``, ``goal``, ``watching``, ``errors``, ``objects/`` (arguments and results)
- ``wait_pauses`` (when a wait looks again), ``unmet``, ``evidence``, ``diagnosis`` (explain a failed wait or an object)
- ``https_setup``, ``https_server``, ``request_log``, ``webhooks``, ``blocked_loop`` (for HTTPS clients),
  ``containers/`` (logs, commands and forwarded ports)
- ``own_controllers/`` (what ``cluster.run`` starts), ``service_accounts`` (the identity of an operator under test),
  ``response_notices`` (warnings and missing permissions), ``write_loops`` (ends a kopf operator's loop)
- ``real_nodes`` (engine and addresses for real containers), ``disposable`` (deletes such a cluster with its program)
- ``virtual_time/`` (the clock, and programs that run on it)
- ``faults`` and ``plan`` (what can fail), ``injection/`` (puts faults into effect), ``daemon`` (a daemon's cluster that
  accepts faults)
- ``members`` (one control plane of several ``Cluster`` objects), ``forks/`` (copies of other clusters)

Called by applications, by tests and by ``orchestrator.testing``. Next: ``orchestrator.cluster``.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from orchestrator.cluster.host.gc_thresholds import EMBEDDED

if TYPE_CHECKING:
    from orchestrator.embedding.cluster import Cluster
    from orchestrator.embedding.fields import Fields
    from orchestrator.embedding.unmet import Unmet
    from orchestrator.embedding.virtual_time.clock import VirtualClock

__all__ = ["Cluster", "Fields", "Unmet", "VirtualClock"]

_MODULES = {"Cluster": "cluster", "Fields": "fields", "Unmet": "unmet", "VirtualClock": "virtual_time.clock"}
"""The module of each public name. A daemon uses parts of this package, but none of these names."""


def __getattr__(name: str) -> Any:
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    EMBEDDED.raise_thresholds()  # Imports create many objects and little garbage.
    try:
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
    finally:
        EMBEDDED.restore_thresholds()
