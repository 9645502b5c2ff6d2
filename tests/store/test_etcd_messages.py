"""etcd's protobuf messages, and the mirror that follows their events. The bytes follow rpc.proto and kv.proto."""

import pytest

from orchestrator.store.etcd_backend.messages import (
    LEASE_TIME_TO_LIVE,
    TXN,
    KeyValue,
    WatchEvent,
    decode_watch_responses,
    decode_write_revision,
    encode_conditional_write,
)
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.txn_building import encode_expected_change
from orchestrator.store.etcd_backend.wire import MalformedMessage, decode_response, encode_message
from orchestrator.store.protocol import Change, Value


@pytest.mark.parametrize(
    ("response", "revision"),
    [
        pytest.param("0a03 18ac02 1001", 300, id="succeeded"),
        pytest.param("0a02 1807", None, id="failed"),
        pytest.param("0a02 1807 8001 05 1001", 7, id="unknown field 16"),
        pytest.param("0a02 1807 2d ffffffff 1001", 7, id="unknown field of four bytes"),
    ],
)
def test_a_write_has_a_revision_if_it_has_succeeded(response, revision):
    assert decode_write_revision(bytes.fromhex(response)) == revision


@pytest.mark.parametrize(
    ("decode", "response"),
    [
        pytest.param(decode_write_revision, "1001", id="no header"),
        pytest.param(decode_write_revision, "0a05 1807", id="truncated"),
        pytest.param(lambda message: decode_watch_responses([message]), "5a04 1202 1807", id="event without a key"),
    ],
)
def test_an_incomplete_response_is_malformed(decode, response):
    with pytest.raises(MalformedMessage):
        decode(bytes.fromhex(response))


def test_the_events_of_consecutive_responses_are_merged():
    responses = map(bytes.fromhex, ["0a021807 5a07 1205 0a0161 1807", "0a021808 5a09 0801 1205 0a0161 1808"])
    expected = [WatchEvent(KeyValue(b"a", 0, 7)), WatchEvent(KeyValue(b"a", 0, 8), "DELETE")]
    assert decode_watch_responses(list(responses)).events == expected


@pytest.mark.parametrize("lease", [0, -1, 2**62])
def test_the_short_request_is_the_transaction_that_the_schema_gives(lease):
    compare, put = {"target": "MOD", "key": b"a", "mod_revision": 400}, {"key": b"a", "value": b"", "lease": lease}
    txn = {"compare": [compare], "success": [{"request_put": put}]}
    assert encode_message(TXN.request, txn, 100) == encode_conditional_write(b"a", 300, b"", lease)
    assert decode_response(TXN.request, encode_conditional_write(b"a", 300, b"", lease), 100) == txn


def test_an_expired_lease_has_a_negative_time_to_live():
    assert decode_response(LEASE_TIME_TO_LIVE.response, bytes.fromhex("18 ffffffffffffffffff01")) == {"TTL": -1}


def test_a_negative_lease_takes_ten_bytes():
    assert encode_conditional_write(b"a", 0, b"", -1).endswith(bytes.fromhex("18 ffffffffffffffffff01"))


@pytest.mark.parametrize(
    ("expect", "request_hex"), [(6, "0a07 1002 1a0161 3007 1205 1a03 0a0161"), (5, ""), (None, "")]
)
def test_only_a_change_that_expects_the_known_value_has_a_short_request(expect, request_hex):
    encoded = encode_expected_change(Change("a", None, expect), Value("a", (b"",), 6, 6, 1), "", 0)
    assert encoded == (bytes.fromhex(request_hex) or None)


def test_the_mirror_ignores_old_events_and_remembers_the_last_put_until_its_key_is_deleted():
    mirror, last_put = EtcdMirror(""), KeyValue(b"a", 3, 3)
    mirror.apply(
        [WatchEvent(KeyValue(b"a", 0, 2), "DELETE"), WatchEvent(last_put), WatchEvent(KeyValue(b"b", 2, 2))], 0
    )
    assert list(mirror.machine.live) == ["a"]
    for revision, key, remembered in ((4, b"b", last_put), (5, b"a", None)):
        mirror.apply([WatchEvent(KeyValue(key, 0, revision), "DELETE")], 0)
        assert mirror.last_put == remembered


async def test_a_cancelled_waiter_does_not_affect_the_other_waiters():
    mirror, error = EtcdMirror(""), ConnectionError()
    for revision in (1, 2):
        mirror.wait_for_revision(revision).cancel()
    reached, unreached = mirror.wait_for_revision(1), mirror.wait_for_revision(2)
    mirror.reset(1, [])
    mirror.fail_waiters(error)
    assert (reached.exception(), unreached.exception()) == (None, error)
