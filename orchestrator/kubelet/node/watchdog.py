"""Notices a runtime that passes its own health checks but no longer lists containers."""

from actors import Clock
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime

CHECK_SECONDS = 20.0
SILENCE_SECONDS = 60.0
"""How long a runtime may fail to list containers before its node is not ready."""
UNUSED_POD_UID = "00000000-0000-0000-0000-000000000000"
"""The check asks for a pod that does not exist, so that one stuck container does not condemn the whole node."""


class RuntimeWatchdog:
    """Checks a runtime regularly while ``run`` is running."""

    def __init__(self, runtime: Runtime, clock: Clock) -> None:
        self._runtime = runtime
        self._clock = clock
        self._asked_at: float | None = None
        """The time of the first check since the last answer."""

    @property
    def problem(self) -> str:
        """Why the node is not ready; "" if the runtime answers."""
        is_silent = self._asked_at is not None and self._clock.monotonic() - self._asked_at > SILENCE_SECONDS
        return f"it has not listed its containers for more than {SILENCE_SECONDS:g} s" if is_silent else ""

    async def run(self) -> None:
        while True:
            await self._clock.sleep(CHECK_SECONDS)
            if self._asked_at is None:
                self._asked_at = self._clock.monotonic()
            try:
                await self._runtime.observe(UNUSED_POD_UID)
            except RuntimeFailure:
                continue
            self._asked_at = None
