"""The command as a process."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.msgpack import encode

from actors.durable.store import Change
from tests.actors.admin.stores import commit
from tests.e2e.binaries import needs_program

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
ROOT = Path(__file__).parents[3]


def run_shell(script, folder):
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT)}
    command = ["bash", "-eo", "pipefail", "-c", script]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


@needs_program("jq", shutil.which)
async def test_one_pipeline_edits_an_actor_in_a_file(tool, file):
    await commit(file, Change("purses/ann", encode({"coins": 1})))
    name = file.store.name
    script = f"python -m actors export {name} | jq '.fields.coins += 4' | python -m actors import {name} --overwrite"
    assert run_shell(script, file.store.parent).returncode == 0
    assert (await tool.show(file, "purses/ann"))["fields"] == {"coins": 5}


async def test_a_closed_pipe_ends_the_command_quietly(file):
    await commit(file, Change("a", encode({"text": "x" * 1_000_000})))
    result = run_shell(f"python -m actors export {file.store.name} | head -c 9", file.store.parent)
    assert (result.stdout, result.stderr) == ('{"actor":', "")


async def test_the_command_runs_from_the_wheel_of_the_library_alone(file, tmp_path):
    await commit(file, Change("purse", b"\x80"))
    site = tmp_path / "site"
    (site / "podium_actors").mkdir(parents=True)
    (site / "podium_actors/actors").symlink_to(ROOT / "actors")
    shutil.copy(ROOT / "actors/.wheel/loader.py", site / "actors.py")
    for name in ("anyio", "idna", "msgpack", "msgspec", "typing_extensions"):
        source = Path(__import__(name).__file__)
        source = source.parent if source.stem == "__init__" else source
        (site / source.name).symlink_to(source)
    command = f"PYTHONPATH={site} python -S -m actors list"  # -S: no site-packages
    result = run_shell(f"{command} {file.store.name}; {command} etcd://127.0.0.1:1", tmp_path)
    assert result.stdout.splitlines()[1].split() == ["purse", "1", "-", "-"]
    assert result.stderr == "error: this store needs the package aiohttp: install the extra 'etcd'\n"
