"""Run the manual and the examples of the last release against the current code, and look up the manual's names."""

import argparse
import sys
import tempfile
from pathlib import Path

from tests.compatibility.breaks import BREAKS_FILE, check_names, check_outcomes, read_breaks
from tests.compatibility.tree import MANUAL_TESTS, Tree
from tests.e2e.releases import CURRENT_TREE, RELEASES


def check_tests(tree, breaks, paths):
    """The listed tests must fail as they were released, and pass after the edits of their upgrade steps."""
    listed = [test for each in breaks for test in each.tests if test.startswith(tuple(paths))]
    problems = check_outcomes(tree.run_tests(paths), listed)
    for edit in (edit for each in breaks for edit in each.edits):
        edit.apply(tree.mixed)
    return problems + [f"{problem}, after its upgrade step" for problem in check_outcomes(tree.run_tests(listed), [])]


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.compatibility", description=__doc__)
    parser.add_argument("paths", nargs="*", default=("examples", *MANUAL_TESTS), help="tests of the release to run")
    paths, breaks = parser.parse_args().paths, read_breaks()
    with tempfile.TemporaryDirectory(prefix="podium-release-") as folder:
        Path(folder).chmod(0o755)  # Some tests become another user.
        tree = Tree(Path(folder, "released"), Path(folder, "mixed"))
        tree.build(RELEASES[-1])
        released, current = tree.describe_names(tree.released), tree.describe_names(CURRENT_TREE)
        problems = check_names(released, current, [name for each in breaks for name in each.names])
        problems += check_tests(tree, breaks, paths)
    if problems:
        print("", *problems, f"FAILED. Fix the code, or update {BREAKS_FILE.relative_to(CURRENT_TREE)}.", sep="\n")
    else:
        print(f"\nPASSED. The manual of {RELEASES[-1]} and its {len(released)} names work, with the upgrade steps.")
    return int(bool(problems))


if __name__ == "__main__":
    sys.exit(main())
