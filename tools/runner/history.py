"""Asks Git about the working tree and its commits."""

import os
import subprocess
from pathlib import Path


def find_clean_commit(root: Path) -> str | None:
    """Return the current commit, or None if the working tree differs from that commit."""
    changes = _run_git(root, "status", "--porcelain", "--untracked-files=normal")
    return None if changes else _run_git(root, "rev-parse", "HEAD").strip()


def list_commits_since_change(root: Path, paths: tuple[str, ...]) -> list[str]:
    """Return the current commit and its first parents, back to the last commit that changed one of the paths."""
    commits = _run_git(root, "rev-list", "--first-parent", "HEAD").split()
    change = _run_git(root, "rev-list", "--first-parent", "--max-count=1", "HEAD", "--", *paths).strip()
    return commits[: commits.index(change) + 1] if change else commits


def _run_git(root: Path, *arguments: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments], cwd=root))
