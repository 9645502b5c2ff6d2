"""The table of steps names only things that exist, and leaves no test out."""

import fnmatch
import re
from pathlib import Path

from tools.runner.table import RELEASE_TESTS, STEPS, Part, find_nightly_files, split_tests

ROOT = Path(__file__).parents[2]
COMMANDS = "\n".join(step.command for step in STEPS)


def test_step_names_are_unique():
    assert len({step.name for step in STEPS}) == len(STEPS)


def test_every_path_module_and_planted_bug_exists():
    paths = re.findall(r"\b(?:tests|tools|examples)/[\w/.-]+", COMMANDS)
    paths += [module.replace(".", "/") for module in re.findall(r"\btests\.[\w.]+", COMMANDS)]
    for suite, patches in re.findall(r"(\w+) --only (.*)", COMMANDS):
        paths += [f"tests/{suite}/mutants/{patch}.patch" for patch in patches.split()]
    assert [path for path in paths if not (ROOT / path).exists() and not (ROOT / f"{path}.py").exists()] == []


def test_a_test_belongs_to_the_part_with_the_most_specific_path():
    parts = Part("a", "ci", "a"), Part("b", "full", "a/test_b.py"), Part("other", "ci", ".")
    assert [step.command for step in split_tests("slow", "pytest", *parts)] == [
        "pytest tests/a --ignore=tests/a/test_b.py",
        "pytest tests/a/test_b.py",
        "pytest tests --ignore=tests/a --ignore=tests/a/test_b.py",
    ]


def test_new_test_files_run_in_ci():
    catch_all_steps = {step.name for step in STEPS if step.suite == "ci" and " tests --ignore" in step.command}
    assert catch_all_steps == {"slow-other", "e2e-other"}


def test_only_test_modules_use_the_nightly_mark():
    """The table would not find a test that imports its mark."""
    assert {path.name.startswith("test_") for path in find_nightly_files()} == {True}


def test_a_suite_runs_every_listed_make_target():
    listed = re.findall(r"^([\w%-]+):.*## ", (ROOT / "Makefile").read_text(), re.MULTILINE)
    commands = COMMANDS + (ROOT / "tests/tools/run_targets.sh").read_text()
    # This step calls the target's program itself, because make would hide the exit status 77.
    commands = commands.replace("python -m tests.engines", "make test-engines")
    called = re.findall(r"^make (\S+)", commands, re.MULTILINE)
    assert "test" in listed
    assert [target for target in listed if not fnmatch.filter(called, target.replace("%", "*"))] == []


def test_the_release_check_has_its_nightly_tests_and_draws_no_new_seeds():
    steps = [step for step in STEPS if step.belongs_to("release")]
    assert {*RELEASE_TESTS, "unit", "lowest-dependencies", "conformance"} <= {step.name for step in steps}
    assert [step.name for step in steps if "today" in step.command or "newest" in step.command] == []
