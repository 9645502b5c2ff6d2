"""Run the slow tests of the packages that have changed: ``python -m tests.support.changed [COMMIT]``.

The changes begin where the current branch has left the commit, and include those that are not committed.
"""

import os
import subprocess
import sys
from pathlib import Path, PurePath

import pytest

DEFAULT_BASES = ("@{upstream}", "origin/HEAD", "main", "HEAD")
OTHER_FOLDERS = {"podium": "policy", "pytest_podium": "testing"}
"""The folders of tests that have another name than their package."""


def run_git(*arguments):
    return os.fsdecode(subprocess.run(["git", *arguments], capture_output=True).stdout)


def list_changed_files(commit):
    changed = run_git("diff", "-z", "--name-only", "--no-renames", commit, "--")
    return (changed + run_git("ls-files", "-z", "--others", "--exclude-standard")).split("\0")[:-1]


def list_test_folders(files):
    folders = set()
    for top, *rest in (PurePath(file).parts for file in files):
        package = rest[0] if top in ("orchestrator", "tests") and len(rest) > 1 else top
        folders.add(f"tests/{OTHER_FOLDERS.get(package, package)}")
    return sorted(folder for folder in folders if Path(folder).is_dir())


def main(bases):
    commit = next(filter(None, (run_git("merge-base", base, "HEAD").strip() for base in bases)), None)
    if commit is None:
        return f"The current branch has no commit in common with {' or '.join(bases)}."
    folders = list_test_folders(list_changed_files(commit))
    print(f"Slow tests of the packages that have changed since {commit[:8]}:", *folders or ["none"], flush=True)
    if not folders:
        return 0
    status = subprocess.call([sys.executable, "-m", "pytest", "-q", "-m", "slow and not e2e and not nightly", *folders])
    return 0 if status == pytest.ExitCode.NO_TESTS_COLLECTED else status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or DEFAULT_BASES))
