"""The driver passes only seeds that it has run on the current code."""

import subprocess
from dataclasses import replace
from importlib import import_module

import pytest

from tests.simulations.catalog import SIMULATIONS, Simulation
from tests.simulations.driver import locate_progress, run_simulation

pytestmark = pytest.mark.slow
SAMPLE = Simulation("sample", "tests.simulations.sample", 1, 1)


def test_every_simulation_can_be_imported():
    assert all(callable(import_module(simulation.module).run_seed) for simulation in SIMULATIONS.values())


def test_the_first_failing_seed_ends_the_run(capsys):
    assert not run_simulation(SAMPLE, range(990, 1002), jobs=2)
    output = capsys.readouterr().out
    assert "seed 1000: AssertionError: a write was lost" in output
    assert output.endswith("replay: make simulate-sample FIRST=1000 SEEDS=1\n10 passed, 1 failed\n")


@pytest.mark.parametrize(
    ("seed", "timeout_seconds", "reason"),
    [(1001, 60, "SystemExit"), (1002, 60, "a worker process died"), (1003, 0.5, "SeedTimeout")],
)
def test_a_seed_that_exits_or_hangs_fails(seed, timeout_seconds, reason, capsys):
    assert not run_simulation(replace(SAMPLE, timeout_seconds=timeout_seconds), range(seed, seed + 1))
    assert f"seed {seed}: {reason}" in capsys.readouterr().out


def test_a_long_run_needs_every_required_event(capsys):
    assert run_simulation(SAMPLE, range(500))
    assert not run_simulation(SAMPLE, range(1, 501))
    assert capsys.readouterr().out.endswith("never happened in 500 seeds: zero\n")


def test_only_an_unfinished_run_is_continued(tmp_path, capsys):
    for seconds, summary in (
        (0, "sum 1, zero 0\n1 passed, 0 failed\n"),
        (600, "sum 10, zero 0\n3 passed, 0 failed, after 1 in earlier runs\n"),
        (600, "sum 10, zero 0\n4 passed, 0 failed\n"),
    ):
        assert run_simulation(SAMPLE, range(1, 5), seconds=seconds, progress=tmp_path / "progress.json")
        assert capsys.readouterr().out.endswith(summary)


def test_progress_belongs_to_the_code_and_the_seeds(tmp_path):
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    (tmp_path / "code.py").write_text("limit = 1")
    commit = "git add . && git -c user.name=Test -c user.email=test@example.com commit --quiet --message Code"
    subprocess.run(commit, shell=True, cwd=tmp_path, check=True)
    path = locate_progress(tmp_path, SAMPLE, range(5))
    assert locate_progress(tmp_path, SAMPLE, range(5)) == path
    assert locate_progress(tmp_path, SAMPLE, range(1, 6)) != path
    (tmp_path / "code.py").write_text("limit = 2")
    assert locate_progress(tmp_path, SAMPLE, range(5)) is None
    subprocess.run(commit, shell=True, cwd=tmp_path, check=True)
    assert locate_progress(tmp_path, SAMPLE, range(5)) != path
