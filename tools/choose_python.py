"""Prints the command of the Python with which ``make`` creates ``.venv``, unless the variable ``PYTHON`` names one.

``python3`` runs this script, and is chosen if all dependencies have wheels for its version.
"""

import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

VERSIONS_WITH_WHEELS = ("3.14", "3.13", "3.12", "3.11")
"""lz4 has no wheels for later versions."""


def can_create_environment(command: str) -> bool:
    """A command on the PATH can be an inactive shim of pyenv, or Debian's Python without its package for venv."""
    probe = [command, "-c", "import ensurepip, venv"]
    return shutil.which(command) is not None and subprocess.run(probe, capture_output=True).returncode == 0


def list_missing_build_tools() -> list[str]:
    """Rust is not needed, because the build of orjson downloads it."""
    is_present = {
        "a C compiler": any(map(shutil.which, ("cc", "gcc", "clang"))),
        "Python's headers": Path(sysconfig.get_path("include"), "Python.h").exists(),
    }
    return [tool for tool in is_present if not is_present[tool]]


def choose_python(version: str) -> str:
    if version in VERSIONS_WITH_WHEELS:
        return "python3"
    problem = f"Not all of Podium's dependencies have wheels for Python {version}"
    for command in (f"python{other}" for other in VERSIONS_WITH_WHEELS):
        if can_create_environment(command):
            print(f"{problem}, so Podium is installed with {command}.", file=sys.stderr)
            return command
    if missing := list_missing_build_tools():
        newest = VERSIONS_WITH_WHEELS[0]
        sys.exit(
            f"{problem}, and building them needs {' and '.join(missing)}.\n"
            f"Install Python {newest} with `uv python install {newest}` or your package manager, and run make again.\n"
            "To try this Python anyway, add PYTHON=python3 to the command."
        )
    print(f"{problem}. Building them can take some minutes.", file=sys.stderr)
    return "python3"


if __name__ == "__main__":
    print(choose_python("{}.{}".format(*sys.version_info)))
