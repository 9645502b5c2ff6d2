"""Only a listed failure passes, and only a current entry may stay in the list."""

import pytest

from tests.compatibility.changes import CHANGES_FILE, list_problems, parse_changes
from tests.compatibility.recorder import are_helpers_kept, find_unchanged_tests
from tests.compatibility.tree import rewrite_imports
from tests.e2e.releases import CURRENT_TREE, RELEASES


def test_the_list_is_about_the_last_release():
    assert parse_changes((CURRENT_TREE / CHANGES_FILE).read_text()).release == RELEASES[-1]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ('failures = [{tests = ["a"], reason = "flaky", explanation = "b"}]', "flaky"),
        ('failures = [{tests = ["a"], reason = "lifted limit", explanation = ""}]', "explanation"),
        ('moved = {"actors.Pool" = "actors.jobs.Pool"}', "released API"),
        ('moved = {"actors.durable" = "actors.stored"}', "released API"),
    ],
)
def test_an_inadmissible_entry_is_refused(text, error):
    with pytest.raises(ValueError, match=error):
        parse_changes(f'release = "a"\n{text}')


@pytest.mark.parametrize(
    ("outcomes", "entry", "problems"),
    [
        ({"a/m::f[1]": "failed", "a/m::f[2]": "passed"}, "a/m::f", []),
        ({"a/m::f[1]": "failed", "a/m::f[2]": "failed"}, "a/m::f[1]", ["failed: a/m::f[2]"]),
        ({"a/m::f": "failed"}, "a/m", ["failed: a/m::f", "stale entry, which matches no failure: a/m"]),
        ({"a/m::f": "passed"}, "a/m::f", ["stale entry, which passes: a/m::f"]),
        ({}, "a/m::f", ["stale entry, which matches no failure: a/m::f"]),
        ({"a/m::f": "deselected"}, "a/m::f", []),
        ({"a/m": "skipped"}, "a/m::f", []),
        ({"a/m::f": "not run"}, "a/m::f", ["not run: a/m::f"]),
        ({"a/m": "not importable"}, "a/m", []),
        ({"a/m": "not importable"}, "another/m", ["not importable: a/m"]),
    ],
)
def test_failures_and_entries_must_match(outcomes, entry, problems):
    assert list_problems({"a/n::g": "passed", **outcomes}, [entry], ["a"]) == problems


def test_a_run_without_any_test_fails():
    assert list_problems({"a/n::f": "skipped"}, [], ["a"]) == ["no test has run: a"]


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("from a.old.inner import f as g", "from b.new.inner import f as g"),
        ("if x:\n from a import (\n old, c)\ny", "if x:\n from b import new as old; from a import c as c\n\ny"),
        ("from a.older import f\nname = 'a.old.F'", "from a.older import f\nname = 'a.old.F'"),
    ],
)
def test_only_the_imports_of_a_moved_name_change(source, expected):
    assert rewrite_imports(source, "a.old", "b.new") == expected


@pytest.mark.parametrize(
    ("old", "new", "unchanged"),
    [
        ("import a", "import b", {"test_a", "test_b"}),
        ("assert LIMIT", "assert not LIMIT", {"test_b"}),
        ("def test_b", "@skip\ndef test_b", {"test_a"}),
        ("LIMIT = 1", "LIMIT = 2", set()),
    ],
)
def test_a_test_changes_with_its_body_its_marks_and_its_helpers(tmp_path, old, new, unchanged):
    source = "import a\nLIMIT = 1\ndef test_a(): assert LIMIT\ndef test_b(): pass"
    (tmp_path / "old").write_text(source)
    (tmp_path / "new").write_text(source.replace(old, new))
    assert find_unchanged_tests(tmp_path / "old", tmp_path / "new") == unchanged
    assert find_unchanged_tests(tmp_path / "old", tmp_path / "deleted") == set()


RELEASED_FILES = {
    "tests/conftest.py": 'pytest_plugins = ["tests.plugin"]',
    "tests/plugin.py": "LIMIT = 1",
    "tests/a/test_a.py": "from tests.b.direct import build",
    "tests/a/cases.txt": "1",
    "tests/b/direct.py": "from tests.b import indirect\ndef build(): pass",
    "tests/b/indirect.py": "LIMIT = 1",
    "tests/b/unused.py": "LIMIT = 1",
}


@pytest.mark.parametrize(
    ("file", "content", "is_kept"),
    [
        ("tests/b/unused.py", "LIMIT = 2", True),
        ("tests/b/indirect.py", "LIMIT = 1\nADDED = 2", True),
        ("tests/b/indirect.py", "LIMIT = 2", False),
        ("tests/plugin.py", "LIMIT = 2", False),
        ("tests/conftest.py", "", False),
        ("tests/a/cases.txt", "2", False),
    ],
)
def test_a_test_changes_with_its_imported_helpers_its_plugins_and_its_data(tmp_path, file, content, is_kept):
    for tree, files in (("old", RELEASED_FILES), ("new", RELEASED_FILES | {file: content})):
        for name, text in files.items():
            (tmp_path / tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / tree / name).write_text(text)
    assert are_helpers_kept(tmp_path / "old", tmp_path / "new", "tests/a/test_a.py") == is_kept
