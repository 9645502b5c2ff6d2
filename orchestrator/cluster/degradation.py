"""Describes a feature that does not work in a cluster, for ``podium up``, ``status``, ``why`` and ``doctor``."""

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:  # Commands import this module, and must start without the actor library.
    from orchestrator.health import LastingFailure

RENEWAL_PROBLEM = "certificates cannot be renewed"


class Degradation(NamedTuple):
    """``problem`` says what does not work and why. ``remedy`` says what the user can do about it."""

    problem: str
    remedy: str

    @classmethod
    def from_failure(cls, failure: LastingFailure) -> Degradation:
        return cls(f"{failure.problem} ({failure.cause})", failure.remedy)

    def format_line(self, label: str = "degraded") -> str:
        return f"{label}: {self.problem}. Next: {self.remedy}."


DegradationsByName = dict[str, list[Degradation]]
"""Degradations by the name of their source, which comes from a fixed set and is their label in ``/metrics``."""


def flatten_degradations(by_name: DegradationsByName) -> list[Degradation]:
    return [degradation for degradations in by_name.values() for degradation in degradations]
