"""A clock with which two servers write the same timestamps."""

from actors.clock import LoopClock


class FixedStartClock(LoopClock):
    """A clock whose wall time starts at the same timestamp in each cluster."""

    def __init__(self) -> None:
        super().__init__()
        started_at = self.monotonic()
        self.time = lambda: 1_767_225_600.0 + self.monotonic() - started_at
