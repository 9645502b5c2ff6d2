"""When logs appear in a node's /var/log, and when they go."""

import asyncio
import shutil
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.logs.publisher import KEEP_SECONDS, POLL_SECONDS, LogPublisher
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer, RuntimePod

pytestmark = pytest.mark.real_loop
READER = SimpleNamespace(uid="r", metadata=SimpleNamespace(namespace="default", name="reader"))
CONTAINER = RuntimeContainer("0" * 64, "w", "main", 0, "", "", RunState.RUNNING)


class SteppedClock:
    """``step`` lets the publisher make one round at a later time."""

    def __init__(self):
        self.now, self.sleepers = 0.0, asyncio.Queue()

    def monotonic(self):
        return self.now

    async def sleep(self, seconds):
        self.sleepers.put_nowait(woken := asyncio.Event())
        await woken.wait()

    async def step(self, seconds):
        woken = await self.sleepers.get()
        self.now += seconds
        woken.set()
        self.sleepers.put_nowait(await self.sleepers.get())


class OnePodRuntime:
    before_removal = None

    def __init__(self):
        self.pod, self.lines = RuntimePod("w", "default", "web", None, (CONTAINER,)), [b"1 stdout F one\n"]

    async def pods(self):
        return [self.pod] if self.pod else []

    async def observe(self, uid):
        return self.pod

    async def fetch_log_lines(self, container_id, count):
        return self.lines[-(count or 0) :]


@pytest.fixture
async def node(tmp_path):
    runtime, clock = OnePodRuntime(), SteppedClock()
    publisher = LogPublisher(runtime, tmp_path / "log", tmp_path / "volumes", clock)
    await publisher.open()
    link = tmp_path / f"log/containers/web_default_main-{CONTAINER.id}.log"
    yield SimpleNamespace(runtime=runtime, clock=clock, publisher=publisher, link=link)
    await publisher.close()


async def test_logs_are_published_only_while_a_pod_mounts_them(node, tmp_path):
    await node.runtime.before_removal("w")
    assert not (tmp_path / "log").exists()
    await node.publisher.add_reader(READER)
    assert node.link.read_bytes() == b"1 stdout F one\n"
    shutil.rmtree(tmp_path / "volumes/r")
    await node.clock.step(POLL_SECONDS)
    await node.clock.step(KEEP_SECONDS)
    assert node.publisher.directory.list_entries() == []


async def test_the_last_lines_of_a_removed_pod_stay_for_a_while(node):
    await node.publisher.add_reader(READER)
    await node.clock.step(POLL_SECONDS)
    node.runtime.lines.append(b"2 stdout F two\n")
    await node.runtime.before_removal("w")
    node.runtime.pod = None
    await node.clock.step(POLL_SECONDS)
    await node.clock.step(KEEP_SECONDS - 1)
    assert node.link.read_bytes() == b"".join(node.runtime.lines)
    await node.clock.step(1)
    assert node.publisher.directory.list_entries() == []
