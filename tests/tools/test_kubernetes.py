"""The routine for a release of Kubernetes, as far as it runs without the Go modules."""

import ast
import re

import pytest

from orchestrator.version import RELEASES
from tests.e2e.binaries import skip_unavailable
from tools.kubernetes.__main__ import VERSION_FILE, Releases, plan_releases
from tools.kubernetes.files import GENERATED, REPOSITORY, build_files, has_content
from tools.kubernetes.source import Source, SourceError
from tools.kubernetes.work_list import compare_gates, count_changed_lines, find_port, load_ports

MINORS = "|".join(map(str, RELEASES))
VERSION = re.compile(rf"(?<![\d.])(1\.({MINORS})|0\.({MINORS})\.\d+)(?!\d)")
CHANGES_OF_A_RELEASE = REPOSITORY / "orchestrator" / "api" / "releases"
"""Its modules say in which version a rule changed, which stays true when the releases change."""


def find_repeated_versions(code):
    """The lines on which a value names one of the two versions. Comments and docstrings may state facts about them."""
    tree = ast.parse(code)
    docstrings = {node.value for node in ast.walk(tree) if isinstance(node, ast.Expr)}
    constants = [node for node in ast.walk(tree) if isinstance(node, ast.Constant) and node not in docstrings]
    lines = code.splitlines()
    return [
        node.lineno
        for node in constants
        if (isinstance(node.value, str) and VERSION.search(node.value))
        or (re.fullmatch(MINORS, str(node.value)) and re.search("(?i)minor|version|gates", lines[node.lineno - 1]))
    ]


@pytest.mark.parametrize("template", ['AGENT = "probe/1.{}"', 'MODULE = f"{{name}}@v0.{}.2"', "LATEST_MINOR = {}"])
def test_a_repeated_version_is_found(template):
    assert [find_repeated_versions(template.format(minor)) for minor in RELEASES] == [[1]] * len(RELEASES)


def test_only_one_file_names_the_default_and_the_newest_version():
    paths = [path for folder in ("orchestrator", "podium", "tools") for path in (REPOSITORY / folder).rglob("*.py")]
    repeated = [
        f"{path.relative_to(REPOSITORY)}:{line}"
        for path in paths
        if path != VERSION_FILE and CHANGES_OF_A_RELEASE not in path.parents
        if re.search(MINORS, code := path.read_text())
        for line in find_repeated_versions(code)
    ]
    assert repeated == []
    assert not any(VERSION.search((REPOSITORY / name).read_text()) for name in ("Makefile", "action.yml"))


def test_each_release_has_its_folder():
    assert {folder.name for folder in GENERATED.glob("1.*")} == {f"1.{minor}" for minor in RELEASES}


@pytest.mark.nightly
@pytest.mark.e2e
@pytest.mark.parametrize("minor", RELEASES)
def test_the_generators_reproduce_the_files(minor):
    source = Source(RELEASES[minor])
    try:
        assert source.type_packages
    except SourceError as error:
        skip_unavailable(str(error))
    files = build_files(source)
    assert [name for name in files if not has_content(GENERATED / f"1.{minor}" / name, files[name])] == []


@pytest.mark.parametrize(
    ("current", "release", "as_default", "expected"),
    [
        ("1.40.1 1.40.1", "1.40.2", False, "1.40.2 1.40.2"),
        ("1.40.1 1.40.1", "1.41.0-rc.0", False, "1.40.1 1.41.0-rc.0"),
        ("1.40.1 1.41.0-rc.0", "1.40.2", False, "1.40.2 1.41.0-rc.0"),
        ("1.40.1 1.41.0-rc.0", "1.41.0", False, "1.40.1 1.41.0"),
        ("1.40.1 1.41.0-rc.0", "1.41.0", True, "1.41.0 1.41.0"),
    ],
)
def test_a_release_replaces_that_of_its_version(current, release, as_default, expected):
    planned = plan_releases(Releases(*map(Source, current.split())), Source(release), as_default=as_default)
    assert [source.release for source in planned] == expected.split()


@pytest.mark.parametrize(("release", "message"), [("1.39.9", "is older than"), ("1.42.0", "make 1.41 the default")])
def test_a_release_that_leaves_a_gap_is_refused(release, message):
    with pytest.raises(ValueError, match=message):
        plan_releases(Releases(Source("1.40.1"), Source("1.41.0")), Source(release), as_default=False)


def test_the_work_list_names_new_changed_and_removed_gates():
    off, on = [[[40, "Alpha", False, False]], []], [[[40, "Alpha", False, False], [41, "Beta", True, False]], []]
    assert compare_gates(
        {"Same": on, "Promoted": off, "Gone": on}, {"Same": on, "Promoted": on, "A": on, "B": off}
    ) == {
        "New gates, on by default": ["A"],
        "New gates, off by default": ["B"],
        "Changed defaults": ["Promoted: on"],
        "Removed gates": ["Gone"],
    }


def test_comments_and_moved_lines_are_no_work():
    assert count_changed_lines("a := 1\nb := 2\n// old\n", "// new\n\tb  := 2\na := 1\nc := 3\n") == (1, 0)


def test_the_most_specific_port_decides():
    ports = load_ports()
    assert find_port("kubernetes/pkg/controller/job/indexed_job_utils.go", ports) == "controllers/jobs/job.py"
    assert find_port("kubernetes/pkg/controller/novel/novel.go", ports) == "controllers"
    assert find_port("kubernetes/pkg/controller/job/job_controller_test.go", ports) == ""


def test_every_port_exists():
    assert [port for port in load_ports().values() if not (REPOSITORY / "orchestrator" / port).exists()] == []
