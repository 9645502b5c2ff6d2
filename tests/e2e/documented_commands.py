"""Runs the commands of a page of the manual."""

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def run_documented_commands(guide: str, command: str, folder: Path, programs: Path, seconds: float) -> str:
    """Run the guide's first shell block that contains ``command`` in ``folder``. Returns its output."""
    blocks = re.findall(r"```sh\n(.*?)```", (ROOT / f"docs/guides/{guide}.md").read_text(), re.DOTALL)
    script = next(block for block in blocks if command in block)
    return run_script(script, folder, programs, seconds)


def run_script(script: str, folder: Path, programs: Path, seconds: float) -> str:
    podium = programs / "podium"
    podium.write_text(f'#!/bin/sh\nexec {sys.executable} -m orchestrator.cli.main "$@"\n')
    podium.chmod(0o755)
    environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT)}
    result = subprocess.run(
        ["sh", "-c", script], cwd=folder, env=environment, capture_output=True, text=True, timeout=seconds
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout
