"""Imports the implementation of the fixtures. PYTEST_DONT_REWRITE"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

import pytest

PACKAGE_FILES = {"actors": "testing/loop.py", "orchestrator": "testing/plugin.py"}
"""The packages that the fixtures need, each with a file by which it is recognized."""


def load_implementation(config: pytest.Config, name: str) -> ModuleType:
    """Import ``orchestrator.testing.NAME`` and register its hooks. Fails the test if a package of Podium is hidden."""
    name = f"orchestrator.testing.{name}"
    if not config.pluginmanager.has_plugin(name):
        if problem := describe_hidden_package():
            pytest.fail(problem, pytrace=False)
        config.pluginmanager.register(import_module(name), name)
    return import_module(name)


def describe_hidden_package() -> str | None:
    """A sentence that names the project's module with the name of a package of Podium, if there is such a module."""
    for package, file in PACKAGE_FILES.items():
        spec = getattr(sys.modules[package], "__spec__", None) if package in sys.modules else find_spec(package)
        if spec and not any(Path(folder, file).exists() for folder in spec.submodule_search_locations or ()):
            return f"{spec.origin} hides Podium's package {package!r}, so rename it to use Podium's fixtures."
    return None
