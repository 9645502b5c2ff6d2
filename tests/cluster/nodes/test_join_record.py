"""A node that somebody deletes has no rights until it joins again."""

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import NODES, SERVICES
from orchestrator.client.protocol import Identity
from orchestrator.cluster.nodes.join_record import update_join_entries, write_join_record
from tests.controllers.control_plane import start_control_plane


def test_the_record_keeps_the_time_of_a_removal_when_the_node_returns() -> None:
    entries = update_join_entries({}, {"a", "b"}, 100.0)
    assert entries == {"a": "joined", "b": "joined"}
    after_removal = update_join_entries(entries, {"b"}, 200.0)
    assert after_removal == {"a": "removed at 200", "b": "joined"}
    assert update_join_entries(after_removal, {"b"}, 300.0) == after_removal
    after_return = update_join_entries(after_removal, {"a", "b"}, 400.0)
    assert after_return == {"a": "joined, removed at 200", "b": "joined"}
    assert update_join_entries(after_return, {"b"}, 500.0)["a"] == "removed at 500"


async def test_a_removed_node_is_refused_everything_until_it_has_a_new_certificate() -> None:
    async with start_control_plane() as harness:
        now = harness.system.clock.time()
        old, new = (
            harness.client_of(
                Identity("system:node:a", ("system:nodes", "system:authenticated"), remote=True, since=since)
            )
            for since in (now - 300.0, now + 700.0)
        )
        await old.create(NODES, {"metadata": {"name": "a"}})
        await write_join_record(harness.client, {"a"}, now)
        assert (await old.get(NODES, "a"))["metadata"]["name"] == "a"
        await harness.client.delete(NODES, "a")
        await write_join_record(harness.client, set(), now + 600.0)
        await harness.settle(1.0)
        for refused in (old.get(NODES, "a"), old.create(NODES, {"metadata": {"name": "a"}}), old.list(SERVICES)):
            with pytest.raises(StatusError, match='node "a" was removed from the cluster') as error:
                await refused
            assert error.value.code == 403
        await new.create(NODES, {"metadata": {"name": "a"}})
        await write_join_record(harness.client, {"a"}, now + 800.0)
        await harness.settle(1.0)
        with pytest.raises(StatusError, match="was removed"):
            await old.get(NODES, "a")
