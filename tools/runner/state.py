"""Stores the results of passed steps, so that an interrupted run can be resumed on the same working tree."""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from tools.runner.step import Result, Step


@dataclass(frozen=True, slots=True)
class TreeHashes:
    """The hashes of a working tree's documentation, and of its other files."""

    code: str
    prose: str


def is_prose(name: str) -> bool:
    return name.endswith(".md") or name.startswith("docs/") or name == "mkdocs.yml"


def hash_working_tree(root: Path) -> TreeHashes:
    """Hash the names and contents of all files that Git does not ignore, whether committed or not."""
    names = _run_git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    code, prose = hashlib.sha256(), hashlib.sha256()
    for name in sorted(names):
        if (root / name).is_file():
            digest = prose if is_prose(name) else code
            digest.update(os.fsencode(name) + b"\0" + hashlib.sha256((root / name).read_bytes()).digest())
    return TreeHashes(code.hexdigest(), prose.hexdigest())


def find_clean_commit(root: Path) -> str | None:
    """Return the current commit, or None if the working tree differs from that commit."""
    changes = _run_git(root, "status", "--porcelain", "--untracked-files=normal")
    return None if changes else _run_git(root, "rev-parse", "HEAD").strip()


def load_results(path: Path, hashes: TreeHashes, table: Sequence[Step]) -> dict[str, Result]:
    """Return the stored results that still hold for the working tree, by step name."""
    state = json.loads(path.read_text()) if path.exists() else {}
    if state.get("code") != hashes.code:
        return {}
    outdated = {step.name for step in table if step.checks_prose and state["prose"] != hashes.prose}
    return {name: Result(**fields) for name, fields in state["results"].items() if name not in outdated}


def update_results(path: Path, hashes: TreeHashes, table: Sequence[Step], updates: Mapping[str, Result]) -> None:
    """Store the passed steps of ``updates`` and forget its other steps. The results of concurrent runs are kept."""
    with path.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        results = {**load_results(path, hashes, table), **updates}
        passed = {name: asdict(result) for name, result in results.items() if result.outcome == "passed"}
        draft = path.with_suffix(".tmp")
        draft.write_text(json.dumps({**asdict(hashes), "results": passed}, indent=1))
        draft.replace(path)


def _run_git(root: Path, *arguments: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments], cwd=root))
