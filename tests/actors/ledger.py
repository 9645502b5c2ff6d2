"""Records the events of a simulation run outside of its actors, and checks the invariants."""

from collections import Counter
from dataclasses import dataclass, field

from actors.dead_letters import DeadLetter

UNDELIVERABLE = {
    ("Receipt", "missing"),  # for a duplicate of the last parcel
    ("Remark", "disconnected"),
    ("Question", "disconnected"),
}
"""Messages of this workload that may become dead letters, with the reason."""


class Violation(AssertionError):
    """The run broke a guarantee of the library."""


@dataclass
class Ledger:
    """The events of one run.

    Actors report broken guarantees in ``objections``, as an exception would only crash them.
    """

    sent: dict[tuple[str, int], list[int]] = field(default_factory=dict)  # by receiver and sender
    handled: list[tuple[str, int, int]] = field(default_factory=list)  # receiver, sender, number
    watches: Counter[str] = field(default_factory=Counter)  # by watched path
    downs: Counter[str] = field(default_factory=Counter)
    starts: Counter[str] = field(default_factory=Counter)
    stops: Counter[str] = field(default_factory=Counter)
    last_stops: list[str] = field(default_factory=list)  # in the order of the final stop
    answered: int = 0
    replies: int = 0
    pushed: list[int] = field(default_factory=list)
    streamed: list[int] = field(default_factory=list)
    delivered: list[int] = field(default_factory=list)  # over the lossy link
    remarks: list[int] = field(default_factory=list)  # received from the other node
    far_downs: int = 0
    late: int = 0
    undeliverable: list[str] = field(default_factory=list)
    stopping: bool = False
    objections: list[str] = field(default_factory=list)

    def objects(self, condition: bool, message: str) -> None:
        if not condition:
            self.objections.append(message)

    def record_dead_letter(self, letter: DeadLetter) -> None:
        kind = letter.header.type.rpartition(".")[2]
        if letter.reason == "late":
            self.late += 1
        elif letter.reason != "expired" and (kind, letter.reason) not in UNDELIVERABLE:
            self.undeliverable.append(f"{kind} to {letter.header.receiver}: {letter.reason}")


def check_ledger(ledger: Ledger, workers: list[str]) -> None:
    """Raise ``Violation`` for the first broken guarantee."""
    for objection in ledger.objections:
        raise Violation(objection)
    _check_message_delivery(ledger)
    _require_invariant(
        ledger.downs == ledger.watches, f"watches {dict(ledger.watches)} were notified {dict(ledger.downs)} times"
    )
    _require_invariant(ledger.starts == ledger.stops, f"started {dict(ledger.starts)}, stopped {dict(ledger.stops)}")
    _require_invariant(
        ledger.answered == ledger.replies + ledger.late,
        f"{ledger.answered} answers, {ledger.replies} reached their asker and {ledger.late} came too late",
    )
    _require_invariant(not ledger.undeliverable, f"nothing should be undeliverable: {ledger.undeliverable}")
    _check_stop_order(ledger, workers)


def _check_message_delivery(ledger: Ledger) -> None:
    _require_invariant(len(set(ledger.handled)) == len(ledger.handled), "a message was handled twice")
    received: dict[tuple[str, int], list[int]] = {}
    for receiver, sender, number in ledger.handled:
        received.setdefault((receiver, sender), []).append(number)
    for pair, numbers in ledger.sent.items():
        _require_invariant(received.get(pair, []) == numbers, f"{pair} got {received.get(pair)} of {numbers}")
    _require_invariant(
        ledger.streamed == ledger.pushed, f"the stream of {ledger.pushed} was handled as {ledger.streamed}"
    )
    _require_invariant(ledger.delivered == sorted(set(ledger.delivered)), f"the link delivered {ledger.delivered}")


def _check_stop_order(ledger: Ledger, workers: list[str]) -> None:
    """Check that the youngest were stopped first, and children before their parents."""
    expected = [path for name in reversed(workers) for path in (f"{name}/hand", name)]
    actual = [path for path in ledger.last_stops if path in expected]
    _require_invariant(actual == expected, f"stopped in the order {actual}, expected {expected}")


def _require_invariant(condition: bool, message: str) -> None:
    if not condition:
        raise Violation(message)
