"""The tests of a release run the current code, and each way to fail is noticed."""

import shutil
import sys
from pathlib import Path

import pytest

from orchestrator import __version__
from tests.compatibility.__main__ import run_selection
from tests.compatibility.changes import Changes, Failure
from tests.compatibility.selection import Selection
from tests.compatibility.tree import Tree
from tests.e2e.releases import CURRENT_TREE, RELEASES

pytestmark = pytest.mark.slow
CASES = f"""
import os, subprocess, sys, time
import pytest
from orchestrator.former_module import __version__

def test_in_process():
    assert __version__ == "{__version__}"

@pytest.mark.timeout(120)
@pytest.mark.parametrize("options", [dict(), dict(cwd="/", env=dict(PATH=os.environ["PATH"]))])
def test_in_subprocess(options):
    program = "import orchestrator; assert orchestrator.__version__ == '{__version__}'"
    subprocess.run([sys.executable, "-c", program], check=True, **options)

@pytest.mark.slow
def test_hang():
    time.sleep(100)

def test_teardown(request):
    request.addfinalizer(pytest.fail)

def test_listed():
    assert False
"""


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    tree = Tree(tmp_path_factory.mktemp("release"), CURRENT_TREE.resolve())
    tree.build(RELEASES[-2])  # The version of this release never equals the current version.
    tree.check_origins()
    yield tree
    shutil.rmtree(tree.root)


def test_the_current_code_runs_and_each_unlisted_failure_is_a_problem(tree):
    (tree.root / "tests/test_cases.py").write_text(CASES)
    (tree.root / "tests/test_gone.py").write_text("import actors.gone")
    (tree.root / "tests/test_broken.py").write_text("raise TypeError")
    (tree.root / "tests/conftest.py").write_text("")
    tree.follow_moves({"orchestrator.former_module": "orchestrator"})
    selection = Selection(("tests/test_cases.py", "tests/test_gone.py", "tests/test_broken.py"), "")
    changes = Changes("old", failures=[Failure(["tests/test_cases.py::test_listed"], "internal name", "It has moved.")])
    assert sorted(run_selection(tree, selection, changes, 2)) == [
        "failed: tests/test_broken.py",
        "failed: tests/test_cases.py::test_hang",
        "failed: tests/test_cases.py::test_teardown",
        "not importable: tests/test_gone.py",
    ]


def test_a_run_that_ends_without_a_report_fails(tree):
    (tree.root / "test_exit.py").write_text("import os\ndef test_pass(): pass\ndef test_exit(): os._exit(0)")
    assert run_selection(tree, Selection(("test_exit.py",), ""), Changes("old"), 60)


def test_a_selection_of_changed_tests_may_be_empty(tree):
    (tree.root / "test_new.py").write_text("def test_pass(): pass")
    assert run_selection(tree, Selection(("test_new.py",), "unchanged"), Changes("old"), 60) == []
    assert run_selection(tree, Selection(("test_new.py",), "slow"), Changes("old"), 60)


def test_an_unused_move_is_refused(tree):
    with pytest.raises(ValueError, match="no test of the release imports"):
        tree.follow_moves({"actors.never_imported": "actors.other"})


def test_a_virtual_environment_with_other_code_is_refused(tree, tmp_path):
    (tmp_path / ".venv").symlink_to(Path(sys.prefix))
    with pytest.raises(ValueError, match="does not import Podium from"):
        Tree(tree.root, tmp_path).check_origins()
