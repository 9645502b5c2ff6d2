"""The manual of the last release runs the current code, and each way to fail is noticed."""

import shutil

import pytest

from orchestrator import __version__
from tests.compatibility.__main__ import check_tests
from tests.compatibility.breaks import Break, Edit, check_names
from tests.compatibility.tree import Tree
from tests.e2e.releases import RELEASES

pytestmark = pytest.mark.slow
CASES = f"""
import podium, pytest

def test_current_code():
    assert podium.__version__ == "{__version__}"

def test_teardown(request):
    request.addfinalizer(pytest.fail)

def test_mended():
    assert "before" == "after"

def test_not_mended():
    assert False
"""


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    tree = Tree(folder / "released", folder / "mixed")
    tree.build(RELEASES[-1])
    yield tree
    shutil.rmtree(folder)


def test_a_failure_needs_an_upgrade_step_that_mends_it(tree):
    cases, gone = "examples/test_cases.py", "examples/test_gone.py"
    (tree.mixed / cases).write_text(CASES)
    (tree.mixed / gone).write_text("import actors.gone")
    tests = [f"{cases}::test_mended", f"{cases}::test_not_mended"]
    assert sorted(check_tests(tree, [Break("step", [], tests, [Edit(cases, "before", "after")])], [cases, gone])) == [
        f"failed: {cases}::test_not_mended, after its upgrade step",
        f"failed: {cases}::test_teardown",
        f"failed: {gone}",
    ]


def test_a_run_that_ends_without_a_report_fails(tree):
    (tree.mixed / "examples/test_exit.py").write_text("import os\ndef test_exit(): os._exit(0)")
    assert check_tests(tree, [], ["examples/test_exit.py"]) == ["not run: examples/test_exit.py"]


def test_a_removed_member_of_the_manual_is_missing(tree):
    with (tree.mixed / "actors/jobs/job.py").open("a") as module:
        module.write("del Job.cancel\n")
    problems = check_names(tree.describe_names(tree.released), tree.describe_names(tree.mixed), [])
    assert "missing: member actors.Job.cancel" in problems
