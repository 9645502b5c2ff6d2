"""Import cycles of the library stay inside its core. Imports for types count too."""

import ast
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]
CORE = ("_core", "actor", "context", "ref", "mailbox", "timer", "supervision", "dead_letters")
DOCUMENTED_IMPORTS = {"actors.context": "actors.system", "actors.system": "actors.threaded.system"}
"""Those of ``context.system`` and ``System.start``."""


def parse_modules(package: str) -> dict[str, ast.Module]:
    trees = {}
    for path in sorted((ROOT / package).rglob("*.py")):
        name = ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        trees[name] = ast.parse(path.read_text())
    return trees


def iter_statements(node: ast.AST) -> Iterator[ast.stmt]:
    """All statements below ``node``. Skipping their expressions makes this several times as fast as ``ast.walk``."""
    for field in ("body", "orelse", "finalbody", "handlers"):
        for child in getattr(node, field, ()):
            yield child
            yield from iter_statements(child)


def iter_imports(tree: ast.Module, known: dict[str, ast.Module]) -> Iterator[str]:
    """The modules that ``tree`` imports anywhere. All imports of the library are absolute."""
    for node in iter_statements(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names if alias.name in known)
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, "expected absolute imports"
            for alias in node.names:
                name = f"{node.module}.{alias.name}"
                yield from [module for module in (name, node.module) if module in known][:1]


def find_cycles(graph: dict[str, set[str]]) -> list[list[str]]:
    """The groups of modules that import each other, directly or through others."""
    reached = {name: find_reachable(graph, name) for name in graph}
    groups = {
        tuple(sorted(other for other in reached[name] if name in reached[other]))
        for name in graph
        if name in reached[name]
    }
    return sorted(map(list, groups))


def find_reachable(graph: dict[str, set[str]], start: str) -> set[str]:
    visited: set[str] = set()
    pending = [start]
    while pending:
        for name in graph[pending.pop()] - visited:
            visited.add(name)
            pending.append(name)
    return visited


def test_no_import_cycle_leaves_the_core() -> None:
    known = parse_modules("actors")
    graph = {
        name: set(iter_imports(tree, known)) - {name, DOCUMENTED_IMPORTS.get(name)} for name, tree in known.items()
    }
    assert [name for cycle in find_cycles(graph) for name in cycle if name.split(".")[1] not in CORE] == []


def test_a_cycle_through_a_third_module_is_found() -> None:
    assert find_cycles({"a": {"b"}, "b": {"c"}, "c": {"a"}, "d": {"a"}}) == [["a", "b", "c"]]
