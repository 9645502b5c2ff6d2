"""Tools for tests of applications, and of Podium itself, that need a whole cluster.

``plugin`` is the pytest plugin with its fixtures and the mark ``cluster``; it uses ``shared`` (one cluster for many
tests) and ``failure`` (the report of a failed test). ``running`` runs a program reproducibly from a seed, and
``record`` records every message of such a run. ``recorded`` restores the dump of a real cluster or replays its audit
log. ``swarm`` simulates clusters under faults. ``companion`` runs a cluster beside a command, ``pacing``
moves its virtual time, and ``envtest`` stands in for its programs. The names here are imported on first use, so
that other test sessions start as fast as before.
"""

from __future__ import annotations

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
