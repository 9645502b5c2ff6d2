import asyncio

from orchestrator.kubelet.runtime.docker.inspect_cache import InspectCache


class FakeInspectEngine:
    """Numbers its replies, each of which takes a second."""

    def __init__(self) -> None:
        self.inspections = InspectCache()
        self.asked = 0

    async def inspect(self, container_id):
        self.asked += 1
        reply = {"number": self.asked}
        await asyncio.sleep(1)
        return reply

    async def number(self, summary="running"):
        return (await self.inspections.get_or_inspect("web", summary, self.inspect))["number"]


async def test_a_container_is_inspected_again_after_an_event_or_a_change_in_the_list() -> None:
    engine = FakeInspectEngine()
    with engine.inspections.while_receiving_events():
        assert [await engine.number(), await engine.number()] == [1, 1]
        engine.inspections.invalidate("web")
        assert [await engine.number(), await engine.number()] == [2, 2]
        assert [await engine.number("exited"), await engine.number("exited")] == [3, 3]


async def test_a_reply_that_an_event_overtook_is_not_remembered() -> None:
    engine = FakeInspectEngine()
    with engine.inspections.while_receiving_events():
        asyncio.get_running_loop().call_later(0.5, engine.inspections.invalidate, "web")
        assert [await engine.number(), await engine.number()] == [1, 2]


async def test_nothing_is_remembered_from_a_time_without_events() -> None:
    engine = FakeInspectEngine()
    assert [await engine.number(), await engine.number()] == [1, 2]
    with engine.inspections.while_receiving_events():
        assert await engine.number() == 3
        interrupted = asyncio.create_task(engine.number("exited"))
        await asyncio.sleep(0.5)
    with engine.inspections.while_receiving_events():
        assert await interrupted == 4
        assert engine.inspections.get_cached("web") is None
