"""Creates a virtual environment for each measured library under ``.cache/``; later runs reuse it."""

import shutil
import subprocess
import sys
from pathlib import Path

from bench.actors.libraries import PEERS, Library

ROOT = Path(__file__).parents[2]
CACHE = ROOT / ".cache" / "bench-actors"
INSTALL_SECONDS = 600.0


class Unavailable(Exception):
    """The library cannot be measured on this machine; the message has the reason."""


def build_command(library: Library, runs: int, cases: list[str]) -> list[str]:
    """The command that measures ``library``. Creates its environment if it is missing. Raises ``Unavailable``."""
    if library.script.endswith(".erl"):
        return _build_erlang_command(library, runs, cases)
    python = sys.executable if not library.package else str(_ensure_environment(library))
    arguments = ["--runs", str(runs), "--cases", ",".join(cases), "--loop", library.loop]
    return [python, str(PEERS / library.script), *arguments]


def _ensure_environment(library: Library) -> Path:
    packages = library.package.split()
    home = CACHE / packages[0]
    python = home / "bin" / "python"
    marker = home / "installed"
    if marker.exists():
        return python
    shutil.rmtree(home, ignore_errors=True)
    _run_setup_command([sys.executable, "-m", "venv", str(home)])
    _run_setup_command(
        [str(python), "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *packages, "uvloop"]
    )
    marker.touch()
    return python


def _build_erlang_command(library: Library, runs: int, cases: list[str]) -> list[str]:
    if shutil.which("erl") is None or shutil.which("erlc") is None:
        raise Unavailable("no erl and erlc here: apt-get install erlang-base")
    home = CACHE / library.name
    home.mkdir(parents=True, exist_ok=True)
    _run_setup_command(["erlc", "-o", str(home), str(PEERS / library.script)])
    call = f'bench:main(["{runs}", "{",".join(cases)}"]).'
    return ["erl", "-noshell", "-pa", str(home), "-eval", call]


def _run_setup_command(arguments: list[str]) -> None:
    try:
        result = subprocess.run(arguments, capture_output=True, text=True, timeout=INSTALL_SECONDS, check=False)
    except subprocess.TimeoutExpired as timeout:
        raise Unavailable(f"{arguments[0]} took longer than {INSTALL_SECONDS:g} s") from timeout
    if result.returncode != 0:
        lines = (result.stderr or result.stdout).strip().splitlines()
        raise Unavailable(lines[-1] if lines else f"{arguments[0]} ended with {result.returncode}")
