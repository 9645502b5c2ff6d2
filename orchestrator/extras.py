"""Tells the user how to add the packages of an optional feature (an extra) to this installation of Podium."""

import re
import shlex
import sys
from importlib.util import find_spec
from pathlib import Path


def format_install_command(extra: str) -> str:
    """Return a shell command that installs the packages of ``extra`` into the environment that Podium runs in.

    The command names these packages and not ``podium[extra]``, because Podium is not on the package index.
    """
    requirements = _list_requirements(extra)
    if not requirements:  # Podium runs from a source tree without being installed.
        requirements = [f"{Path(__file__).parents[1]}[{extra}]"]
    return shlex.join([*_choose_installer(), *requirements])


def _list_requirements(extra: str) -> list[str]:
    from importlib import metadata  # Importing it would slow down the start of every cluster.

    try:
        declared = metadata.requires("podium") or []
    except metadata.PackageNotFoundError:
        return []
    marker = re.compile(rf"""extra == ['"]{re.escape(extra)}['"]""")
    return [requirement.partition(";")[0].strip() for requirement in declared if marker.search(requirement)]


def _choose_installer() -> list[str]:
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        return ["pipx", "inject", environment.name]
    if find_spec("pip") is None:  # The environments that uv creates have no pip.
        return ["uv", "pip", "install", "--python", sys.executable]
    return [sys.executable, "-m", "pip", "install"]
