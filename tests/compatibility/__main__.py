"""Run the examples, the manual and the tests of a release against the current code."""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from tests.compatibility import recorder
from tests.compatibility.changes import CHANGES_FILE, Changes, is_within, list_problems, parse_changes
from tests.compatibility.selection import (
    DEFAULT_SELECTIONS,
    EXAMPLE_OPTIONS,
    IN_CI,
    REPOSITORY_TESTS,
    SELECTIONS,
    Selection,
)
from tests.compatibility.tree import Tree
from tests.e2e.releases import CURRENT_TREE, RELEASES
from tests.support import timeouts


def parse_options(arguments):
    parser = argparse.ArgumentParser(prog="python -m tests.compatibility", description=__doc__)
    parser.add_argument(
        "paths", nargs="*", help="folders, files or test IDs of the release, instead of the selection's"
    )
    parser.add_argument(
        "--select", action="append", choices=SELECTIONS, help=f"default: {', '.join(DEFAULT_SELECTIONS)}"
    )
    parser.add_argument("--release", default=RELEASES[-1], help="a commit or tag (default: %(default)s)")
    parser.add_argument("--code", type=Path, default=CURRENT_TREE, help="another checkout, after `make install-dev`")
    parser.add_argument("--timeout", type=float, default=300, help="seconds for a test (default: %(default)s)")
    return parser.parse_intermixed_args(arguments)


def resolve_commit(name):
    command = ["git", "-C", CURRENT_TREE, "rev-parse", "--quiet", "--verify", f"{name}^{{commit}}"]
    if commit := subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout.strip():
        return commit
    raise ValueError(f"the commit {name} is not in this clone; a shallow clone needs `git fetch --unshallow`")


def read_changes(code, commit):
    """The list belongs to the code, and applies to one release."""
    path = code / CHANGES_FILE
    if path.exists() and commit.startswith((changes := parse_changes(path.read_text())).release):
        return changes
    return Changes(commit)


def choose_selections(options, root):
    selections = [SELECTIONS[name] for name in options.select or DEFAULT_SELECTIONS]
    if not options.paths:
        return [
            replace(each, paths=tuple(path for path in each.paths if (root / path).exists())) for each in selections
        ]
    paths = [path.removeprefix("./").rstrip("/") for path in options.paths]
    # The examples need a run of their own, without the plugins of tests/conftest.py.
    examples = tuple(path for path in paths if is_within(path, "examples"))
    groups = list(filter(None, [examples, tuple(path for path in paths if path not in examples)]))
    return [
        replace(each, paths=group)
        for each in (selections if options.select else [Selection((), IN_CI)])
        for group in groups
    ]


def run_selection(tree, selection, changes, timeout_seconds):
    """Run pytest, print a summary, and return the problems."""
    if not selection.paths:
        return ["the release has none of the folders of a selection; choose others with --select"]
    results = tree.root / "outcomes.json"
    results.write_text("{}")
    shutil.copy(recorder.__file__, tree.root / "release_recorder.py")
    command = [tree.python, "-m", "pytest", "-q", "--tb=short", "--continue-on-collection-errors", "--rootdir=."]
    command += ["-p", "release_recorder", f"--outcomes={results}", f"--timeout={timeout_seconds}"]
    command += ["-W", "default::DeprecationWarning"]  # A program still works if it uses a name that now warns.
    command += ["-m", selection.marks, f"--code={tree.code}"]
    command += [f"--deselect={path}" if "::" in path else f"--ignore={path}" for path in REPOSITORY_TESTS]
    if is_within(selection.paths[0], "examples"):
        shutil.copy(timeouts.__file__, tree.root / "release_timeouts.py")
        command += ["-p", "release_timeouts", *EXAMPLE_OPTIONS]
    with subprocess.Popen([*command, *selection.paths], cwd=tree.root, env=tree.environment) as process:
        try:
            process.wait()
        finally:
            process.wait()  # After Ctrl-C, pytest needs the tree while it stops its clusters.
    outcomes = json.loads(results.read_text())
    counts = ", ".join(f"{count} {outcome}" for outcome, count in Counter(outcomes.values()).items())
    print(f"{' '.join(selection.paths)}: {counts}", flush=True)
    # A release's tests are divided by whether they have changed, and one of the two parts can be empty.
    may_be_empty = "unchanged" in selection.marks and "deselected" in outcomes.values()
    is_empty = may_be_empty and process.returncode == pytest.ExitCode.NO_TESTS_COLLECTED
    if process.returncode not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) and not is_empty:
        return [f"pytest ended with status {process.returncode}: {' '.join(selection.paths)}"]
    return list_problems(outcomes, changes.entries, selection.paths, may_be_empty=is_empty)


def main(arguments=None):
    options = parse_options(arguments)
    with tempfile.TemporaryDirectory(prefix="podium-release-") as folder:
        tree = Tree(Path(folder), options.code.resolve())
        tree.root.chmod(0o755)  # Some tests become another user.
        try:
            commit = resolve_commit(options.release)
            changes = read_changes(tree.code, commit)
            tree.build(commit)
            tree.check_origins()
            tree.follow_moves(changes.moved)
        except (ValueError, OSError) as error:
            sys.exit(f"Cannot run the tests of {options.release}: {error}")
        print(f"Running the tests of {options.release} against the code in {tree.code}", flush=True)
        missing = [entry for entry in changes.entries if not (tree.root / entry.partition("::")[0]).exists()]
        problems = [f"stale entry, which matches no failure: {entry}" for entry in missing]
        for selection in choose_selections(options, tree.root):
            problems += run_selection(tree, selection, changes, options.timeout)
    if problems:
        print("", *dict.fromkeys(problems), f"FAILED. Fix the code, or update {CHANGES_FILE}.", sep="\n")
    else:
        print(f"\nPASSED. No test failed that {CHANGES_FILE} does not list.")
    return int(bool(problems))


if __name__ == "__main__":
    sys.exit(main())
