"""Every public name has a docstring, types, and existing classes in its "Raises" sentences."""

from __future__ import annotations

import builtins
import inspect
import re
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest

import actors
from tools.docs import api as api_docs

MODULES = api_docs.import_packages()


def iter_public_functions(module: ModuleType) -> Iterator[tuple[str, Any]]:
    for name in api_docs.public_names(module):
        value = getattr(module, name)
        if inspect.isclass(value):
            for member, function in api_docs.public_members(value):
                yield f"{name}.{member}", function
        elif inspect.isfunction(value):
            yield name, value


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_every_public_name_says_what_it_is(module: ModuleType) -> None:
    classes = [getattr(module, name) for name in api_docs.public_names(module)]
    undocumented = [cls.__name__ for cls in classes if inspect.isclass(cls) and not api_docs.own_doc(cls)]
    undocumented += [name for name, function in iter_public_functions(module) if not api_docs.own_doc(function)]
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
        for sentence in re.findall(r"Raises (.+?)(?:\.\n|\.$|\n\n|\Z)", api_docs.own_doc(function), re.DOTALL):
            for word in re.findall(r"``([A-Z]\w+)``", sentence):
                error = getattr(module, word, None) or getattr(actors, word, None) or getattr(builtins, word, None)
                assert inspect.isclass(error), f"{name} is said to raise {word}, which is no public name"
                assert issubclass(error, Exception), f"{name} is said to raise {word}"


def test_the_page_has_an_entry_for_each_name() -> None:
    page = api_docs.render_page()
    for module in MODULES:
        for name in api_docs.public_names(module):
            assert re.search(rf"^### {name}\n\n`(class |async )?{name}\b", page, re.MULTILINE), name


def test_the_page_leaves_out_internals_which_stay_callable() -> None:
    page = api_docs.render_page()
    for name in ("spawn_under", "follow", "host", "create_task"):
        assert callable(getattr(actors.System, name))
        assert not re.search(rf"^- `(async )?{name}\(", page.partition("## actors.metrics")[0], re.MULTILINE)
    assert not re.search(
        r"\b(Cell|Runtime|Frame|Later)\b[,) `]",
        "\n".join(re.findall(r"^(?:- )?`(?!`).*?`", page, re.MULTILINE)),
    )
