"""The package ``podium`` offers the public names of ``orchestrator``."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

import orchestrator
import podium


@pytest.mark.parametrize("name", orchestrator.PUBLIC)
def test_each_public_name_is_the_same_object(name):
    assert getattr(podium, name) is getattr(orchestrator, name)
    assert name in dir(podium)


def test_type_checkers_see_the_same_names():
    declared = re.findall(r"import (\w+) as \1", Path(podium.__file__).read_text())
    assert sorted(declared) == sorted([*orchestrator.PUBLIC, "__version__"])


def test_internal_packages_are_not_offered():
    with pytest.raises(AttributeError, match="module 'podium' has no attribute 'store'"):
        _ = podium.store


def test_the_manual_and_the_examples_import_from_podium():
    root = Path(__file__).parents[2]
    files = [root / "README.md", *root.glob("docs/g*/*.md"), *root.glob("examples/**/*.py")]
    assert [path for path in files if re.search(r"^ *(from|import) orchestrator", path.read_text(), re.MULTILINE)] == []


@pytest.mark.parametrize("statement", ["from podium import Cluster", "import podium.faults"])
@pytest.mark.parametrize("file", ["orchestrator.py", "orchestrator/__init__.py", "actors.py", "actors/__init__.py"])
def test_an_import_names_the_module_that_hides_a_package_without_running_that_module(tmp_path, file, statement):
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text("raise SystemExit('the module ran')")
    errors = subprocess.run([sys.executable, "-c", statement], cwd=tmp_path, capture_output=True, text=True).stderr
    assert errors.splitlines()[-1].startswith(f"ImportError: {tmp_path / file} hides Podium's package")


def test_only_a_version_with_a_dated_changelog_entry_lacks_the_development_suffix():
    heading = re.search(r"^## (.*)", (Path(__file__).parents[2] / "CHANGELOG.md").read_text(), re.MULTILINE)[1]
    if podium.__version__.endswith(".dev0"):
        assert heading == "Unreleased"
    else:
        assert re.fullmatch(rf"{re.escape(podium.__version__)} \(\d{{4}}-\d\d-\d\d\)", heading)
