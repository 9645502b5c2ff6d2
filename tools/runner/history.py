"""Hashes the inputs of a step, and asks Git about the working tree."""

import hashlib
import os
import platform
import subprocess
from collections.abc import Mapping
from pathlib import Path, PurePath

from tools.runner.results import DURATIONS
from tools.runner.step import Step

TEST_VARIABLES = ("PYTEST_", "E2E_", "SWEEP_", "PODIUM_")
"""The prefixes of the environment variables that select or configure tests."""
READ_WITH_PROSE = ("docs/", "mkdocs.yml", "bench/tables/", "bench/results/", "tests/support/medium.txt")
"""Like Markdown, these files matter only to the manual's steps and to the unit tests."""


def hash_files(root: Path) -> dict[str, str]:
    """Hash each file that Git does not ignore, whether committed or not."""
    names = _run_git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    files = [name for name in sorted(names) if (root / name).is_file()]
    return {name: hashlib.sha256((root / name).read_bytes()).hexdigest() for name in files}


def is_input(name: str, step: Step) -> bool:
    """Every file is an input, except for the durations, and the test modules and prose that the step does not read."""
    if name.endswith(".md") or name.startswith(READ_WITH_PROSE):
        return step.reads_prose
    if name.startswith("tests/") and PurePath(name).match("test_*.py"):
        return f"{name}/".startswith(tuple(f"{path}/" for path in step.tests))
    return name != str(DURATIONS)


def hash_inputs(step: Step, file_hashes: Mapping[str, str]) -> str:
    files = [item for item in file_hashes.items() if is_input(item[0], step)]
    variables = sorted(item for item in os.environ.items() if item[0].startswith(TEST_VARIABLES))
    inputs = (step.command, files, variables, platform.python_version(), os.geteuid() == 0)
    return hashlib.sha256(ascii(inputs).encode()).hexdigest()[:32]


def find_clean_commit(root: Path) -> str | None:
    """Return the current commit, or None if the working tree differs from that commit."""
    changes = _run_git(root, "status", "--porcelain", "--untracked-files=normal")
    return None if changes else _run_git(root, "rev-parse", "HEAD").strip()


def _run_git(root: Path, *arguments: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments], cwd=root))
