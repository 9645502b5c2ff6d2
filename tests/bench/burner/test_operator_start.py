import asyncio
import os

import pytest

from orchestrator.bench.burner.processes import run_operator

pytestmark = pytest.mark.real_loop


async def test_an_operator_whose_start_is_cancelled_is_stopped(tmp_path, monkeypatch):
    create_process, processes = asyncio.create_subprocess_exec, []

    async def create_and_cancel(*command, **options):
        processes.append(await create_process(*command, **options))
        runner.cancel()
        await asyncio.sleep(0)
        return processes[0]

    async def run():
        async with asyncio.TaskGroup() as group, run_operator("one", ["sleep", "60"], "", tmp_path / "log", group):
            pass

    monkeypatch.setattr(asyncio, "create_subprocess_exec", create_and_cancel)
    runner = asyncio.create_task(run())
    with pytest.raises(asyncio.CancelledError):
        await runner
    with pytest.raises(ProcessLookupError):
        os.kill(processes[0].pid, 0)
