"""Finds a user's module that has the name of one of Podium's packages. This file imports none of these packages."""

import sys
from importlib.util import find_spec
from pathlib import Path

PACKAGE_FILES = {"actors": "testing/loop.py", "orchestrator": "testing/plugin.py"}
"""Each package, with a file by which the package is recognized."""


def describe_hidden_package() -> str | None:
    """Return a sentence that names the user's module, if there is such a module."""
    for package, file in PACKAGE_FILES.items():
        spec = getattr(sys.modules[package], "__spec__", None) if package in sys.modules else find_spec(package)
        if spec is None:
            continue
        # In podium-actors, a plain module loads the package from the folder ``podium_actors`` beside that module.
        folders = spec.submodule_search_locations or [str(Path(spec.origin or "").parent / "podium_actors" / package)]
        if not any(Path(folder, file).exists() for folder in folders):
            return f"{spec.origin or folders[0]} hides Podium's package {package!r}, so rename it to use Podium."
    return None


def refuse_hidden_package() -> None:
    if problem := describe_hidden_package():
        raise ImportError(problem)
