"""Describes the importable names of a manual with their members and arguments, and the pytest plugins."""

import ast
import dis
import inspect
import pkgutil
import re
import sys
import tomllib
from enum import EnumType
from functools import cached_property
from types import SimpleNamespace
from typing import get_origin

from tools.proxy_members import list_public_members

PACKAGES = ("actors", "orchestrator", "podium")
IMPORT = re.compile(rf"from (?:{'|'.join(PACKAGES)})[\w.]* import (?:\([^)]*\)|\w+(?:, \w+)*)")
DOTTED_PATH = re.compile(rf"(?<![\w./-])(?:{'|'.join(PACKAGES)})(?:\.\w+)+")
HIDDEN_PATH = re.compile(r"^::: (\S+)\n.*show_root_heading: false", re.MULTILINE)
"""Tells mkdocstrings where the source of a class is. Readers see the members of the class, but not that path."""
MISSING = object()
LITERAL_TYPES = (bool, int, float, str, type(None))


def describe_python_names(manual, own_manual):
    """Describe the names of ``manual`` that exist. ``own_manual`` says where this tree has the hidden classes."""
    manual = HIDDEN_PATH.sub("", manual)
    attribute_chains = set(re.findall(r"(?=\b(\w+\.\w+))", manual))
    paths = {*PACKAGES, *_find_imports(manual), *DOTTED_PATH.findall(IMPORT.sub("", manual))}
    for path in list(paths):
        if inspect.ismodule(module := _resolve_path(path)):
            paths.update(f"{path}.{name}" for name in vars(module).get("__all__") or vars(module).get("PUBLIC", ()))
    for path in paths:
        if (value := _resolve_path(path)) is not MISSING:
            yield f"name {path}"
            yield from _describe_arguments(path, value)
            if inspect.isclass(value):
                yield from _describe_members(path, value, attribute_chains)
    for cls in map(pkgutil.resolve_name, HIDDEN_PATH.findall(own_manual)):
        yield from _describe_members(cls.__name__, cls, attribute_chains)


def describe_pytest_plugins(root):
    """Describe the fixtures and options of the pytest plugins."""
    entry_points = tomllib.loads((root / "pyproject.toml").read_text())["project"]["entry-points"]["pytest11"]
    for plugin_name, path in {**entry_points, "actors.testing.plugin": "actors.testing.plugin"}.items():
        plugin = pkgutil.resolve_name(path)
        yield f"plugin {plugin_name}"
        for value in vars(plugin).values():
            if type(value).__name__ == "FixtureFunctionDefinition" and not value.name.startswith("_"):
                yield f"fixture {plugin_name} {value.name}"
        yield from (f"option {plugin_name} {option}" for option in _list_pytest_options(plugin))


def _list_pytest_options(plugin):
    options = []
    parser = SimpleNamespace(addoption=lambda *names, **_: options.extend(names))
    manager = SimpleNamespace(list_name_plugin=lambda: [("conftest.py", None)])  # as if a conftest.py loaded the plugin
    arguments = {"parser": parser, "pluginmanager": manager}
    plugin.pytest_addoption(*(arguments[name] for name in inspect.signature(plugin.pytest_addoption).parameters))
    return options


def _find_imports(text):
    for statement in ast.parse("\n".join(IMPORT.findall(text))).body:
        assert isinstance(statement, ast.ImportFrom)
        yield from (f"{statement.module}.{alias.name}" for alias in statement.names)


def _resolve_path(path):
    try:
        return pkgutil.resolve_name(path)
    except ImportError, AttributeError, ValueError:
        return MISSING


def _is_own(value):
    return str(getattr(value, "__module__", "")).partition(".")[0] in PACKAGES


def _describe_arguments(path, function):
    if not callable(function) or not _is_own(function):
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


def _describe_members(path, cls, attribute_chains):
    """Describe the public members of a class, its documented instance attributes, and the types of its properties."""
    for name in _list_members(cls):
        yield from _describe_member(path, cls, name)
        if (property_type := _find_property_type(cls, name)) is not None:
            inner_names = _list_members(property_type)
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


def _describe_member(path, cls, name):
    yield f"member {path}.{name}"
    if inspect.isroutine(member := getattr(cls, name, None)):
        yield from _describe_arguments(f"{path}.{name}", member)


def _list_members(cls):
    return [name for name in list_public_members(cls) if not name.startswith("__")]


def _list_instance_attributes(cls):
    constructors = [base.__init__ for base in cls.__mro__ if _is_own(base)]
    instructions = [step for init in constructors if inspect.isfunction(init) for step in dis.get_instructions(init)]
    return {step.argval for step in instructions if step.opname == "STORE_ATTR" and not step.argval.startswith("_")}


def _find_property_type(cls, name):
    member = inspect.getattr_static(cls, name, None)
    getter = member.func if isinstance(member, cached_property) else getattr(member, "fget", None)
    if getter is None:
        return None
    annotation = str(inspect.get_annotations(getter).get("return"))
    property_type = getattr(sys.modules[getter.__module__], annotation, None)
    return property_type if inspect.isclass(property_type) else None
