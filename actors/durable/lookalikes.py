"""Refuses declarations that look durable but store nothing."""

import ast
import inspect
import re
import sys
from collections.abc import Container, Iterable, Iterator
from tokenize import TokenError
from types import FunctionType, GenericAlias
from typing import Any, TypeAliasType, get_args

from actors.durable import DURABLE_MARKER, Durable
from actors.durable.fields import is_durable
from actors.encoding.annotations import read_annotations, resolve

MAX_DEPTH = 8
"""How deep an annotation is searched. An alias can refer to itself."""


def refuse_lookalikes(cls: type, root: type, stored: Container[str]) -> None:
    """Examine ``cls``, a subclass of ``root`` whose durable fields are ``stored``. Raises ``TypeError``."""
    for base in cls.__mro__:
        if base in root.__mro__:
            continue
        for name, remedy in _list_declarations(base, follows_root=cls.__mro__.index(base) > cls.__mro__.index(root)):
            if name not in stored:
                raise TypeError(f"{cls.__qualname__}.{name} looks durable but would not be stored: {remedy}")


def _list_declarations(cls: type, *, follows_root: bool) -> Iterator[tuple[str, str]]:
    """Each name that ``cls`` declares with ``Durable``, and what to do if it is not stored."""
    for name in _list_marked_annotations(cls):
        if follows_root:
            yield name, f"list {cls.__name__} before Actor in the base classes"
        else:
            yield name, "write Durable around the whole type, as in Durable[int | None]"
    aliases = _list_aliases(cls.__module__)
    for name, member in vars(cls).items():
        if _is_durable_type(member) and name.islower():  # A capitalized name is an alias.
            yield name, f"use a colon, as in {name}: Durable[int] = 0"
        elif type(member) is FunctionType and (aliases or "Durable" in member.__code__.co_freevars):
            for attribute in _list_marked_attributes(member, {"Durable", *aliases}):
                yield attribute, f"move its annotation from {name} to the class body"


def _list_marked_annotations(cls: type) -> list[str]:
    return [name for name, hint in read_annotations(cls).items() if _has_marker(resolve(hint, cls).hint)]


def _has_marker(hint: Any, depth: int = MAX_DEPTH) -> bool:
    parts = (hint.__value__,) if isinstance(hint, TypeAliasType) else get_args(hint)
    return hint is DURABLE_MARKER or (depth > 0 and any(_has_marker(part, depth - 1) for part in parts))


def _is_durable_type(value: Any) -> bool:
    """Compares the class first, because any other access to a lazy proxy can have effects."""
    is_alias = type(value) is TypeAliasType or (type(value) is GenericAlias and type(value.__origin__) is TypeAliasType)
    return is_durable(resolve(value).hint) if is_alias else type(value) is type(Durable) and is_durable(value)


def _list_aliases(module: str) -> set[str]:
    """The names by which a module can refer to ``Durable``. Without any, its source need not be read."""
    members = list(getattr(sys.modules.get(module), "__dict__", {}).items())
    aliases = {name for name, value in members if _is_durable_type(value)}
    return aliases | {"Durable" for _, value in members if value is sys.modules["actors"]}


def parse_method(method: Any, words: Iterable[str] = ("def",)) -> list[ast.stmt]:
    """The statements of ``method``, if its source is available and contains one of ``words``."""
    try:
        source = inspect.getsource(method)
        if not any(word in source for word in words):
            return []
        tree = ast.parse(f"if True:\n{source}" if source[0].isspace() else source)
    except OSError, SyntaxError, TypeError, TokenError:  # The source is missing, or has changed since its import.
        return []
    return next((node.body for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)), [])


def _list_marked_attributes(method: FunctionType, aliases: set[str]) -> Iterator[str]:
    """Python discards the annotation in ``self.total: Durable[int] = 0``, so only the source has it."""
    for node in (node for statement in parse_method(method, aliases) for node in ast.walk(statement)):
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Attribute):
            words = re.findall(r"\w+", ast.unparse(node.annotation))
            if aliases.intersection(words):
                yield node.target.attr
