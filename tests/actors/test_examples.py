"""The programs in examples/actors run and print the expected output."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
EXPECTED_OUTPUT = {
    "chat": "ann and bob heard: ann: is anybody there? | bob: I am",
    "crawler": "40 pages, each once: 40 requests, ",
    "newsletter": "60 readers have their mail after two runs, ",
    "pipeline": "60000 lines, 20010 for the start page; one of 3 processes was killed",
    "processes": "2668 primes below 24000, 2 of 3 processes left",
    "saga": "stock, card and carrier agree, after ",
    "web": "ann put 5 pears, 2 were too many; bob has {'apple': 1}",
}
SERVERS = {"devices", "meter"}
"""They run until they are stopped, by test_services.py."""


def run_example(name: str) -> str:
    command = [sys.executable, "-W", "error", "-m", f"examples.actors.{name}"]
    process = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=60.0)
    assert process.returncode == 0, process.stdout + process.stderr
    assert "Traceback" not in process.stderr
    return process.stdout.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.parametrize("name", EXPECTED_OUTPUT)
def test_an_example_runs(name: str) -> None:
    assert run_example(name).startswith(EXPECTED_OUTPUT[name])


@pytest.mark.slow
def test_the_crawler_keeps_to_its_rate() -> None:
    rate = float(run_example("crawler").split()[-4])
    assert rate <= 55.0


def test_each_example_is_run() -> None:
    programs = {path.stem for path in (ROOT / "examples/actors").glob("*.py") if "__main__" in path.read_text()}
    assert programs == {*EXPECTED_OUTPUT, *SERVERS}
