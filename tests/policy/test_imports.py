"""No two files of ``orchestrator`` import each other in a circle, imports for types included."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]
IMPORT = re.compile(r"^[ \t]*((?:from \.|(?:from|import) orchestrator\b)[^\n(]*(?:\([^)]*\))?)", re.MULTILINE)
"""An import statement. Parsing these alone is eight times as fast as parsing whole files."""


def find_modules() -> dict[str, Path]:
    """Every file of ``orchestrator`` by its module name, without generated ones, which import nothing."""
    paths = {}
    for path in (ROOT / "orchestrator").rglob("*.py"):
        parts = path.relative_to(ROOT).with_suffix("").parts
        if "generated" not in parts:
            paths[".".join(parts[:-1] if parts[-1] == "__init__" else parts)] = path
    return paths


def iter_imports(text: str) -> Iterator[str]:
    """Every module, and every name in a module, that a file imports from ``orchestrator``, anywhere in it."""
    for node in ast.parse("\n".join(IMPORT.findall(text))).body:
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.module is not None, "the project has no relative imports"
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def build_import_graph() -> dict[str, set[str]]:
    """The files that each file imports."""
    files = find_modules()
    edges: dict[str, set[str]] = {}
    for module, path in files.items():
        targets = {name if name in files else name.rpartition(".")[0] for name in iter_imports(path.read_text())}
        edges[module] = targets & files.keys() - {module}
    return edges


def find_modules_in_cycles(edges: dict[str, set[str]]) -> set[str]:
    """The files that are part of an import cycle."""
    remaining = dict(edges)
    while leaves := [module for module, targets in remaining.items() if not targets & remaining.keys()]:
        for module in leaves:
            del remaining[module]
    return {module for module in remaining if module in find_reachable(remaining, module)}


def find_reachable(edges: dict[str, set[str]], start: str) -> set[str]:
    reachable: set[str] = set()
    pending = [start]
    while pending:
        new = edges.get(pending.pop(), set()) - reachable
        reachable |= new
        pending += new
    return reachable


def test_no_two_files_import_each_other_in_a_circle() -> None:
    assert sorted(find_modules_in_cycles(build_import_graph())) == []


def test_only_the_files_of_a_circle_are_found() -> None:
    edges = {"a": {"b"}, "b": {"c"}, "c": {"a", "between"}, "between": {"d"}, "d": {"e"}, "e": {"d"}, "user": {"a"}}
    assert find_modules_in_cycles(edges) == {"a", "b", "c", "d", "e"}
