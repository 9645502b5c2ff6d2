"""The table of steps names only things that exist, and leaves no test out."""

import fnmatch
import re
from pathlib import Path

from tools.runner.command import NEW_CANDIDATE
from tools.runner.table import NIGHTLY, STEPS, split_tests

ROOT = Path(__file__).parents[2]
COMMANDS = "\n".join(step.command for step in STEPS)


def test_step_names_are_unique():
    assert len({step.name for step in STEPS}) == len(STEPS)


def test_every_path_and_module_exists():
    paths = re.findall(r"\b(?:tests|tools|examples)/[\w/.-]+", COMMANDS)
    paths += [module.replace(".", "/") for module in re.findall(r"\btests\.[\w.]+", COMMANDS)]
    assert [path for path in paths if not (ROOT / path).exists() and not (ROOT / f"{path}.py").exists()] == []


def test_a_test_belongs_to_the_part_with_the_most_specific_path():
    steps = split_tests("slow", "pytest", a="a", b="a/test_b.py", other=".")
    assert [step.command for step in steps.values()] == [
        "pytest tests/a --ignore=tests/a/test_b.py",
        "pytest tests/a/test_b.py",
        "pytest tests --ignore=tests/a --ignore=tests/a/test_b.py",
    ]


def test_new_test_files_run_in_ci():
    catch_all_steps = {step.name for step in STEPS if step.suite == "ci" and " tests --ignore" in step.command}
    assert catch_all_steps == {"slow-other", "e2e-packages"}


def find_helpers(pattern):
    helpers = (path for path in (ROOT / "tests").rglob("*.py") if not path.match("test_*.py"))
    return {str(path.relative_to(ROOT / "tests")) for path in helpers if re.search(pattern, path.read_text())}


def test_only_test_modules_use_the_nightly_mark():
    """The table would not find a test that imports its mark."""
    assert find_helpers(r"mark\.nightly") == set()


def test_each_group_of_nightly_files_is_a_step():
    assert all(".py" in step.command for step in NIGHTLY.values())
    assert {step.name for step in NIGHTLY.values()} <= {step.name for step in STEPS}


def test_every_path_that_makes_a_release_repeat_a_step_exists():
    paths = {*NEW_CANDIDATE, *(path for step in STEPS for path in step.area)} - {"."}
    assert [path for path in paths if not any(ROOT.glob(path))] == []


def test_any_fix_repeats_ci_and_the_wheels_and_no_other_long_step():
    always = {step.name for step in STEPS if step.belongs_to("release") and step.area == (".",)}
    assert always == {step.name for step in STEPS if step.suite == "ci"} | {"wheels", "conformance-programs"}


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
    assert {"nightly-upgrades", "last-release", "unit", "conformance"} <= {step.name for step in steps}
    assert [step.name for step in steps if re.search("today|newest|rev-parse", step.command)] == []
