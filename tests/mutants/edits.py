"""The possible bugs of a file: an ``if`` is never taken, or a filter or an operand of ``and`` is always true."""

import ast
import hashlib
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HUNK = re.compile(r"^@@ \S+ \+(\d+)(?:,(\d+))? @@", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Edit:
    """Forces the outcome of a condition, which is still evaluated. ``id`` does not depend on line numbers."""

    id: str
    path: str
    lines: range
    condition: str
    forced: bool

    def __str__(self) -> str:
        return f"{self.id} {self.path}:{self.lines[0]} ({self.condition}) {'or True' if self.forced else 'and False'}"


def compute_digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def find_edits(path: str, tree: ast.Module) -> dict[ast.AST, Edit]:
    edits: dict[ast.AST, Edit] = {}
    occurrences: Counter[str] = Counter()
    for scope, node, forced in _find_conditions(tree, path):
        condition = ast.unparse(node)
        if "TYPE_CHECKING" not in condition:
            key = f"{scope} {condition} {forced}"
            occurrences[key] += 1
            lines = range(node.lineno, (node.end_lineno or node.lineno) + 1)
            edits[node] = Edit(compute_digest(f"{key} {occurrences[key]}"), path, lines, condition, forced)
    return edits


def _find_conditions(node: ast.AST, scope: str) -> Iterator[tuple[str, ast.expr, bool]]:
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            scope = f"{scope}.{node.name}"
        case ast.If():
            yield scope, node.test, False
        case ast.comprehension(ifs=conditions) | ast.BoolOp(op=ast.And(), values=conditions):
            yield from ((scope, condition, True) for condition in conditions)
    for child in ast.iter_child_nodes(node):
        yield from _find_conditions(child, scope)


def read_edits(path: str) -> list[Edit]:
    return list(find_edits(path, ast.parse(Path(path).read_bytes())).values())


def read_changed_edits(paths: list[str], commit: str) -> Iterator[Edit]:
    """Yield the edits in lines that differ between ``commit`` and the working tree, including untracked files."""
    changed = _run_git("diff", "--name-only", "-z", commit, "--").split("\0")
    untracked = _run_git("ls-files", "-z", "--others", "--exclude-standard").split("\0")
    for path in paths:
        if path in untracked:
            yield from read_edits(path)
        elif path in changed:
            hunks = HUNK.findall(_run_git("diff", "--no-color", "--no-ext-diff", "--unified=0", commit, "--", path))
            lines = {int(first) + offset for first, count in hunks for offset in range(int(count or 1))}
            yield from (edit for edit in read_edits(path) if lines.intersection(edit.lines))


def _run_git(*arguments: str) -> str:
    process = subprocess.run(["git", *arguments], capture_output=True, text=True)
    if process.returncode:
        raise SystemExit(f"git {arguments[0]}: {process.stderr.strip()}")
    return process.stdout
