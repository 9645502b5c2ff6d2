"""What the last release does with asks that have IDs, with streams, and with stored replies."""

import os
import subprocess
import sys
import tempfile

import pytest

from actors import Refused, System
from tests.actors.durable.till import TILLS, Pay, Total
from tests.actors.durable.two_releases import SECRET, spawn_tills
from tests.actors.encoding.release_trees import CURRENT_TREE, trees  # noqa: F401
from tests.actors.source import Count, read_all

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, pytest.mark.parametrize("trees", ["0a04c6a9"], indirect=True)]


@pytest.fixture
def start_release(trees):  # noqa: F811
    def start(*arguments):
        command = [sys.executable, "-m", "tests.actors.durable.two_releases", *arguments]
        environment = {**os.environ, "PYTHONPATH": f"{trees['release']}{os.pathsep}{CURRENT_TREE}"}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
        return subprocess.Popen(command, cwd=trees["release"], env=environment, text=True, **pipes)

    return start


async def pay_with_id(path, kinds=TILLS):
    async with System(store=path) as system:
        return [
            (await till.ask(Pay(5), 60.0, id="a"), await till.ask(Total())) for till in await spawn_tills(system, kinds)
        ]


async def test_the_release_refuses_an_ask_with_an_id_and_a_stream_without_running_them(start_release):
    """SEMANTICS 8.15, 22.27"""
    with tempfile.TemporaryDirectory() as folder, start_release("serve", f"{folder}/socket") as server:
        assert server.stdout.readline() == "ready\n"
        async with System("client") as system:
            await system.connect(f"unix://{folder}/socket", SECRET)
            for ref in (system.ref("till", "server"), system.ref("anything", "server")):
                with pytest.raises(Refused, match=r"unsupported: .*0\.6\.0 or earlier .* IDs"):
                    await ref.ask(Pay(5), 60.0, id="a")
                with pytest.raises(Refused, match=r"unsupported: .*0\.6\.0 or earlier .* streamed replies"):
                    await read_all(ref, Count(1))
                assert await ref.ask(Total(), 60.0) == 0


async def test_the_state_of_the_release_gains_replies_which_the_release_then_cannot_lose(start_release, tmp_path):
    """SEMANTICS 22.9, 22.27"""
    path = tmp_path / "tills.db"
    assert start_release("pay", path).communicate()[0].split() == ["1"] * 3
    assert await pay_with_id(path) == [(6, 6)] * 3
    for command in ("pay", "migrate"):
        lines = start_release(command, path).communicate()[0].splitlines()
        assert ["does not fit its class" in line for line in lines] == [True] * 3, lines
        assert await pay_with_id(path) == [(6, 6)] * 3


async def test_the_release_opens_a_state_that_has_changed_after_its_replies_expired(start_release, tmp_path):
    """SEMANTICS 22.27"""
    path = tmp_path / "tills.db"
    await pay_with_id(path, [type(kind.__name__, (kind,), {"keep_replies_seconds": 1e-6}) for kind in TILLS])
    async with System(store=path) as system:
        assert [await till.ask(Pay(1), 60.0) for till in await spawn_tills(system)] == [6] * 3
    assert start_release("pay", path).communicate()[0].split() == ["7"] * 3
