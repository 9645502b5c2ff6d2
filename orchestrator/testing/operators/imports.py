"""Finds the modules that a program imports, including those that the process has imported before."""

import ast
import builtins
import importlib
import sys
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from importlib.util import resolve_name
from pathlib import Path
from types import ModuleType
from typing import Any

from orchestrator.testing.isolation.patching import replace_attribute

PERMANENT_PACKAGES = frozenset(("__main__", "actors", "kopf", "orchestrator", "podium", "pytest_podium"))
STANDARD_LIBRARY = Path(ast.__file__).parent


def get_globals(name: str) -> dict[str, Any]:
    """The variables of an imported module. A lazy module stays unloaded."""
    module = sys.modules.get(name)
    return object.__getattribute__(module, "__dict__") if issubclass(type(module), ModuleType) else {}


def list_project_modules(packages: Container[str]) -> set[str]:
    """The imported Python modules that are in one of the top-level ``packages``, or not in an installed library."""
    names = set()
    for name in list(sys.modules):
        package, file = name.partition(".")[0], str(get_globals(name).get("__file__"))
        if package in PERMANENT_PACKAGES or not file.endswith(".py"):
            continue
        if package in packages or not _is_installed(name, file):
            names.add(name)
    return names


@cache
def _is_installed(name: str, file: str) -> bool:
    path = Path(file)
    if path.is_relative_to(STANDARD_LIBRARY) or {"site-packages", "dist-packages"} & set(path.parts):
        return True
    depth = name.count(".") + (path.name == "__init__.py")
    return depth < len(path.parents) and any(path.parents[depth].glob("*.dist-info"))


def forget_modules(names: Iterable[str]) -> None:
    """Make the next import of each module run its file again."""
    for name in sorted(names):
        module = sys.modules.pop(name)
        parent, _, child = name.rpartition(".")
        if get_globals(parent).get(child) is module:
            del get_globals(parent)[child]
        for orphan in [other for other in list(sys.modules) if other.startswith(f"{name}.")]:
            if get_globals(orphan).get("__path__") is not None and not get_globals(orphan).get("__file__"):
                del sys.modules[orphan]  # A namespace package needs its parent.


@contextmanager
def observe_imports(notify: Callable[[set[str]], None]) -> Iterator[None]:
    """Call ``notify`` with the names of each import. A finder would miss the modules that are already imported."""
    run_statement, run_function = builtins.__import__, importlib.import_module
    observers = [notify]  # A module can keep a reference to ``import_module``.

    def import_names(name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0) -> Any:
        for observer in observers:
            observer(_expand_import("." * level + name, (globals or {}).get("__package__"), fromlist or ()))
        return run_statement(name, globals, locals, fromlist, level)

    def import_module(name: str, package: str | None = None) -> ModuleType:
        for observer in observers:
            observer(_expand_import(name, package, ()))
        return run_function(name, package)

    with ExitStack() as cleanup:
        cleanup.callback(observers.clear)
        replace_attribute(cleanup, builtins, "__import__", import_names)
        replace_attribute(cleanup, importlib, "import_module", import_module)
        yield


def follow_imports(names: set[str], candidates: set[str]) -> set[str]:
    """The ``candidates`` that are in ``names``, or that their source imports directly or indirectly."""
    found: set[str] = set()
    while pending := (names & candidates) - found:
        found |= pending
        names = {imported for name in pending for imported in _read_imports(name)}
    return found


def _read_imports(name: str) -> Iterator[str]:
    variables = get_globals(name)
    package = variables.get("__package__")
    with suppress(OSError, SyntaxError):
        for node in ast.walk(ast.parse(Path(variables["__file__"]).read_bytes())):
            match node:
                case ast.Import(names=aliases):
                    yield from (found for alias in aliases for found in _expand_import(alias.name, None, ()))
                case ast.ImportFrom(module=module, names=aliases, level=level):
                    yield from _expand_import("." * level + (module or ""), package, [alias.name for alias in aliases])
                case ast.Name(id="import_module" | "__import__") | ast.Attribute(attr="import_module"):
                    # The names are computed. The usual case is a package that imports all its modules.
                    yield from (other for other in list(sys.modules) if other.startswith(f"{package}."))


def _expand_import(name: str, package: str | None, members: Iterable[str]) -> set[str]:
    """The modules that ``from name import members`` may load."""
    try:
        name = resolve_name(name, package)
    except ImportError:
        return set()
    if "*" in members:
        members = get_globals(name).get("__all__", ())
    parts = name.split(".")
    return {".".join(parts[: end + 1]) for end in range(len(parts))} | {f"{name}.{member}" for member in members}
