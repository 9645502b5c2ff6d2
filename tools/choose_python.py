"""Prints the command of the Python with which ``make`` creates ``.venv``, unless the variable ``PYTHON`` names one.

``python3`` runs this script, even if it is too old for Podium.
"""

import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

PREFERRED_VERSION = (3, 14)
"""The oldest version for Podium, and the newest for which lz4 and orjson have wheels."""
PREFERRED_COMMAND = "python3.14"
ADVICE = "Install Python 3.14 with `uv python install 3.14` or your package manager, and run make again."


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


def choose_python(version: tuple[int, int]) -> str:
    if version == PREFERRED_VERSION:
        return "python3"
    is_too_old, name = version < PREFERRED_VERSION, "Python {}.{}".format(*version)
    problem = f"{name} is too old for Podium" if is_too_old else f"Not all dependencies have wheels for {name}"
    if can_create_environment(PREFERRED_COMMAND):
        print(f"{problem}, so Podium is installed with {PREFERRED_COMMAND}.", file=sys.stderr)
        return PREFERRED_COMMAND
    if is_too_old:
        sys.exit(f"{problem}.\n{ADVICE}\nTo use a later version, add PYTHON=python3.15 to the command.")
    if missing := list_missing_build_tools():
        sys.exit(
            f"{problem}, and building them needs {' and '.join(missing)}.\n{ADVICE}\n"
            "To try this Python anyway, add PYTHON=python3 to the command."
        )
    print(f"{problem}. Building them can take some minutes.", file=sys.stderr)
    return "python3"


if __name__ == "__main__":
    print(choose_python(sys.version_info[:2]))
