"""How components start and stop in every process: mailbox sizes, back-off, restart limits and the steps of a stop."""

from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from typing import Any

from actors import Backoff, ChildSpec, Intensity, Mailbox, Supervisor, child

RESTARTS = Intensity(restarts=100, within=10.0)
"""The restart limit of a component, above which its supervisor gives up. A component restarts alone, with back-off."""
WATCHER_MAILBOX = Mailbox(capacity=4096)
"""The mailbox of a component. Flow control keeps its watch frames far below the capacity."""
SERVER_MAILBOX = Mailbox(capacity=16_384)
"""The mailbox of the API server, the store and similar actors, large enough for the traffic of all components."""
SERVER_LATER = 4096
"""The maximum number of requests that one server actor handles at the same time."""
RESTART_BACKOFF = Backoff(initial=0.05, maximum=10.0)

StopStep = Callable[[], Awaitable[object] | None]


def build_supervisor(strategy: Any, *children: ChildSpec) -> Supervisor:
    return Supervisor(strategy=strategy, intensity=RESTARTS, children=children)


def build_component_spec(make: Callable[..., Any], name: str, *args: Any) -> ChildSpec:
    return child(make, *args, name=name, mailbox=WATCHER_MAILBOX, backoff=RESTART_BACKOFF)


async def run_stop_steps(*steps: StopStep) -> None:
    """Run all steps in order, also after a failure. Raises the last exception, whose context has the earlier ones."""

    async def run_step(step: StopStep) -> None:
        if (work := step()) is not None:
            await work

    async with AsyncExitStack() as stack:
        for step in reversed(steps):
            stack.push_async_callback(run_step, step)
