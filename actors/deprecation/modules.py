"""Deprecated names in modules, and deprecated paths of modules."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from actors.deprecation.warning import warn_deprecated


def deprecate_names(module_name: str, **replacements: str) -> None:
    """Give the module a ``__getattr__`` that maps each released name to its replacement.

    A replacement is a name in the same module, or a dotted path.
    """
    namespace = vars(sys.modules[module_name])

    def get_deprecated_name(name: str) -> Any:
        if name == "__all__":  # ``import *`` keeps importing the released names.
            return [*(key for key in namespace if not key.startswith("_")), *replacements]
        if name not in replacements:
            raise AttributeError(f"module {module_name!r} has no attribute {name!r}")
        warn_deprecated(f"{module_name}.{name}", replacements[name])
        path, _, new_name = replacements[name].rpartition(".")
        return getattr(import_module(path or module_name), new_name)

    namespace["__getattr__"] = get_deprecated_name


class MovedModules:
    """An entry of ``sys.meta_path`` that imports a module under its released path. Both paths give the same object."""

    def __init__(self, new_paths: Mapping[str, str]) -> None:
        self._new_paths = new_paths

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in self._new_paths else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        new_path = self._new_paths[module.__name__]
        warn_deprecated(module.__name__, new_path)
        sys.modules[module.__name__] = import_module(new_path)
