"""The mailbox sizes, back-off and restart limits of components, the same in every process."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from actors import Backoff, ChildSpec, Intensity, Mailbox, Supervisor, child

RESTARTS = Intensity(restarts=100, within=10.0)
"""The restart limit of a component, above which its supervisor gives up. A component restarts alone, with back-off."""
WATCHER_MAILBOX = Mailbox(capacity=4096)
"""The mailbox of a component. Flow control keeps its watch frames far below the capacity."""
RESTART_BACKOFF = Backoff(initial=0.05, maximum=10.0)


def build_supervisor(strategy: Any, *children: ChildSpec) -> Supervisor:
    return Supervisor(strategy=strategy, intensity=RESTARTS, children=children)


def build_component_spec(make: Callable[..., Any], name: str, *args: Any) -> ChildSpec:
    return child(make, *args, name=name, mailbox=WATCHER_MAILBOX, backoff=RESTART_BACKOFF)
