"""Replies in the real stores."""

import asyncio

import pytest

from actors import Keyed, Refused, System
from actors.durable.etcd import EtcdStore
from tests.actors.durable.till import TILLS, Pay, Total

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


async def test_replies_survive_snapshots_and_restarts_and_end_with_erase(real_store):
    """SEMANTICS 22.24, 22.26

    The IDs are long, so that the replies outgrow the first snapshots and reach the limit of etcd.
    """
    for run in range(3):
        async with System(f"run-{run}", store=real_store) as system:
            for kind in TILLS[:2]:
                till = (await system.spawn(Keyed(kind), name=kind.__name__)).of("x")
                asks = (till.ask(Pay(1), 60.0, id=f"{number:0256}") for number in range(500 * min(run + 1, 2)))
                replies = await asyncio.gather(*asks, return_exceptions=True)
                kept = min(len(replies), 903) if isinstance(real_store, EtcdStore) else len(replies)
                assert replies[:kept] == list(range(1, kept + 1))
                assert all(isinstance(reply, Refused) and reply.code == "replies full" for reply in replies[kept:])
                assert await till.ask(Total(), 60.0) == kept
                if run == 2:
                    await till.ask(Pay(0, ("erase",)), 60.0)
                    assert await till.ask(Pay(7), 60.0, id=f"{0:0256}") == 7
