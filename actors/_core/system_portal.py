"""The way into a system for other threads and event loops."""

import asyncio
import contextvars
from collections.abc import Callable

from actors._core.portal import Portal
from actors.errors import SystemClosed


class SystemPortal(Portal):
    """A call gets the context variables of ``create_context``, not those of its caller."""

    fork_message = (
        "the actor system runs in the parent process, and a fork does not copy its thread; "
        "call System.start after the fork, for example at the first request"
    )
    deadlock_message = (
        "a blocking method was called on the actor system's own thread, where it would wait forever; "
        "in an actor, await the attribute ref of a blocking ref, as in await counter.ref.ask(...)"
    )

    def __init__(
        self, loop: asyncio.AbstractEventLoop, name: str, create_context: Callable[[], contextvars.Context]
    ) -> None:
        super().__init__(loop)
        self._name = name
        self._create_call_context = create_context

    def is_caller_inside(self) -> bool:
        try:
            return asyncio.get_running_loop() is self.loop
        except RuntimeError:
            return False

    def _build_stopped_error(self) -> Exception:
        error = SystemClosed(self._name)
        error._hint = ": it was stopped, or its event loop has ended (System.start gives it a loop of its own)"
        return error

    def _create_context(self) -> contextvars.Context:
        return self._create_call_context()
