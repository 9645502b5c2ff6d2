"""The state that a leader keeps for another member."""

import pytest

from orchestrator.store.raft.progress import MAX_IN_FLIGHT, PeerProgress, ReplicationState


def streaming_progress() -> PeerProgress:
    """The progress of a member that has entry 1, with the maximum number of appends in flight."""
    progress = PeerProgress(2)
    progress.on_append_accepted(1)
    for last in range(2, 2 + MAX_IN_FLIGHT):
        progress.on_append_sent(last)
    assert progress.is_paused()
    return progress


def test_of_many_refusals_one_sends_a_stream_anew() -> None:
    """The first append arrived last, so the member refused all others before it."""
    progress = streaming_progress()
    believed = [progress.on_append_rejected(index, 1) for index in range(3, 2 + MAX_IN_FLIGHT)]
    assert believed == [True, *[False] * (MAX_IN_FLIGHT - 2)]
    assert (progress.state, progress.next) == (ReplicationState.PROBE, 2)


def test_a_refused_stream_is_followed_by_a_shorter_one() -> None:
    progress = streaming_progress()
    progress.on_append_rejected(3, 1)
    progress.on_append_sent(2)
    progress.on_append_accepted(2)
    progress.on_append_accepted(2)  # A duplicate does not widen the window.
    sent = 0
    while not progress.is_paused():
        progress.on_append_sent(progress.next)
        sent += 1
    assert sent == MAX_IN_FLIGHT // 2 + 1


def test_a_refusal_after_news_or_an_answered_heartbeat_is_believed_again() -> None:
    progress = streaming_progress()
    assert progress.on_append_rejected(3, 1)
    progress.on_append_accepted(2)
    assert progress.on_append_rejected(4, 1)
    progress.on_append_accepted(2)
    assert not progress.on_append_rejected(5, 1)
    progress.on_heartbeat_reply()
    assert progress.on_append_rejected(5, 1)
    assert (progress.state, progress.next) == (ReplicationState.PROBE, 3)


@pytest.mark.parametrize(
    ("method", "arguments", "state", "next_index"),
    [
        ("on_snapshot_sent", [9], "snapshot", 5),
        ("on_snapshot_sent", [10], "probe", 11),
        ("on_snapshot_failed", [], "probe", 1),
        ("on_append_accepted", [4], "snapshot", 5),
        ("on_append_accepted", [10], "stream", 11),
        ("on_append_rejected", [4, 1], "snapshot", 5),
    ],
)
def test_only_news_of_the_pending_snapshot_resume_the_appends(method, arguments, state, next_index) -> None:
    progress = PeerProgress(5)
    progress.start_snapshot(10)
    getattr(progress, method)(*arguments)
    assert (progress.state.value, progress.next) == (state, next_index)


def test_late_news_of_a_snapshot_do_not_interrupt_a_stream() -> None:
    progress = streaming_progress()
    progress.on_snapshot_sent(1)
    progress.on_snapshot_failed()
    assert progress.state is ReplicationState.STREAM


@pytest.mark.parametrize("answer", [PeerProgress.on_heartbeat_reply, lambda progress: progress.on_append_accepted(2)])
def test_an_answer_makes_room_for_one_more_append(answer) -> None:
    progress = streaming_progress()
    answer(progress)
    assert not progress.is_paused()
    progress.on_append_sent(progress.next)
    assert progress.is_paused()


def test_a_snapshot_counts_as_lost_after_ten_election_timeouts() -> None:
    progress = PeerProgress(5)
    progress.start_snapshot(10)
    for _ in range(10):
        progress.on_heartbeat_reply()
        assert progress.is_paused()
        progress.count_snapshot_timeout()
    assert not progress.is_paused()
