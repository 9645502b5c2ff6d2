"""Stores the results of passed steps, so that an interrupted run can be resumed on the same working tree."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path

from tools.runner.step import Result


def hash_working_tree(root: Path) -> str:
    """Hash the names and contents of all files that Git does not ignore, whether committed or not."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, check=True).stdout.split(b"\0")
    digest = hashlib.sha256()
    for name in sorted(names):
        path = root / os.fsdecode(name)
        if path.is_file():
            digest.update(name + b"\0" + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def load_results(path: Path, tree_hash: str) -> dict[str, Result]:
    """Return the stored results by step name, or no results if they belong to another working tree."""
    if not path.exists():
        return {}
    state = json.loads(path.read_text())
    if state["tree"] != tree_hash:
        return {}
    return {name: Result(**fields) for name, fields in state["results"].items()}


def save_results(path: Path, tree_hash: str, results: Mapping[str, Result]) -> None:
    """Store the results of the passed steps atomically."""
    passed = {name: asdict(result) for name, result in results.items() if result.outcome == "passed"}
    draft = path.with_suffix(".tmp")
    draft.write_text(json.dumps({"tree": tree_hash, "results": passed}, indent=1))
    draft.replace(path)
