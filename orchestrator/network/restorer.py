"""Puts back what another program has removed from the kernel's network, as a reload of the firewall does."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple, Protocol

from actors import Actor, Exit, Tell
from actors.delays import align_delay
from orchestrator.health import BackgroundWork, report_missed_events
from orchestrator.network.proxy.errors import RulesError

CHECK_SECONDS = 2.0
"""How often the kernel is asked whether anything has changed."""
MIN_PASS_SECONDS = 4.0
"""The least time between two passes. Each new pod changes the kernel's network, and a pass starts programs."""
MAX_PASS_SECONDS = 60.0
"""The most time between two passes, because the kernel does not announce every change."""
STEP_SECONDS = 300.0
"""The longest time for which one step holds up the others. It allows for two transactions of nftables."""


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

    async def find_unannounced_change(self) -> str:
        """What has changed since the last call although ``poll`` would not tell; "" if nothing has."""
        ...

    def close(self) -> None:
        """End the subscription. The next ``poll`` begins a new subscription."""
        ...


class CheckKernel(Tell, wire_name="orchestrator.proxy.policy.enforcer.Check"):
    """Run all steps if the kernel's network may have changed."""


class KernelRestorer(Actor):
    """Runs the steps in order after each change of the kernel's network, and again while a step fails."""

    def __init__(self, list_steps: Callable[[], Iterable[RestoreStep]], changes: ChangeSource) -> None:
        self._list_steps = list_steps
        self._changes = changes
        self._next_pass_at = 0.0
        self._has_baseline = False
        """Whether ``find_unannounced_change`` has run since the last announced change."""

    async def start(self) -> None:
        self.context.send_after(CHECK_SECONDS, CheckKernel())

    async def receive(self, message: CheckKernel) -> None:
        now = self.context.clock.monotonic()
        has_changed, is_pass_due = self._changes.poll(), now >= self._next_pass_at
        if has_changed:
            self._has_baseline = False
        elif is_pass_due or not self._has_baseline:
            await self._compare_with_kernel()
        if not has_changed and not is_pass_due:
            self.context.send_after(align_delay(self.context.clock.monotonic(), CHECK_SECONDS), CheckKernel())
            return
        results = [await _run_step(step) for step in self._list_steps()]
        self._next_pass_at = now + MAX_PASS_SECONDS if all(results) else now
        self.context.send_after(MIN_PASS_SECONDS, CheckKernel())

    async def _compare_with_kernel(self) -> None:
        self._has_baseline = True
        if difference := await self._changes.find_unannounced_change():
            report_missed_events("kernel", difference)
            self._changes.close()

    async def stop(self, exit: Exit) -> None:
        self._changes.close()


async def _run_step(step: RestoreStep) -> bool:
    deadline = asyncio.timeout(STEP_SECONDS)
    try:
        async with deadline:
            await step.run()
    except (OSError, RulesError) as error:
        cause = f"no result within {STEP_SECONDS:g} s" if deadline.expired() else error
        step.work.report_failure(cause, subject=step.subject)
        return False
    step.work.report_success(subject=step.subject)
    return True
