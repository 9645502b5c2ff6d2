"""The commands in docs/guides/switch.md for those who come from kind, as they stand there."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.binaries import require_binary

pytestmark = pytest.mark.e2e
ROOT = Path(__file__).parents[2]
SECONDS = 120


def run_documented_commands(part: str, folder: Path, programs: Path, seconds: float, block: int = 0) -> str:
    """Run a block of commands of a part of the manual in ``folder``. Returns their output."""
    text = (ROOT / "docs/guides/switch.md").read_text().partition(f"## Coming from {part}\n")[2]
    script = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)[block]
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


def test_the_commands_for_users_of_kind_work(tmp_path: Path) -> None:
    (tmp_path / "kubectl").symlink_to(require_binary("kubectl-1.37"))
    output = run_documented_commands("kind", ROOT, tmp_path, SECONDS)
    assert "deployment.apps/web condition met" in output
    assert re.search(r"^web-\S+ +1/1 +Running", output, re.MULTILINE)


def test_helm_test_with_behaviours(tmp_path: Path) -> None:
    (tmp_path / "helm").symlink_to(require_binary("helm"))
    assert re.search(r"Phase: +Succeeded", run_documented_commands("kind", tmp_path, tmp_path, SECONDS, block=1))


def test_kubectl_fails_in_an_outage(tmp_path: Path) -> None:
    (tmp_path / "kubectl").symlink_to(require_binary("kubectl-1.37"))
    script = "podium fault outage 30; ! kubectl get ns default && podium advance 30s && kubectl get ns default"
    assert "Active" in run_script(f"podium test --virtual -- sh -c '{script}'", tmp_path, tmp_path, SECONDS)
