"""Tests the simulation itself: a seed gives the same run again, and each checker detects violations."""

from typing import Any

import pytest

from orchestrator.store.commands import WriteCommand, encode_command
from orchestrator.store.mvcc.machine import ApplyResult, StateMachine
from orchestrator.store.protocol import Change
from orchestrator.store.raft.entry import LogEntry
from tests.store.checks import Violation, clients, leases, registers, watching
from tests.store.checks.model import StoreModel, replay
from tests.store.checks.safety import SafetyChecker
from tests.store.simulation.clients import Operation, Renewal
from tests.store.simulation.seed import run_seed
from tests.store.simulation.tally import EVENT_NAMES, EventTally
from tests.store.simulation.universe import Simulation
from tests.store.simulation.watchers import WatchSpan


def operation(kind: str, value: bytes | None, began: float, ended: float | None, revision: int) -> Operation:
    """An operation on the key ``a``: a write of ``value``, or a read that returned it."""
    results = [] if ended is None else [("READ" if kind == "read" else "DONE", revision, value)]
    written = None if kind == "read" else value
    return Operation(0, kind, ("a",), (written,), (None,), began, ended, revision, results)


def put(value: bytes, began: float, ended: float | None, revision: int = 1) -> Operation:
    return operation("write", value, began, ended, revision)


def read(value: bytes | None, began: float, ended: float, revision: int = 1) -> Operation:
    return operation("read", value, began, ended, revision)


def build_model(*values: bytes) -> StoreModel:
    model = StoreModel()
    for value in values:
        model.apply(WriteCommand(0, [Change("a", (value,))]))
    return model


@pytest.mark.parametrize("seed", range(4))
def test_a_seed_breaks_no_promise(seed: int) -> None:
    assert run_seed(seed)["committed entries"] > 0


def test_a_trouble_that_never_happens_is_named() -> None:
    tally = EventTally(dict.fromkeys(EVENT_NAMES, 1))
    assert tally.missing() == []
    tally["leader transferred"] = 0
    assert tally.missing() == ["leader transferred"]


def test_a_seed_repeats_its_run() -> None:
    first, second = Simulation(7), Simulation(7)
    first.live()
    second.live()
    assert first.operations == second.operations
    assert first.safety.committed == second.safety.committed
    assert first.tally == second.tally


@pytest.mark.nightly
@pytest.mark.slow
def test_hundreds_of_seeds_break_no_promise() -> None:
    tally = EventTally()
    for seed in range(300):
        tally.update(run_seed(seed))
    assert tally["operations"] > 10_000
    assert tally["undecided keys"] < 10
    assert tally.missing() == []


def test_a_stale_read_has_no_order() -> None:
    registers.check([put(b"1", 0, 1), put(b"2", 2, 3, 2), read(b"2", 4, 5)])
    with pytest.raises(Violation, match="no order"):
        registers.check([put(b"1", 0, 1), put(b"2", 2, 3, 2), read(b"1", 4, 5)])


def test_a_write_without_an_answer_may_happen_late_or_never() -> None:
    registers.check([put(b"1", 0, 1), put(b"2", 2, None), read(b"1", 4, 5), read(b"2", 6, 7)])
    registers.check([put(b"1", 0, 1), put(b"2", 2, None), read(b"1", 4, 5)])
    with pytest.raises(Violation):
        registers.check([put(b"1", 0, 1), put(b"2", 2, None), read(b"2", 4, 5), read(b"1", 6, 7)])


def test_an_answer_that_the_log_does_not_hold_is_found() -> None:
    clients.check([put(b"1", 0, 1, 1), read(b"1", 2, 3, 1)], build_model(b"1"))
    with pytest.raises(Violation, match="it is not there"):
        clients.check([put(b"2", 0, 1, 1)], build_model(b"1"))
    with pytest.raises(Violation, match="stood"):
        clients.check([read(None, 2, 3, 1)], build_model(b"1"))


def test_a_revision_that_goes_back_in_time_is_found() -> None:
    with pytest.raises(Violation, match="was answered before"):
        clients.check([put(b"2", 0, 1, 2), read(b"1", 2, 3, 1)], build_model(b"1", b"2"))


def test_a_proposal_that_is_applied_twice_is_found() -> None:
    command = WriteCommand(0, [Change("a", (b"1",))], "request")
    machine = StateMachine()
    committed = {index: LogEntry(index, 1, encode_command(command)) for index in (1, 2)}
    first: dict[int, ApplyResult | None] = {1: machine.apply(command)}
    assert replay(committed, {**first, 2: machine.apply(command)}).revision == 1
    again = StateMachine()
    for index in (1, 2):
        first[index] = again.apply(WriteCommand(0, command.changes, str(index)))
    with pytest.raises(Violation, match="the model"):
        replay(committed, first)


def test_another_entry_at_an_index_is_found() -> None:
    safety = SafetyChecker()
    safety.applied(1, 1, LogEntry(1, 1), None)
    with pytest.raises(Violation, match="state-machine safety"):
        safety.applied(2, 2, LogEntry(1, 2), None)


def test_a_lease_that_ends_early_or_lives_on_is_found() -> None:
    leases.check([Renewal(1, 600.0, 0.0, 10.0, True)], {1: 700.0})
    with pytest.raises(Violation, match="ended"):
        leases.check([Renewal(1, 600.0, 0.0, 10.0, True)], {1: 300.0})
    checker = leases.RenewalChecker()
    checker.granted(1, 1, 0.0)
    checker.extended(1, 1, 0.6, 0.5)
    with pytest.raises(Violation, match="kept lease"):
        checker.extended(1, 1, 0.6, 1.2)


@pytest.mark.parametrize("events", [[(1, "a", False)], [(1, "a", False), (3, "a", False)], [(2, "a", False)] * 2])
def test_a_watch_with_a_gap_or_a_duplicate_is_found(events: Any) -> None:
    span = WatchSpan(0, "")
    span.end, span.events = 3, events
    with pytest.raises(Violation, match="watcher"):
        watching.check(0, [span], [(1, "a", False), (2, "a", False), (3, "a", False)])
