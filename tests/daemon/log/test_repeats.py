"""A repeated message appears once and later with its count, and no event can flood the log."""

from collections import Counter
from typing import get_args

import pytest

from actors.message import type_name
from orchestrator.client.errors import TransportError
from orchestrator.client.nodes.sessions import OpenLog, SessionInput, SessionOutput
from orchestrator.daemon.log.repeats import MAX_MESSAGES, REAL_BUDGET, SIMULATION_BUDGET, LineBudget, RepeatFilter
from orchestrator.daemon.log.setup import format_line, is_late_session_message, is_write_to_ending_namespace
from orchestrator.occurrences import CHANGE_MARK


class FilteredLog:
    def __init__(self, budget=REAL_BUDGET):
        self.now, self.lines = 0.0, []
        self.filter = RepeatFilter(lambda: self.now, budget)

    def write(self, event, **fields):
        entry = {"event": event, **fields, "timestamp": self.now}
        if self.filter.admit(entry):
            self.lines.append(entry)

    def advance(self, seconds):
        self.now += seconds
        self.lines += self.filter.take_summaries()

    def close(self):
        self.lines += self.filter.take_summaries(is_final=True)
        return self.lines


@pytest.mark.parametrize("interval", [10, 300])
def test_a_message_that_repeats_all_night_has_about_one_line_an_hour_and_no_repetition_is_lost(interval):
    log, times = FilteredLog(), 8 * 3600 // interval
    for attempt in range(times):
        log.write("heartbeat failed", node="a", attempt=attempt, reason=f"port {40000 + attempt} is closed")
        log.advance(interval)
    first, *summaries = log.close()
    assert "repeated" not in first
    assert sum(summary["repeated"] for summary in summaries) == times - 1
    assert 8 <= len(summaries) <= 11
    assert summaries[-1]["attempt"] == times - 1


def test_the_count_follows_after_a_minute_with_the_time_of_the_last_repetition_and_without_the_traceback():
    log = FilteredLog()
    for _ in range(3):
        log.write("a request failed", exception="Traceback")
        log.advance(1)
    assert len(log.lines) == 1
    log.advance(57)
    assert log.lines[1:] == [{"event": "a request failed", "repeated": 2, "last": 2.0}]


@pytest.mark.parametrize("field", ["pod", "reason", "exception"])
def test_messages_about_different_things_are_not_repetitions(field):
    log = FilteredLog()
    for value in ("web-1", "web-2"):
        log.write("failed", **{field: value})
    assert [line[field] for line in log.lines] == ["web-1", "web-2"]


def test_the_generated_name_of_a_refused_object_does_not_make_a_new_message():
    log = FilteredLog()
    for name in ("web-w65ql", "web-988lh"):
        log.write("reconcile fails", key="default/web", reason=f'EndpointSlice "{name}" is invalid')
    assert [line.get("repeated") for line in log.close()] == [None, 1]


def test_an_outage_of_the_api_server_is_one_message_for_all_pods():
    log = FilteredLog()
    for pod, verb in (("web", "get"), ("db", "patch")):
        log.write("volumes were not refreshed", pod=pod, reason=f"volume {pod}: {TransportError(verb, 'no route')}")
    assert [(line["pod"], line.get("repeated")) for line in log.close()] == [("web", None), ("db", 1)]


def test_every_evicted_pod_of_a_full_node_is_named_but_not_every_warning_about_a_pod():
    log = FilteredLog()
    for pod in range(110):
        log.write("pod was evicted", pod=pod, **{CHANGE_MARK: False})
        log.write("a log was not saved", pod=pod)
    assert Counter(line["event"] for line in log.lines) == {"pod was evicted": 110, "a log was not saved": 20}


def test_a_message_is_new_again_after_a_quiet_hour():
    log = FilteredLog()
    log.write("the disk is full")
    log.now += 3600
    log.write("the disk is full")
    assert log.lines == [{"event": "the disk is full", "timestamp": time} for time in (0, 3600)]


def test_every_change_of_state_is_written_in_order():
    log, events = FilteredLog(), ["node is not ready", "node is ready"] * 2
    for event in events:
        log.write(event, node="a", **{CHANGE_MARK: True})
    assert log.close() == [{"event": event, "node": "a", "timestamp": 0} for event in events]


@pytest.mark.parametrize("is_change", [False, True])
def test_a_flood_of_one_event_is_counted_and_does_not_displace_other_events(is_change):
    log = FilteredLog(SIMULATION_BUDGET)
    for number in range(1000):
        log.write("pod was evicted", pod=number, **{CHANGE_MARK: is_change})
    log.write("daemon stopped")
    log.advance(600)
    log.write("pod was evicted", pod="late", **{CHANGE_MARK: is_change})
    assert [line.get("pod") for line in log.lines] == [*range(10), None, 999, "late"]
    assert log.lines[11]["similar"] == 990


def test_the_count_of_a_message_is_written_when_newer_messages_displace_it():
    log = FilteredLog(LineBudget(2 * MAX_MESSAGES, 1.0))
    for number in (0, *range(MAX_MESSAGES + 1)):
        log.write("failed", pod=number, **{CHANGE_MARK: False})
    log.advance(0)
    assert log.lines[-1] == {"event": "failed", "pod": 0, "repeated": 1, "last": 0}


def test_text_of_users_stays_within_its_field_and_its_line():
    line = format_line({"timestamp": "t", "level": "info", "event": "e", "reason": 'a"\nb=c\r\x1b[2J\udcff'})
    assert line == r'timestamp=t level=info event=e reason="a\"\nb=c\r\x1b[2J\udcff"'


def test_only_session_messages_for_an_ended_session_are_left_out():
    for message in (*get_args(SessionInput), *get_args(SessionOutput)):
        entry = {"event": "dead letter", "message": type_name(message), "reason": "stopped"}
        assert is_late_session_message(entry)
    assert not is_late_session_message(entry | {"reason": "full"})
    assert not is_late_session_message(entry | {"message": type_name(OpenLog)})


def test_a_failed_reconcile_is_left_out_only_in_a_namespace_that_is_being_deleted():
    reason = "unable to create new content in namespace a because it is being terminated"
    assert is_write_to_ending_namespace({"event": "reconcile fails", "reason": reason})
    assert not is_write_to_ending_namespace({"event": "reconcile fails", "reason": "exceeded quota"})
