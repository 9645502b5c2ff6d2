"""Tools for tests of applications, and of Podium itself, that need a whole cluster.

In reading order:

- ``cluster_fixtures`` and ``client_fixtures`` (implement the pytest plugin ``pytest_podium``, for which ``plugin`` is
  another name) with ``provisioning`` and ``loops/`` (start a test's cluster), ``shared`` (one cluster for many tests),
  ``beside`` and ``operators/`` (run the program under test), ``isolation/`` (keeps it away from other clusters),
  ``failure`` (the report of a failed test) and ``pending_notices`` (what a test did not check)
- ``running`` (runs a program reproducibly from a seed), ``record`` (records every message of such a run)
- ``companion`` (runs a cluster beside a command), ``envtest/`` (replaces the programs of envtest)
- ``swarm/`` (simulates clusters under faults), ``explore/`` (finds the bugs of an operator), ``behaviour_files``

The names here are imported on first use.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from orchestrator.testing.record import Recording as Recording
    from orchestrator.testing.running import run as run

PLACES = {
    "Recording": "orchestrator.testing.record",
    "run": "orchestrator.testing.running",
}


def __getattr__(name: str) -> Any:
    if name in PLACES:
        return getattr(import_module(PLACES[name]), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
