"""Describes a feature that does not work in a cluster, for ``podium up``, ``status``, ``why`` and ``doctor``."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:  # Commands import this module, and must start without the actor library.
    from orchestrator.health import LastingFailure


class Degradation(NamedTuple):
    """``problem`` says what does not work and why. ``remedy`` says what the user can do about it."""

    problem: str
    remedy: str

    @classmethod
    def from_failure(cls, failure: LastingFailure) -> Degradation:
        return cls(f"{failure.problem} ({failure.cause})", failure.remedy)

    def format_line(self) -> str:
        return f"degraded: {self.problem}. Next: {self.remedy}."
