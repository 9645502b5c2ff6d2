"""The library without the rest of Podium: the distribution ``podium-actors`` of ``actors/pyproject.toml``."""

import os
import subprocess
import sys
import tomllib
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = ("anyio", "idna", "msgpack", "msgspec", "typing_extensions")
PROGRAM = """
import sys
import asyncio
from actors import Actor, Ask, Durable, System
from actors import worker_main as worker
from actors.testing import DeterministicLoop

class Add(Ask[int]):
    amount: int

class Purse(Actor):
    coins: Durable[int] = 0

    async def receive(self, message: Add) -> int:
        self.coins += message.amount
        return self.coins

async def main():
    async with System(store=sys.argv[1]) as system:
        purse = await system.spawn(Purse, name="purse")
        print(await purse.ask(Add(3)))

asyncio.run(main())
"""


def read_project_table(path: str) -> dict[str, Any]:
    table: dict[str, Any] = tomllib.loads((ROOT / path).read_text())["project"]
    return table


@pytest.mark.slow
def test_three_packages_and_what_they_need_suffice(tmp_path: Path) -> None:
    for name in PACKAGES:
        spec = find_spec(name)
        assert spec is not None
        assert spec.origin is not None
        source = Path(spec.origin)
        source = source.parent if spec.submodule_search_locations else source
        (tmp_path / source.name).symlink_to(source)
    (tmp_path / "actors").symlink_to(ROOT / "actors")
    command = [sys.executable, "-S", "-c", PROGRAM, str(tmp_path / "state.db")]  # -S: no site-packages
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    process = subprocess.run(command, capture_output=True, text=True, env=environment, check=False)
    assert process.stdout == "3\n", process.stderr


def test_both_distributions_have_the_same_version_and_bounds() -> None:
    alone, whole = read_project_table("actors/pyproject.toml"), read_project_table("pyproject.toml")
    assert alone["dynamic"] == whole["dynamic"] == ["version"]
    assert alone["requires-python"] == whole["requires-python"]
    assert [line.partition(">")[0] for line in alone["dependencies"]] == ["anyio", "msgpack", "msgspec"]
    optional = [line for lines in alone["optional-dependencies"].values() for line in lines]
    extras = whole["optional-dependencies"]
    assert {*alone["dependencies"], *optional} <= {*whole["dependencies"], *extras["postgres"], *extras["pydantic"]}
