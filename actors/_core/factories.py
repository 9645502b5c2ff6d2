"""Names the factories of actors, so that another process can import them."""

import importlib
from collections.abc import Callable
from typing import Any

from actors.errors import ActorError


class NotImportable(ActorError, ValueError):
    """A factory cannot be imported by name, so no other process can call it."""

    def __init__(self, name: str, error: str) -> None:
        super().__init__(name, error)
        self.name = name
        self.error = error

    def __str__(self) -> str:
        return f"expected a factory that can be imported by its name, found {self.name}: {self.error}"


def import_name(factory: Callable[..., Any]) -> str:
    """The import name ``module:name`` of a function or class. Raises ``NotImportable``."""
    if not hasattr(factory, "__qualname__"):
        raise NotImportable(f"a {type(factory).__name__}", "pass the class or function, its arguments and the options")
    name = f"{factory.__module__}:{factory.__qualname__}"
    if factory.__module__ == "__main__":
        raise NotImportable(name, "the program's main module has another name in other processes")
    if find_factory(name) is not factory:
        raise NotImportable(name, "the name refers to another object, for example to a later definition")
    return name


def find_factory(name: str) -> Any:
    """Import what ``module:name`` refers to. Raises ``NotImportable``."""
    module, _, path = name.partition(":")
    try:
        target: Any = importlib.import_module(module)
        for part in path.split("."):
            target = getattr(target, part)
    except (ImportError, AttributeError, ValueError) as error:
        raise NotImportable(name, str(error)) from error
    return target
