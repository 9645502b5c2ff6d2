import os
import threading
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes import mount_timeout
from orchestrator.kubelet.volumes.mount_timeout import check_mount_responds, run_with_timeout

pytestmark = pytest.mark.real_loop


async def test_a_mount_that_does_not_answer_is_asked_once(tmp_path: Path) -> None:
    unblock, calls = threading.Event(), []

    def hang() -> bool:
        calls.append(1)
        return unblock.wait(60)

    with pytest.raises(RuntimeFailure, match="does not answer"):
        await run_with_timeout(tmp_path, hang, 0.05)
    with pytest.raises(RuntimeFailure, match="does not answer"):
        await run_with_timeout(tmp_path, hang, 120)  # To wait for the first call would return its result.
    assert calls == [1]
    assert await run_with_timeout(tmp_path / "other", os.getpid) == os.getpid()
    unblock.set()


async def test_a_missing_mount_point_is_named(tmp_path: Path) -> None:
    await check_mount_responds(tmp_path)
    with pytest.raises(RuntimeFailure, match="gone: No such file"):
        await check_mount_responds(tmp_path / "gone")


async def test_long_work_goes_on_while_its_mount_responds(tmp_path, monkeypatch):
    checks = threading.Semaphore(0)

    async def count_check(mount):
        checks.release()

    def wait_for_three_checks():
        return all(checks.acquire(timeout=30) for _ in range(3))

    monkeypatch.setattr(mount_timeout, "check_mount_responds", count_check)
    assert await run_with_timeout(tmp_path, wait_for_three_checks, 0.001, while_responsive=True)


async def test_a_mount_is_used_again_after_its_operation_has_ended(tmp_path):
    unblock, before = threading.Event(), set(threading.enumerate())
    with pytest.raises(RuntimeFailure, match="does not answer"):
        await run_with_timeout(tmp_path, lambda: unblock.wait(60), 0)
    [thread] = set(threading.enumerate()) - before
    unblock.set()
    thread.join()
    assert await run_with_timeout(tmp_path, os.getpid) == os.getpid()
