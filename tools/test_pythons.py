"""Run the tests of the actor library on another Python: ``python tools/test_pythons.py 3.13``.

Interpreters are searched on the PATH and below ``~/.pyenv/versions``; the exit status is 77 if there is none. Each
version has a virtual environment in ``.venv-pythons`` with the locked versions of the dependencies.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
CANNOT_RUN_STATUS = 77
PACKAGES = (
    *("aiohttp", "anyio", "cryptography", "msgpack", "msgspec", "prometheus-client", "structlog", "uvloop"),
    *("fastapi", "httpx", "hypothesis", "opentelemetry-sdk", "pytest", "pytest-asyncio", "pytest-timeout"),
)
"""The packages that ``actors`` and its tests import."""
SUITE = ("tests/actors", "--ignore", "tests/actors/test_typed.py")
"""Without the test that runs mypy, whose result does not depend on the interpreter."""


def find_interpreter(version: str) -> Path | None:
    """The path of an interpreter of this version, or None."""
    on_path = shutil.which(f"python{version}")
    candidates = [Path(on_path)] if on_path else []
    candidates += sorted((Path.home() / ".pyenv/versions").glob(f"{version}.*/bin/python"))
    for candidate in candidates:
        command = [candidate, "-c", "import sys; print('%d.%d' % sys.version_info[:2])"]
        result = subprocess.run(command, capture_output=True, text=True)
        if result.stdout.strip() == version:
            return candidate
    return None


def prepare_environment(version: str, interpreter: Path) -> Path:
    """Create or update the virtual environment; returns its interpreter."""
    folder = ROOT / ".venv-pythons" / version
    python = folder / "bin/python"
    stamp = folder / ".installed"
    lock = ROOT / "requirements-dev.lock"
    wanted = " ".join(PACKAGES) + "\n" + lock.read_text()
    if stamp.exists() and stamp.read_text() == wanted:
        return python
    subprocess.run([interpreter, "-m", "venv", folder], check=True)
    pip = [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, "--constraint", lock, *PACKAGES], check=True)
    stamp.write_text(wanted)
    return python


def main() -> int:
    parser = argparse.ArgumentParser(description="run the tests of the actor library on another Python")
    parser.add_argument("version", help="such as 3.13")
    version = parser.parse_args().version
    interpreter = find_interpreter(version)
    if interpreter is None:
        print(f"no Python {version} on the PATH or below ~/.pyenv/versions")
        return CANNOT_RUN_STATUS
    command = [prepare_environment(version, interpreter), "-m", "pytest", "-q", "-p", "no:cacheprovider", *SUITE]
    if junit := os.environ.get("JUNIT"):
        command.append(f"--junitxml={junit}")
    return subprocess.run(command, cwd=ROOT, env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}).returncode


if __name__ == "__main__":
    sys.exit(main())
