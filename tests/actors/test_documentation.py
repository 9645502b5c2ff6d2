"""Every public name has a docstring, types, and existing classes in its "Raises" sentences."""

import builtins
import importlib
import inspect
import re
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest

import actors
from tools.proxy_members import list_public_members

MODULES = [importlib.import_module(name) for name in ("actors", "actors.metrics", "actors.spans", "actors.testing")]
ACTOR_CALLBACKS = ("start", "receive", "stop", "on_child_exit")
"""Callbacks of actors, which are documented only at ``Actor``."""


def list_public_names(module: ModuleType) -> list[str]:
    own = [name for name, value in vars(module).items() if getattr(value, "__module__", None) == module.__name__]
    return getattr(module, "__all__", [name for name in own if not name.startswith("_")])


def iter_public_members(cls: type) -> Iterator[tuple[str, Any]]:
    """The methods and properties that ``cls`` defines, except those that implement the interface of a base class."""
    inherited = {name for base in cls.__mro__ if not base.__module__.startswith("actors") for name in vars(base)}
    inherited.update(ACTOR_CALLBACKS if actors.Actor in cls.__mro__[1:] else ())
    for name in sorted((list_public_members(cls) & vars(cls).keys()) - inherited):
        member = vars(cls)[name]
        function = next((getattr(member, key) for key in ("fget", "func", "__func__") if hasattr(member, key)), member)
        if inspect.isfunction(function) and not name.startswith("_"):
            yield name, function


def read_docstring(value: Any) -> str:
    return (vars(value).get("__doc__") if inspect.isclass(value) else inspect.getdoc(value)) or ""


def iter_public_functions(module: ModuleType) -> Iterator[tuple[str, Any]]:
    for name in list_public_names(module):
        value = getattr(module, name)
        if inspect.isclass(value):
            for member, function in iter_public_members(value):
                yield f"{name}.{member}", function
        elif inspect.isfunction(value):
            yield name, value


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_every_public_name_says_what_it_is(module: ModuleType) -> None:
    classes = [getattr(module, name) for name in list_public_names(module)]
    undocumented = [cls.__name__ for cls in classes if inspect.isclass(cls) and not read_docstring(cls)]
    undocumented += [name for name, function in iter_public_functions(module) if not read_docstring(function)]
    assert undocumented == []


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_every_public_function_has_types(module: ModuleType) -> None:
    untyped = []
    for name, function in iter_public_functions(module):
        signature = inspect.signature(function)
        parameters = [parameter for parameter in signature.parameters.values() if parameter.name not in ("self", "cls")]
        if signature.return_annotation is signature.empty or any(
            parameter.annotation is parameter.empty for parameter in parameters
        ):
            untyped.append(name)
    assert untyped == []


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_what_is_said_to_be_raised_exists(module: ModuleType) -> None:
    for name, function in iter_public_functions(module):
        for sentence in re.findall(r"Raises (.+?)(?:\.\n|\.$|\n\n|\Z)", read_docstring(function), re.DOTALL):
            for word in re.findall(r"``([A-Z]\w+)``", sentence):
                error = getattr(module, word, None) or getattr(actors, word, None) or getattr(builtins, word, None)
                assert inspect.isclass(error), f"{name} is said to raise {word}, which is no public name"
                assert issubclass(error, Exception), f"{name} is said to raise {word}"
