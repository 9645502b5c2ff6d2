"""Remembers recent crashes, to name the actors that keep crashing."""

from collections import deque
from dataclasses import dataclass, field

from actors import Clock, Exit, System
from actors.processes.placement import SPAWNER
from orchestrator.health import MAX_SUBJECTS, LastingFailure, format_cause

LOOP_CRASHES = 3
"""An actor that crashes this often within ``LOOP_SECONDS`` keeps crashing."""
LOOP_SECONDS = 3600.0
RECOVERY_SECONDS = 30.0
"""An actor has recovered when it has lived this long, and twice as long as between its last two crashes."""
REMEDY = "remove the cause, which `podium logs --daemon` shows in detail"


@dataclass(slots=True)
class _ActorCrashes:
    times: deque[float] = field(default_factory=lambda: deque(maxlen=LOOP_CRASHES))
    last_error: str = ""

    def is_looping(self, now: float) -> bool:
        times = self.times
        if len(times) < LOOP_CRASHES or times[-1] - times[0] > LOOP_SECONDS:
            return False
        return now - times[-1] < max(RECOVERY_SECONDS, 2 * (times[-1] - times[-2]))


class CrashRecord:
    """The crashes of ``system`` from now on, for at most ``MAX_SUBJECTS`` actors."""

    def __init__(self, system: System) -> None:
        self._clock: Clock = system.clock
        self._crashes: dict[str, _ActorCrashes] = {}
        system.crash_listeners.append(self._record_crash)

    def list_crash_loops(self) -> list[LastingFailure]:
        """One entry if any actor keeps crashing, with the error of the actor that began."""
        now = self._clock.monotonic()
        looping = [(path, crashes) for path, crashes in self._crashes.items() if crashes.is_looping(now)]
        if not looping:
            return []
        path, crashes = looping[0]
        others = f"; and {len(looping) - 1} more" if looping[1:] else ""
        cause = format_cause(crashes.last_error, path) + others
        return [LastingFailure("crash-loop", "a component keeps crashing", cause, REMEDY)]

    def _record_crash(self, path: str, exit: Exit) -> None:
        if path.rpartition("/")[0] == SPAWNER:
            return  # A component of a worker process also crashes its stand-in in the daemon, which has its real path.
        now, error = self._clock.monotonic(), exit.error or exit.reason
        if path not in self._crashes and len(self._crashes) >= MAX_SUBJECTS:
            self._crashes = {
                other: crashes
                for other, crashes in self._crashes.items()
                if crashes.is_looping(now) or now - crashes.times[-1] < RECOVERY_SECONDS
            }
            if len(self._crashes) >= MAX_SUBJECTS:
                return
        crashes = self._crashes.setdefault(path, _ActorCrashes())
        crashes.times.append(now)
        crashes.last_error = error
