"""Imports the implementation of the fixtures. PYTEST_DONT_REWRITE"""

from importlib import import_module
from pathlib import Path
from runpy import run_path
from types import ModuleType

import pytest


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
    # The file is run by its path, because the project may have its own module ``podium`` too.
    packages = run_path(str(Path(__file__).parents[1] / "podium/_packages.py"))
    problem: str | None = packages["describe_hidden_package"]()
    return problem
