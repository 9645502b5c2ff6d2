"""Copies of built-in stores in a real etcd, and in Podium's own gateway."""

import pytest
from msgspec.structs import replace

from actors import Refused
from orchestrator.store.commands import GrantLeaseCommand, WriteCommand
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdRefused
from orchestrator.store.etcd_backend.moving import EtcdMove, MoveRecord
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Compact, Range, Txn
from tests.store.etcd_stores import (
    call_etcd,
    enable_authentication,
    encode_key,
    list_keys,
    put,
    read_start_failure,
    start_store,
)

pytestmark = pytest.mark.real_loop
OFFSET = 5000


async def contribute(url, keys, *, member=0, index=1, members=(0,)):
    machine, client = StateMachine(), EtcdClient([url])
    for revision, key in enumerate(keys, 1):
        machine.replay(revision, 0, Change(key, (b"value",)))
    own = MoveRecord(
        cluster_id="id", log_end=(1, index), revision_offset=OFFSET, members={*members}, moved_members={member}
    )
    try:
        move = EtcdMove(client)
        await move.read_record()
        await move.contribute_log(own, machine, lambda text: None)
    finally:
        await client.close()


async def test_the_latest_log_wins_and_no_store_starts_before_all_members_have_moved(url):
    await contribute(url, ["a", "deleted", "z"], member=1, index=5, members=(1, 2, 3))
    await contribute(url, ["a", "latest"], member=3, index=9, members=(1, 2, 3))
    assert "at these members too: 2" in await read_start_failure(url, EtcdSettings())
    await contribute(url, ["a"], member=2, index=7, members=(1, 2, 3))
    async with start_store(url) as store:
        assert await list_keys(store) == ["a", "latest", "move"]


async def test_a_move_does_not_replace_the_keys_of_a_store(url):
    async with start_store(url) as store:
        await put(store, "first")
        with pytest.raises(EtcdRefused, match="writes to this etcd"):
            await contribute(url, ["a"])
        assert await list_keys(store) == ["first"]


async def test_revisions_continue_after_those_of_the_built_in_store(url):
    await contribute(url, ["a"])
    async with start_store(url) as store:
        revision = (await store.ask(Range("a"))).values[0].mod_revision
        assert revision > OFFSET
        for build_request in (Batch, lambda changes: Txn([], changes), Batch):
            [result] = (await store.ask(build_request([Change("a", (b"new",), expect=revision)]))).results
            assert result.outcome is ChangeOutcome.DONE
            assert result.revision > revision
            revision = result.revision
        stale = [Change("a", (b"",), expect=revision - OFFSET), Change("missing", (b"",), expect=OFFSET - 1)]
        assert ChangeOutcome.DONE not in [result.outcome for result in (await store.ask(Batch(stale))).results]
        with pytest.raises(Refused, match="compacted"):
            await store.ask(Range("", revision=OFFSET))
        await store.ask(Compact(revision - 1))
        earlier = await store.ask(Range("a", revision=revision - 1))
    async with start_store(url) as store:
        assert await store.ask(Range("a", revision=revision - 1)) == earlier


@pytest.mark.e2e
@pytest.mark.parametrize("url", ["etcd"], indirect=True)
@pytest.mark.parametrize("revoked", [("\0", "\0"), ("podium", "podiun")], ids=["read", "write"])
async def test_a_move_needs_the_permissions_of_a_daemon_and_checks_them_without_a_write(url, tmp_path, revoked):
    (tmp_path / "password").write_text("first")
    root, user = (EtcdSettings(user=name, password_file=tmp_path / "password") for name in ("root", "podium"))
    await enable_authentication(url)
    client = EtcdClient([url], user)
    try:
        await EtcdMove(client).check_permissions()
        assert await EtcdMove(client).count_keys() == 0
        key, range_end = map(encode_key, revoked)
        await call_etcd(url, "auth/role/revoke", {"role": "podium", "key": key, "range_end": range_end}, root)
        with pytest.raises(EtcdRefused, match="permission denied"):
            await EtcdMove(client).check_permissions()
    finally:
        await client.close()


RECORD = MoveRecord(cluster_id="id", log_end=(1, 5), revision_offset=OFFSET, members={0})


async def write_record(url, **fields):
    client = EtcdClient([url])
    await EtcdMove(client).write_record(replace(RECORD, **fields))
    await client.close()


@pytest.mark.parametrize(
    ("fields", "index", "copied_keys"),
    [
        pytest.param({}, 5, 1, id="interrupted copy of the same log"),
        pytest.param({}, 4, 0, id="interrupted copy of a later log"),
        pytest.param({"is_copied": True}, 5, 0, id="same log"),
        pytest.param({"is_copied": True, "moved_members": {0}}, 6, 0, id="complete move"),
    ],
)
async def test_a_log_is_copied_only_if_the_move_needs_it(bridge_url, fields, index, copied_keys):
    await write_record(bridge_url, **fields)
    await contribute(bridge_url, ["a", "move"], index=index)
    assert len((await call_etcd(bridge_url, "kv/range", {"key": encode_key("podium/a")})).get("kvs", [])) == copied_keys


@pytest.mark.parametrize(
    ("fields", "reason"),
    [({}, "repeat `podium"), ({"moved_members": {0}}, "is incomplete"), ({"is_undone": True}, "has gone back")],
)
async def test_no_store_starts_after_an_interrupted_or_undone_move(bridge_url, fields, reason):
    await write_record(bridge_url, **fields)
    assert reason in await read_start_failure(bridge_url, EtcdSettings())


async def test_keys_are_copied_in_groups_and_keep_their_leases(bridge_url):
    machine, client, lines = StateMachine(), EtcdClient([bridge_url]), []
    machine.apply(GrantLeaseCommand(0, 60_000, 5))
    machine.apply(WriteCommand(0, [Change("a", (bytes(512 << 10),)), Change("b", (b"",), lease=5)]))
    await EtcdMove(client).contribute_log(RECORD, machine, lines.append)
    await client.close()
    assert lines == ["copying: 1 of 2 keys", "copying: 2 of 2 keys"]
    assert "lease" in (await call_etcd(bridge_url, "kv/range", {"key": encode_key("podium/b")}))["kvs"][0]
