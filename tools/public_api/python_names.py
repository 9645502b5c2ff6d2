"""Describes the importable names with their members and arguments, and the pytest plugins."""

from __future__ import annotations

import ast
import dis
import inspect
import pkgutil
import re
import sys
import tomllib
import warnings
from collections.abc import Iterator
from enum import EnumType
from functools import cached_property
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any, get_origin

from actors.message import Message
from tools.public_api.members import PACKAGES, is_own, list_deprecated_members, list_public_members

PUBLIC_MODULES = (
    *PACKAGES,
    "actors.metrics",
    "actors.remoting",
    "actors.spans",
    "actors.testing",
    "orchestrator.config",
    "orchestrator.controllers",
    "orchestrator.embedding",
    "orchestrator.testing",
)
"""The modules whose exported names are public, whether or not the docs mention them."""
IMPORT = re.compile(rf"from (?:{'|'.join(PACKAGES)})[\w.]* import (?:\([^)]*\)|\w+(?:, \w+)*)")
DOTTED_PATH = re.compile(rf"(?<![\w./-])(?:{'|'.join(PACKAGES)})(?:\.\w+)+")
MISSING = object()
LITERAL_TYPES = (bool, int, float, str, type(None))


def describe_python_names(mentions: str, released_paths: set[str]) -> Iterator[str]:
    """Describe the public modules, the import paths in the text ``mentions``, and ``released_paths``."""
    attribute_chains = set(re.findall(r"(?=\b(\w+\.\w+))", mentions))
    paths = {*PUBLIC_MODULES, *_find_imports(mentions), *DOTTED_PATH.findall(IMPORT.sub("", mentions))}
    for path in list(paths):
        if inspect.ismodule(module := _resolve_path(path)):
            paths.update(f"{path}.{name}" for name in _list_exports(module, mentions))
    for path in paths | released_paths:
        value = _resolve_path(path)
        if value is MISSING or (path not in released_paths and inspect.isclass(_resolve_path(path.rpartition(".")[0]))):
            continue
        yield f"name {path}"
        yield from _describe_arguments(path, value)
        if inspect.isclass(value):
            yield from _describe_members(path, value, attribute_chains)


def describe_pytest_plugins(root: Path) -> Iterator[str]:
    """Describe the fixtures and options of the pytest plugins."""
    entry_points = tomllib.loads((root / "pyproject.toml").read_text())["project"]["entry-points"]["pytest11"]
    for plugin_name, path in {**entry_points, "actors.testing.plugin": "actors.testing.plugin"}.items():
        plugin = pkgutil.resolve_name(path)
        yield f"plugin {plugin_name}"
        for value in vars(plugin).values():
            if type(value).__name__ == "FixtureFunctionDefinition" and not value.name.startswith("_"):
                yield f"fixture {plugin_name} {value.name}"
        yield from (f"option {plugin_name} {option}" for option in _list_pytest_options(plugin))


def _list_pytest_options(plugin: ModuleType) -> list[str]:
    options: list[str] = []
    parser = SimpleNamespace(addoption=lambda *names, **_: options.extend(names))
    manager = SimpleNamespace(list_name_plugin=lambda: [("conftest.py", None)])  # as if a conftest.py loaded the plugin
    arguments = {"parser": parser, "pluginmanager": manager}
    plugin.pytest_addoption(*(arguments[name] for name in inspect.signature(plugin.pytest_addoption).parameters))
    return options


def _find_imports(text: str) -> Iterator[str]:
    for statement in ast.parse("\n".join(IMPORT.findall(text))).body:
        assert isinstance(statement, ast.ImportFrom)
        yield from (f"{statement.module}.{alias.name}" for alias in statement.names)


def _resolve_path(path: str) -> Any:
    try:
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            return pkgutil.resolve_name(path)
    except (ImportError, AttributeError, ValueError):
        return MISSING


def _list_exports(module: ModuleType, mentions: str) -> list[str]:
    """List the names that a module exports; without such a list, its own messages and documented classes."""
    if exports := vars(module).get("__all__") or getattr(module, "PUBLIC", None) or getattr(module, "PLACES", None):
        return list(exports)
    classes = [cls for _, cls in inspect.getmembers(module, inspect.isclass) if cls.__module__ == module.__name__]
    return [cls.__name__ for cls in classes if issubclass(cls, Message) or cls.__name__ in mentions]


def _describe_arguments(path: str, function: Any) -> Iterator[str]:
    if not callable(function) or not is_own(function):
        return
    if isinstance(function, EnumType) or get_origin(function) is not None:
        return  # Each Python has its own signature for enumerations and type aliases.
    try:
        signature = inspect.signature(function)
    except ValueError:  # The class inherits a built-in constructor.
        return
    parameters = [parameter for parameter in signature.parameters.values() if parameter.name not in ("self", "cls")]
    for position, parameter in enumerate(parameters):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield f"argument {path} {'*' if parameter.kind is parameter.VAR_POSITIONAL else '**'}"
        elif not parameter.name.startswith("_"):
            name = "_" if parameter.kind is parameter.POSITIONAL_ONLY else parameter.name
            required = " required" if parameter.default is parameter.empty else ""
            if type(parameter.default) in LITERAL_TYPES and parameter.kind is not parameter.POSITIONAL_ONLY:
                yield f"default {path} {name} {parameter.default!r}"
            if parameter.kind is parameter.KEYWORD_ONLY:
                yield f"argument {path} {name}{required}"
            else:
                yield f"argument {path} {name} at {position}{required}"


def _describe_members(path: str, cls: type, attribute_chains: set[str]) -> Iterator[str]:
    """Describe the public members of a class, its documented instance attributes, and the types of its properties."""
    for name in _list_released_members(cls):
        yield from _describe_member(path, cls, name)
        if (property_type := _find_property_type(cls, name)) is not None:
            inner_names = _list_released_members(property_type)
            if any(f"{name}.{inner_name}" in attribute_chains for inner_name in inner_names):
                for inner_name in inner_names:
                    yield from _describe_member(f"{path}.{name}", property_type, inner_name)
    class_name = path.rpartition(".")[2]
    variables = {
        class_name,
        re.split(r"(?=[A-Z])", class_name)[-1].lower(),
        *(["self"] if hasattr(cls, "receive") else []),
    }
    for name in _list_instance_attributes(cls):
        if any(f"{variable}.{name}" in attribute_chains for variable in variables):
            yield f"member {path}.{name}"


def _describe_member(path: str, cls: type, name: str) -> Iterator[str]:
    yield f"member {path}.{name}"
    if name in list_deprecated_members(cls):
        yield f"deprecated {path}.{name}"
    if inspect.isroutine(member := getattr(cls, name, None)):
        yield from _describe_arguments(f"{path}.{name}", member)


def _list_released_members(cls: type) -> set[str]:
    return list_public_members(cls) | list_deprecated_members(cls)


def _list_instance_attributes(cls: type) -> set[str]:
    constructors = [base.__init__ for base in cls.__mro__ if is_own(base)]  # type: ignore[misc]
    instructions = [step for init in constructors if inspect.isfunction(init) for step in dis.get_instructions(init)]
    return {step.argval for step in instructions if step.opname == "STORE_ATTR" and not step.argval.startswith("_")}


def _find_property_type(cls: type, name: str) -> type | None:
    member = inspect.getattr_static(cls, name, None)
    getter = member.func if isinstance(member, cached_property) else getattr(member, "fget", None)
    if getter is None:
        return None
    annotation = str(inspect.get_annotations(getter).get("return"))
    property_type = getattr(sys.modules[getter.__module__], annotation, None)
    return property_type if inspect.isclass(property_type) else None
