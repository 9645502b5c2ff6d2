"""The product starts no task whose exception could be lost. ruff bans the functions; this test also finds methods."""

import ast
import re
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
TASK_CONSTRUCTORS = {"create_task", "ensure_future", "Task"}


def list_exempt_files():
    """The files of the product that ``pyproject.toml`` exempts from ruff's ban."""
    ignores = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["ruff"]["lint"]["per-file-ignores"]
    patterns = [pattern for pattern, rules in ignores.items() if "TID251" in rules and "orchestrator/" in pattern]
    parts = [re.fullmatch(r"(.*)\{(.*)\}(.*)", pattern).groups() for pattern in patterns]
    return {f"{prefix}{name}{suffix}" for prefix, names, suffix in parts for name in names.split(",")}


def is_task_group(receiver):
    """Whether the receiver's name is that of a task group, as in ``group`` and ``self._group``."""
    return ast.unparse(receiver).endswith("group")


def find_bare_tasks(source):
    """The lines of ``source`` that start a task outside a task group."""
    functions = [node.func for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call)]
    return [
        function.lineno
        for function in functions
        if (isinstance(function, ast.Name) and function.id in TASK_CONSTRUCTORS)
        or (
            isinstance(function, ast.Attribute)
            and function.attr in TASK_CONSTRUCTORS
            and not is_task_group(function.value)
        )
    ]


def test_only_the_exempt_files_start_bare_tasks():
    sources = {
        path: path.read_text() for package in ("orchestrator", "podium") for path in (ROOT / package).rglob("*.py")
    }
    candidates = [path for path, source in sources.items() if any(f"{name}(" in source for name in TASK_CONSTRUCTORS)]
    found = {path.relative_to(ROOT).as_posix() for path in candidates if find_bare_tasks(sources[path])}
    assert found == list_exempt_files()


@pytest.mark.parametrize(
    ("line", "is_bare"),
    [
        ("asyncio.get_running_loop().create_task(work())", True),
        ("self._loop.create_task(work())", True),
        ("self.context.system.create_task(work(), 'name')", True),
        ("asyncio.Task(work())", True),
        ("ensure_future(work())", True),
        ("self._group.create_task(work())", False),
        ("self.context.task(work(), 'name')", False),
    ],
)
def test_each_way_to_start_a_bare_task_is_found(line, is_bare):
    assert find_bare_tasks(line) == ([1] if is_bare else [])
