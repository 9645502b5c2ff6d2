"""Renders the references of the Python API from signatures and docstrings."""

from __future__ import annotations

import importlib
import inspect
from collections.abc import Iterator
from functools import cached_property
from types import ModuleType
from typing import Any

from actors import Actor
from tools.public_api.members import is_own, list_public_members

ACTOR_PACKAGES = ("actors", "actors.metrics", "actors.spans", "actors.remoting", "actors.testing")
CLUSTER_PACKAGES = (
    "orchestrator",
    "orchestrator.testing",
    "orchestrator.embedding.injection.injector",
)
INTERNAL_BASES = "orchestrator.embedding."
"""A class is documented with the members that it inherits from the classes of this package."""
ACTOR_CALLBACKS = ("start", "receive", "stop", "on_child_exit")
"""Callbacks of actors, which are documented only at ``Actor``."""
INTERNAL_CONSTRUCTORS = ("Context", "Faults", "BlockingCluster", "Groups", "Ref", "Stream", "Timer")
"""Classes whose objects only the library creates."""


def import_packages(names: tuple[str, ...] = ACTOR_PACKAGES) -> list[ModuleType]:
    return [importlib.import_module(name) for name in names]


def public_names(module: ModuleType) -> list[str]:
    """The names that the module exports, also lazily, or else the public names that the module itself defines."""
    names = next((vars(module)[table] for table in ("__all__", "PUBLIC", "PLACES") if table in vars(module)), None)
    if names is not None:
        return sorted(names)
    own = (name for name, value in vars(module).items() if getattr(value, "__module__", None) == module.__name__)
    return sorted(name for name in own if not name.startswith("_"))


def public_members(cls: type) -> Iterator[tuple[str, Any]]:
    """The public methods and properties that ``cls`` defines itself or inherits from an internal base class.

    Omitted are those that implement the interface of a foreign base class, such as asyncio's event loop.
    """
    listed = list_public_members(cls)
    foreign_bases = [base for base in cls.__mro__ if not is_own(base)]
    owners = [base for base in reversed(cls.__mro__) if base is cls or base.__module__.startswith(INTERNAL_BASES)]
    for name, value in {name: value for owner in owners for name, value in vars(owner).items()}.items():
        inherited = name in ACTOR_CALLBACKS and Actor in cls.__mro__[1:]
        if name not in listed or name[0] == "_" or inherited or any(name in vars(base) for base in foreign_bases):
            continue
        if isinstance(value, property):
            yield name, value.fget
        elif isinstance(value, cached_property):
            yield name, value.func
        elif inspect.isfunction(value) or isinstance(value, classmethod | staticmethod):
            yield name, getattr(value, "__func__", value)


def own_doc(value: Any) -> str:
    """The docstring. A method without one has that of the method that it overrides."""
    text = value.__dict__.get("__doc__") if inspect.isclass(value) else inspect.getdoc(value)
    return inspect.cleandoc(text) if text else ""


class SourceText(str):
    """An annotation that is printed as it stands in the source, without quotes."""

    __repr__ = str.__str__


def format_signature(name: str, value: Any) -> str:
    try:
        signature = inspect.signature(value)
    except (TypeError, ValueError):
        return name
    parameters = [
        parameter.replace(annotation=_unquote_annotation(parameter.annotation))
        for parameter in signature.parameters.values()
        if parameter.name not in ("self", "cls")
    ]
    returned = signature.empty if inspect.isclass(value) else _unquote_annotation(signature.return_annotation)
    text = f"{name}{signature.replace(parameters=parameters, return_annotation=returned)}"
    return f"async {text}" if inspect.iscoroutinefunction(value) else text


def _unquote_annotation(annotation: Any) -> Any:
    return SourceText(annotation.replace("builtins.", "")) if isinstance(annotation, str) else annotation


def _is_property(cls: type, name: str) -> bool:
    return isinstance(inspect.getattr_static(cls, name), property | cached_property)


def render_page(packages: tuple[str, ...] = ACTOR_PACKAGES) -> str:
    lines = []
    for module in import_packages(packages):
        lines += [f"## {module.__name__}", "", inspect.cleandoc(module.__doc__ or "").split("\n\n")[0], ""]
        for name in public_names(module):
            lines += _render_entry(name, getattr(module, name))
    return "\n".join(lines)


def _render_entry(name: str, value: Any) -> list[str]:
    if inspect.isclass(value):
        heading = name if name in INTERNAL_CONSTRUCTORS else format_signature(name, value)
        lines = [f"### {name}", "", f"`class {heading}`", "", own_doc(value), ""]
        for member, function in public_members(value):
            heading = member if _is_property(value, member) else format_signature(member, function)
            lines += [f"- `{heading}`: {_indent_continuation(own_doc(function))}".removesuffix(": "), ""]
        return [*lines, ""]
    if inspect.isfunction(value):
        return [f"### {name}", "", f"`{format_signature(name, value)}`", "", own_doc(value), ""]
    return [f"### {name}", "", f"`{name} = {value!r}`", ""]


def _indent_continuation(text: str) -> str:
    return text.replace("\n", "\n    ")
