"""Upgrades from earlier releases: a group of members that takes writes, and stored jobs."""

import asyncio
import contextlib
import itertools
import json
import os
import re
import signal
from pathlib import Path

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.e2e.release_trees import (
    find_source_tree,
    release_tree,  # noqa: F401
)
from tests.e2e.releases import CURRENT_TREE, RELEASES, run_python
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.real_loop]

MEMBERS = (1, 2, 3)
WRITES_PER_STAGE = 20
"""Each member must acknowledge this many writes before the upgrade continues."""
WRITE_INTERVAL_SECONDS = 0.05
TIMEOUT_SECONDS = 120


async def run_podium(tree, *arguments):
    return await asyncio.to_thread(run_python, tree, "-m", "orchestrator.cli.main", *arguments)


def kill_members(data_dir):
    """Kill the members of this test's group. ``podium down`` misses an old member that has never become ready."""
    for command_file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if f'"dataDir": "{data_dir}/member-'.encode() in command_file.read_bytes():
                os.kill(int(command_file.parent.name), signal.SIGKILL)


class Writer:
    """Creates ConfigMaps through the API server of one member, and records the acknowledged writes."""

    def __init__(self, member_dir):
        self.member_dir = member_dir
        self.acknowledged = {}

    @contextlib.asynccontextmanager
    async def connect(self):
        transport = HttpTransport(load_kubeconfig(self.member_dir / "kubeconfig"))
        try:
            yield Client(transport)
        finally:
            await transport.close()

    async def write_forever(self):
        names = (f"{self.member_dir.name}-{number}" for number in itertools.count())
        while True:
            try:
                async with self.connect() as client:  # A restarted member listens on a new port.
                    for name in names:
                        config_map = {"metadata": {"name": name}, "data": {"value": name}}
                        created = await client.create(CONFIGMAPS, config_map, "default")
                        self.acknowledged[name] = (created["metadata"]["resourceVersion"], {"value": name})
                        await asyncio.sleep(WRITE_INTERVAL_SECONDS)
            except (TransportError, StatusError) as error:
                if isinstance(error, StatusError) and error.code < 500:
                    raise
                await asyncio.sleep(WRITE_INTERVAL_SECONDS)

    async def read_config_maps(self):
        async with self.connect() as client:
            listing = await client.list(CONFIGMAPS, "default")
        objects = [item.decode() for item in listing.items]
        return {obj["metadata"]["name"]: (obj["metadata"]["resourceVersion"], obj.get("data")) for obj in objects}


async def wait_for_writes(writers):
    targets = {writer: len(writer.acknowledged) + WRITES_PER_STAGE for writer in writers}
    await wait_until(
        lambda: all(len(writer.acknowledged) >= target for writer, target in targets.items()),
        timeout_seconds=TIMEOUT_SECONDS,
        description=f"writes through {[writer.member_dir.name for writer in writers]}",
    )


@pytest.mark.parametrize("release_tree", [RELEASES[-1]], indirect=True)
async def test_a_rolling_upgrade_of_three_members_loses_no_acknowledged_write(release_tree, tmp_path):  # noqa: F811
    data_dir = tmp_path / "podium"
    up = ("up", "--detach", "--data-dir", data_dir, "--members", 3, "--runtime", "simulated", "--listen", "127.0.0.1:0")
    writers = [Writer(data_dir / f"member-{member}") for member in MEMBERS]
    try:
        await run_podium(release_tree, *up)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(writer.write_forever()) for writer in writers]
            await wait_for_writes(writers)
            for upgraded_count, writer in enumerate(writers, 1):
                await run_podium(CURRENT_TREE, "down", "--data-dir", writer.member_dir)
                # While the second member is down, the majority is one old and one new member.
                await wait_for_writes([other for other in writers if other is not writer])
                await run_podium(CURRENT_TREE, *up)  # Starts only the member that is down.
                trees = [find_source_tree(other.member_dir) for other in writers]
                assert trees == [CURRENT_TREE] * upgraded_count + [release_tree] * (len(MEMBERS) - upgraded_count)
                await wait_for_writes(writers)
            for task in tasks:
                task.cancel()
        acknowledged = {name: value for writer in writers for name, value in writer.acknowledged.items()}
        for writer in writers:
            stored = await writer.read_config_maps()
            assert {name: stored.get(name) for name in acknowledged} == acknowledged
            status = json.loads(await run_podium(CURRENT_TREE, "status", "--data-dir", writer.member_dir, "-o", "json"))
            assert status["cluster"]["incarnation"] == 1
    finally:
        kill_members(data_dir)


@pytest.mark.nightly
@pytest.mark.parametrize("release_tree", RELEASES[:-1], indirect=True)
async def test_the_members_of_an_older_release_are_upgraded_only_together(release_tree, tmp_path):  # noqa: F811
    data_dir = tmp_path / "podium"
    up = ("up", "--detach", "--data-dir", data_dir, "--members", 3, "--runtime", "simulated", "--listen", "127.0.0.1:0")
    writer = Writer(data_dir / "member-1")
    try:
        await run_podium(release_tree, *up)
        async with writer.connect() as client:
            await client.create(CONFIGMAPS, {"metadata": {"name": "early"}}, "default")
        record = writer.member_dir / "incarnation.json"  # A member learns the others' ports a second after the start.
        await wait_until(lambda: not record.exists() or len(json.loads(record.read_text()).get("peers", {})) == 2)
        await run_podium(CURRENT_TREE, "down", "--data-dir", writer.member_dir)
        with pytest.raises(AssertionError) as failure:
            await run_podium(CURRENT_TREE, *up)
        # The members of 0.1.0 do not publish their loopback addresses, so only the protocol refuses them.
        output = str(failure.value) + (writer.member_dir / "daemon.log").read_text()
        assert re.search("more than one release away .*stop all of them|upgrade one release at a time", output)
        await run_podium(CURRENT_TREE, "down", "--data-dir", data_dir)
        await run_podium(CURRENT_TREE, *up)
        assert "early" in await writer.read_config_maps()
    finally:
        kill_members(data_dir)


JOBS_PROGRAM = """
import asyncio, math, sys
from actors import Actor, Ask, Job, Jobs, PoolSize, System, submit
from actors.blocking import Run, run

class {name}(Ask[int]{options}):
    number: int

class Worker(Actor):
    async def receive(self, message):
        if sys.argv[2] == "submit":
            await asyncio.Event().wait()
        return math.factorial(*message.args) if isinstance(message, Run) else message.number ** 2

async def main():
    async with System(store=sys.argv[1]) as system:
        jobs = await system.spawn(Jobs, Worker, PoolSize(0, 1), name="jobs")
        for id, message in ("user", {name}(7)), ("library", run(math.factorial, 5)):
            if sys.argv[2] == "submit":
                await submit(jobs, message, id=id, delay_seconds=1.0)
            else:
                print(await Job(jobs, id, type(message)).result())

asyncio.run(main())
"""


@pytest.mark.nightly_except(RELEASES[-1])
@pytest.mark.parametrize(
    ("name", "options"), [("Square", ""), ("Renamed", ", wire_name='__main__.Square'")], ids=["unchanged", "renamed"]
)
def test_jobs_that_the_release_stored_run(release_tree, tmp_path, name, options):  # noqa: F811
    """One job has a message class of the program, and the other job has a message class of the library."""
    store = tmp_path / "jobs.sqlite"
    run_python(release_tree, "-c", JOBS_PROGRAM.format(name="Square", options=""), store, "submit")
    output = run_python(CURRENT_TREE, "-c", JOBS_PROGRAM.format(name=name, options=options), store, "fetch")
    assert output.split() == ["49", "120"]
