"""Shows the cluster's virtual time to Python code that asks for the date, as by ``datetime.now`` or ``time.time``."""

from typing import Any

from actors import Clock


class WallClockPatch:
    """Within this context the whole process sees the cluster's time. It may be entered several times."""

    def __init__(self, clock: Clock) -> None:
        import time_machine  # imported late, because only programs in virtual time need it

        self._travel = time_machine.travel
        self._clock = clock
        self._time_travel: Any = None
        self._depth = 0

    def __enter__(self) -> None:
        now = self._clock.time()
        if self._depth == 0:
            self._time_travel = self._travel(now, tick=False)
            self._traveller = self._time_travel.start()
        else:
            self._traveller.move_to(now)
        self._depth += 1

    def __exit__(self, *_: object) -> None:
        self._depth -= 1
        if self._depth == 0:
            self._time_travel.stop()
