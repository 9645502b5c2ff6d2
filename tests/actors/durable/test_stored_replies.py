"""Replies in the real stores."""

import asyncio
import tempfile
from pathlib import Path

import pytest

from actors import Keyed, Refused, System
from actors.durable.etcd import EtcdStore
from tests.actors.durable import postgres
from tests.actors.durable.till import TILLS, Pay, Total
from tests.e2e.binaries import needs_program
from tests.store import etcd

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

LEASE_SECONDS = 300


@pytest.fixture(
    params=["sqlite", "etcd", pytest.param("postgres", marks=needs_program("initdb", postgres.find_binary))]
)
def store(request, tmp_path):
    if request.param == "sqlite":
        yield tmp_path / "tills.db"
    elif request.param == "etcd":
        with etcd.run_etcd(tmp_path / "etcd") as url:
            yield EtcdStore(url, lease_seconds=LEASE_SECONDS)
    else:
        pytest.importorskip("asyncpg")
        from actors.durable.postgres import PostgresStore

        with tempfile.TemporaryDirectory() as folder, postgres.run_postgres(Path(folder)) as url:
            yield PostgresStore(url, lease_seconds=LEASE_SECONDS)


async def test_replies_survive_snapshots_and_restarts_and_end_with_erase(store):
    """SEMANTICS 22.24, 22.26

    The IDs are long, so that the replies outgrow the first snapshots and reach the limit of etcd.
    """
    for run in range(3):
        async with System(f"run-{run}", store=store) as system:
            for kind in TILLS[:2]:
                till = (await system.spawn(Keyed(kind), name=kind.__name__)).of("x")
                asks = (till.ask(Pay(1), 60.0, id=f"{number:0256}") for number in range(500 * min(run + 1, 2)))
                replies = await asyncio.gather(*asks, return_exceptions=True)
                kept = min(len(replies), 903) if isinstance(store, EtcdStore) else len(replies)
                assert replies[:kept] == list(range(1, kept + 1))
                assert all(isinstance(reply, Refused) and reply.code == "replies full" for reply in replies[kept:])
                assert await till.ask(Total(), 60.0) == kept
                if run == 2:
                    await till.ask(Pay(0, ("erase",)), 60.0)
                    assert await till.ask(Pay(7), 60.0, id=f"{0:0256}") == 7
