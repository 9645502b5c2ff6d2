import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.store.commands import WriteCommand
from orchestrator.store.etcd_api.errors import GatewayError
from orchestrator.store.etcd_api.ranges import UNBOUNDED, parse_key_range
from orchestrator.store.mvcc.directory import KeyTree
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.reading import read_range
from orchestrator.store.protocol import Change, Range

KEYS = st.text(st.sampled_from("ab/é\x00\U0001f600\x7f"), min_size=1, max_size=5)


@settings(deadline=None)
@given(st.sets(KEYS, max_size=12), KEYS, st.one_of(KEYS.map(str.encode), st.binary(min_size=1, max_size=4)))
def test_a_range_of_the_store_is_etcds_range(keys: set[str], start: str, end: bytes) -> None:
    machine = StateMachine()
    machine.apply(WriteCommand(0, [Change(key, (b"",)) for key in sorted(keys)]))
    key_range = parse_key_range(start.encode(), end)
    reply = read_range(machine, Range(key_range.prefix, key_range.after, before=key_range.before))
    actual = [value.key for value in reply.values if value.key >= key_range.start]
    sorts_before = [key for key in sorted(keys) if key.encode() >= start.encode() and key.encode() < end]
    expected = sorted(key for key in keys if key >= start) if end == UNBOUNDED else sorts_before
    assert actual == expected
    assert all(key_range.contains(key) for key in actual)


def test_a_prefix_is_read_as_one() -> None:
    key_range = parse_key_range(b"pods/", b"pods0")
    assert (key_range.prefix, key_range.after, key_range.before) == ("pods/", "", "")


def test_a_page_begins_after_the_last_key() -> None:
    key_range = parse_key_range(b"pods/a\x00", b"pods0")
    assert (key_range.prefix, key_range.after) == ("pods/", "pods/a")


def test_two_zeros_request_all_keys() -> None:
    key_range = parse_key_range(UNBOUNDED, UNBOUNDED)
    assert (key_range.prefix, key_range.after, key_range.before) == ("", "", "")
    tree = KeyTree()
    assert tree.keys(key_range.prefix, key_range.after) == []


@pytest.mark.parametrize("key", [b"", b"\xff\xfe", "a\U0010ffff".encode()])
def test_what_is_no_key_is_refused(key: bytes) -> None:
    with pytest.raises(GatewayError):
        parse_key_range(key, b"")


def test_a_range_can_end_among_the_surrogates() -> None:
    key_range = parse_key_range(b"a", b"\xed\xa0")
    assert [key_range.contains(key) for key in "\ud7ff\ue000"] == [True, False]
