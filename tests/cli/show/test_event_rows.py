from orchestrator.cli.show import event_rows
from orchestrator.cli.show.event_rows import read_event

EVENT = read_event(
    {
        "metadata": {"namespace": "shop", "creationTimestamp": "1970-01-01T00:00:05Z"},
        "type": "Warning",
        "reason": "BackOff",
        "involvedObject": {"kind": "Pod", "name": "a"},
        "message": "two\nlines",
        "count": 4,
        "firstTimestamp": "1970-01-01T00:00:10Z",
        "lastTimestamp": "1970-01-01T00:01:00Z",
    }
)


def test_a_repeated_event_shows_its_count_and_period() -> None:
    row = event_rows.build_event_rows([EVENT], now=70.0, namespaces=False)[0]
    assert row == ("10s (x4 over 60s)", "Warning", "BackOff", "Pod/a", "two lines")


def test_the_namespace_is_the_first_column_for_all_namespaces() -> None:
    assert event_rows.build_event_rows([EVENT], now=70.0, namespaces=True)[0][0] == "shop"


def test_a_new_style_event_uses_its_event_time() -> None:
    assert (
        event_rows.get_last_timestamp(read_event({"eventTime": "1970-01-01T00:00:03.000000Z", "lastTimestamp": None}))
        == 3.0
    )


def test_events_of_the_same_second_are_sorted_by_revision() -> None:
    older, newer = (
        read_event({"lastTimestamp": "1970-01-01T00:00:01Z", "metadata": {"resourceVersion": v}}) for v in ("9", "10")
    )
    assert sorted([newer, older], key=event_rows.event_sort_key) == [older, newer]


def test_the_events_of_one_second_are_sorted_by_their_names():
    def build_event(name, revision):
        return read_event(
            {"metadata": {"name": name, "resourceVersion": revision}, "lastTimestamp": "2026-01-01T00:00:00Z"}
        )

    scheduled, started = build_event("p.1886700000000001", "9"), build_event("p.1886700000000002", "8")
    assert sorted([started, scheduled], key=event_rows.event_sort_key) == [scheduled, started]
