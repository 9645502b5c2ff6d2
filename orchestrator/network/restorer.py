"""Puts back what another program has removed from the kernel's network, as a reload of the firewall does."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple, Protocol

from actors import Actor, Exit, Tell
from orchestrator.health import BackgroundWork
from orchestrator.network.proxy.errors import RulesError

CHECK_SECONDS = 2.0
"""How often the kernel is asked whether anything has changed."""
MIN_PASS_SECONDS = 4.0
"""The least time between two passes. Each new pod changes the kernel's network, and a pass starts programs."""
MAX_PASS_SECONDS = 60.0
"""The most time between two passes, because the kernel does not announce every change."""


class RestoreStep(NamedTuple):
    """``run`` adds what is missing, and changes nothing if nothing is missing. It raises ``OSError`` or ``RulesError``.

    ``subject`` tells apart the steps of one kind of ``work``.
    """

    work: BackgroundWork
    run: Callable[[], Awaitable[None]]
    subject: str = ""


class ChangeSource(Protocol):
    def poll(self) -> bool:
        """Whether something may have changed since the last call."""
        ...

    def close(self) -> None: ...


class CheckKernel(Tell, wire_name="orchestrator.proxy.policy.enforcer.Check"):
    """Run all steps if the kernel's network may have changed."""


class KernelRestorer(Actor):
    """Runs the steps in order after each change of the kernel's network, and again while a step fails."""

    def __init__(self, list_steps: Callable[[], Iterable[RestoreStep]], changes: ChangeSource) -> None:
        self._list_steps = list_steps
        self._changes = changes
        self._next_pass_at = 0.0

    async def start(self) -> None:
        self.context.send_after(CHECK_SECONDS, CheckKernel())

    async def receive(self, message: CheckKernel) -> None:
        now = self.context.clock.monotonic()
        if not self._changes.poll() and now < self._next_pass_at:
            self.context.send_after(CHECK_SECONDS, CheckKernel())
            return
        results = [await _run_step(step) for step in self._list_steps()]
        self._next_pass_at = now + MAX_PASS_SECONDS if all(results) else now
        self.context.send_after(MIN_PASS_SECONDS, CheckKernel())

    async def stop(self, exit: Exit) -> None:
        self._changes.close()


async def _run_step(step: RestoreStep) -> bool:
    try:
        await step.run()
    except (OSError, RulesError) as error:
        step.work.report_failure(error, subject=step.subject)
        return False
    step.work.report_success(subject=step.subject)
    return True
