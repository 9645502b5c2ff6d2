"""One timer per slot triggers the heartbeats of all nodes in it."""

from typing import Any

from actors import Actor, LoopClock, System
from actors.codec import Header
from orchestrator.kubelet.messages import Heartbeat
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import HEARTBEAT_SECONDS, seconds_to_slot


class FakeKubelet(Actor):
    def __init__(self, received: list[tuple[str, float]], heartbeats: HeartbeatScheduler, slot: int) -> None:
        self._told = received
        self._heartbeats = heartbeats
        self._slot = slot

    async def start(self) -> None:
        self._heartbeats.join(self.context.ref, self._slot)

    async def receive(self, message: Any) -> None:
        assert isinstance(message, Heartbeat)
        self._told.append((self.context.path, self.context.clock.time()))

    async def stop(self, exit: Any) -> None:
        self._heartbeats.leave(self.context.ref)


async def test_each_node_has_a_heartbeat_in_its_slot_every_ten_seconds() -> None:
    async with System("fleet") as system:
        clock = LoopClock()
        received: list[tuple[str, float]] = []
        heartbeats = HeartbeatScheduler(clock)
        await clock.sleep(seconds_to_slot(clock.time(), 0) + 0.5)
        begin = clock.time() - 0.5
        await system.spawn(FakeKubelet, received, heartbeats, 1, name="early")
        await clock.sleep(1.0)
        await system.spawn(FakeKubelet, received, heartbeats, 1, name="late")
        await system.spawn(FakeKubelet, received, heartbeats, 7, name="other")
        await clock.sleep(2 * HEARTBEAT_SECONDS)
        offsets = [(path, round(when - begin)) for path, when in received]
        assert offsets == [
            ("early", 1),
            ("other", 7),
            ("early", 11),
            ("late", 11),
            ("other", 17),
            ("early", 21),
            ("late", 21),
        ]


async def test_a_removed_node_has_no_heartbeats_and_an_empty_slot_has_no_timer() -> None:
    async with System("fleet") as system:
        clock = LoopClock()
        received: list[tuple[str, float]] = []
        heartbeats = HeartbeatScheduler(clock)
        first = await system.spawn(FakeKubelet, received, heartbeats, 3, name="one")
        second = await system.spawn(FakeKubelet, received, heartbeats, 3, name="two")
        await system.stop_actor(first)
        await clock.sleep(HEARTBEAT_SECONDS)
        assert [path for path, _ in received] == ["two"]
        await system.stop_actor(second)
        await clock.sleep(HEARTBEAT_SECONDS)
        assert len(received) == 1
        heartbeats.leave(second)


async def test_a_heartbeat_carries_no_trace_of_another_kubelet() -> None:
    headers: list[Header] = []
    async with System("fleet", tap=lambda header, frame: headers.append(header)) as system:
        clock = LoopClock()
        await system.spawn(FakeKubelet, [], HeartbeatScheduler(clock), 3, name="one")
        await clock.sleep(2 * HEARTBEAT_SECONDS)
    assert [(header.receiver, header.sender) for header in headers] == 2 * [("one", None)]
