"""Two kinds of operations that must not run side by side."""

import asyncio

import pytest

from orchestrator.kubelet.runtime.docker.group_lock import GroupLock


class OperationRecorder:
    """Runs operations of one second and records which ran together."""

    def __init__(self, size: int) -> None:
        self.turns = GroupLock(size)
        self.running: list[str] = []
        self.seen: list[str] = []

    async def run(self, kind: str) -> None:
        async with self.turns.hold(kind):
            self.running.append(kind)
            self.seen.append("".join(sorted(self.running)))
            try:
                await asyncio.sleep(1)
            finally:
                self.running.remove(kind)


async def test_two_kinds_never_run_together_and_take_turns() -> None:
    recorder = OperationRecorder(2)
    await asyncio.gather(*(recorder.run(kind) for kind in "aaaabbab"))
    assert recorder.seen == ["a", "aa", "b", "bb", "a", "aa", "b", "a"]


async def test_one_kind_alone_uses_every_place() -> None:
    recorder = OperationRecorder(3)
    began = asyncio.get_running_loop().time()
    await asyncio.gather(*(recorder.run("a") for _ in range(6)))
    assert asyncio.get_running_loop().time() - began == pytest.approx(2)


async def test_a_cancelled_operation_frees_its_place() -> None:
    recorder = OperationRecorder(1)
    first, second, third = (asyncio.create_task(recorder.run(kind)) for kind in "aba")
    await asyncio.sleep(0.5)
    second.cancel()
    first.cancel()
    await asyncio.gather(first, second, return_exceptions=True)
    await third
    assert recorder.seen == ["a", "a"]
    await recorder.run("b")
