"""The time limit of a job that waits for its neighbours, and the blame for the end of a process."""

import asyncio
import socket
from contextlib import closing

import pytest

from actors import Actor, Ask, JobRules, Jobs, PoolSize, Refused, System, submit
from actors.processes.channel import StepMarker, create_marker_file
from actors.processes.ledger import ProcessLedger
from actors.processes.timing import JobLedger, JobRun


@pytest.fixture
async def system():
    async with System() as system:
        yield system


@pytest.mark.parametrize(
    ("blocked_seconds", "changes", "expected_seconds"),
    [(4.0, [], 7.0), (99.0, [], 19.0), (99.0, [1], 29.0), (99.0, [-1], 19.0), (99.0, [1, -1, -1], 29.0)],
)
async def test_waiting_adds_at_most_the_largest_sum_of_the_limits_of_all_workers(
    system, blocked_seconds, changes, expected_seconds
):
    """SEMANTICS 16.10"""
    ledger, began = JobLedger(system.clock), system.clock.monotonic()
    ledger.count_workers(3.0, 2)
    ledger.count_workers(10.0, 1)

    async def run_job():
        async with JobRun(ledger, "worker", 3.0):
            ledger.record_blocking(["neighbour"], blocked_seconds)
            for change in changes:
                ledger.count_workers(10.0, change)
            await asyncio.Event().wait()

    with pytest.raises(TimeoutError):
        await run_job()
    assert system.clock.monotonic() - began == pytest.approx(expected_seconds)


@pytest.mark.real_loop
async def test_a_running_neighbour_is_blamed_only_if_the_process_has_ended(system):
    """SEMANTICS 16.11"""
    parent_socket, worker_socket = socket.socketpair()
    with (
        worker_socket,
        open(create_marker_file(), "rb") as file,  # noqa: ASYNC230
        closing(ProcessLedger(system, parent_socket, StepMarker(file.fileno()))) as ledger,
    ):
        ledger.marker.write("neighbour")
        assert not ledger.was_ended_by_neighbour("worker")
        ledger.is_connected = lambda: False
        assert ledger.was_ended_by_neighbour("worker")
        assert not ledger.was_ended_by_neighbour("neighbour")


async def test_a_job_gets_no_extra_time_for_blocking_the_loop_itself(system):
    """SEMANTICS 16.10"""
    ledger = JobLedger(system.clock)
    ledger.count_workers(3.0, 2)
    run, neighbour = JobRun(ledger, "worker", 3.0), JobRun(ledger, "neighbour", 3.0)
    async with run, neighbour:
        deadline = run.deadline
        ledger.record_blocking(["worker"], 2.0)
        assert (run.deadline, neighbour.deadline) == (deadline, deadline + 2.0)


@pytest.mark.parametrize(("blocked_seconds", "is_named"), [(1.0, False), (99.0, True)])
async def test_a_timeout_names_the_neighbours_only_if_the_job_has_had_less_than_its_time(
    system, blocked_seconds, is_named
):
    """SEMANTICS 16.10"""
    ledger = JobLedger(system.clock)
    ledger.count_workers(3.0, 2)
    ledger.record_blocking(["earlier"], 5.0)
    run, neighbour = JobRun(ledger, "worker", 3.0), JobRun(ledger, "neighbour", 3.0)
    neighbour.job_name, ledger.runs["neighbour"] = "Render 7", neighbour

    async def run_job():
        async with run:
            ledger.record_begin("worker")
            await asyncio.sleep(1.0)
            ledger.record_blocking(["worker"], 0.5)
            ledger.record_blocking(["neighbour"], blocked_seconds)
            await asyncio.Event().wait()

    with pytest.raises(TimeoutError):
        await run_job()
    assert run.describe_blockers().partition("may wait: ")[2] == ("Render 7 on neighbour (99 s)" if is_named else "")


async def test_the_error_of_a_short_job_names_the_job_that_has_blocked_it(system):
    """SEMANTICS 16.10"""

    class Render(Ask[None]):
        blocks: bool

    class Renderer(Actor):
        async def receive(self, message: Render) -> None:
            await asyncio.sleep(0.1 if message.blocks else 60.0)
            system._job_ledger.record_blocking([self.context.path], 9.0)  # Virtual time cannot be blocked.

    queue = await system.spawn(Jobs, Renderer, PoolSize(2, 2, job_seconds=0.5), JobRules(attempts=1))
    waiting = await submit(queue, Render(blocks=False))
    await submit(queue, Render(blocks=True), id="poster")
    with pytest.raises(Refused, match=r"other jobs blocked its process .*Render poster on .*last of 1 attempts"):
        await waiting.result(60.0)
