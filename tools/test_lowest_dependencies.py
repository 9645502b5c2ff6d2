"""Run the unit tests with the lowest version of each dependency that ``pyproject.toml`` allows.

The virtual environment is ``.cache/lowest-dependencies``. Arguments are passed to pytest.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
ENVIRONMENT = ROOT / ".cache" / "lowest-dependencies"
PYTHON = ENVIRONMENT / "bin/python"


def prepare_environment() -> None:
    """Install the lowest versions, and the locked versions of the development tools.

    The lowest versions override the requirements of the development tools, which do not apply to users.
    """
    subprocess.run([sys.executable, "-m", "venv", "--clear", ENVIRONMENT], check=True)
    subprocess.run([PYTHON, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "uv"], check=True)
    lowest = ENVIRONMENT / "lowest.lock"
    run_uv("compile", "--resolution=lowest-direct", "--all-extras", "pyproject.toml", f"--output-file={lowest}")
    run_uv("install", f"--overrides={lowest}", "-r", str(lowest), "-r", "requirements-dev.lock", "--editable", ".")


def run_uv(*arguments: str) -> None:
    subprocess.run([ENVIRONMENT / "bin/uv", "pip", *arguments, "--quiet", f"--python={PYTHON}"], cwd=ROOT, check=True)


def main() -> int:
    prepare_environment()
    command = [PYTHON, "-m", "pytest", "-q", "-p", "no:cacheprovider", *sys.argv[1:]]
    if junit := os.environ.get("JUNIT"):
        command.append(f"--junitxml={junit}")
    return subprocess.run(command, cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main())
