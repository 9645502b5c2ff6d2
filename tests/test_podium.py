"""The package ``podium`` offers the public names of ``orchestrator``."""

import re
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
    root = Path(__file__).parents[1]
    files = [root / "README.md", *root.glob("docs/g*/*.md"), *root.glob("examples/**/*.py")]
    assert [path for path in files if re.search(r"^ *(from|import) orchestrator", path.read_text(), re.MULTILINE)] == []
