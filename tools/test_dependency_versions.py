"""Run the unit tests with the lowest or the newest dependencies that ``pyproject.toml`` allows.

The first argument is ``lowest`` or ``newest``, and other arguments are passed to pytest. The virtual environment is in
``.cache``, and has the Python that runs this script.
"""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
RESOLUTIONS = {"lowest": "lowest-direct", "newest": "highest"}


def prepare_environment(versions: str) -> Path:
    """Install the chosen versions, and the locked versions of the development tools. Returns the interpreter.

    The chosen versions override the requirements of the development tools, which do not apply to users.
    """
    environment = ROOT / ".cache" / f"{versions}-dependencies"
    python, lock = environment / "bin/python", environment / "requirements.lock"
    subprocess.run([sys.executable, "-m", "venv", "--clear", environment], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "uv"], check=True)
    run_uv(python, "compile", f"--resolution={RESOLUTIONS[versions]}", "--all-extras", "pyproject.toml", "-o", lock)
    run_uv(python, "install", "--overrides", lock, "-r", lock, "-r", "requirements-dev.lock", "--editable", ".")
    print("Dependencies:", *(word for word in lock.read_text().split() if "==" in word), flush=True)
    return python


def run_uv(python: Path, *arguments: str | Path) -> None:
    subprocess.run([python.with_name("uv"), "pip", *arguments, "--quiet", f"--python={python}"], cwd=ROOT, check=True)


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[1] not in RESOLUTIONS:
        sys.exit(__doc__)
    command = [prepare_environment(sys.argv[1]), "-m", "pytest", "-q", "-p", "no:cacheprovider", *sys.argv[2:]]
    if junit := os.environ.get("JUNIT"):
        command.append(f"--junitxml={junit}")
    return subprocess.run(command, cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main())
