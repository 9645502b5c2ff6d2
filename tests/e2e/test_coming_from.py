"""The commands in docs/guides/podium-test.md for those who come from kind, as they stand there."""

import re
from pathlib import Path

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.documented_commands import ROOT, run_documented_commands, run_script

pytestmark = pytest.mark.e2e
SECONDS = 120


def test_the_commands_for_users_of_kind_work(tmp_path: Path) -> None:
    (tmp_path / "kubectl").symlink_to(require_binary("kubectl-1.37"))
    output = run_documented_commands("podium-test", "kubectl get pods", ROOT, tmp_path, SECONDS)
    assert "deployment.apps/web condition met" in output
    assert re.search(r"^web-\S+ +1/1 +Running", output, re.MULTILINE)


def test_helm_test_with_behaviours(tmp_path: Path) -> None:
    (tmp_path / "helm").symlink_to(require_binary("helm"))
    output = run_documented_commands("podium-test", "helm test", tmp_path, tmp_path, SECONDS)
    assert re.search(r"Phase: +Succeeded", output)


def test_kubectl_fails_in_an_outage(tmp_path: Path) -> None:
    (tmp_path / "kubectl").symlink_to(require_binary("kubectl-1.37"))
    script = "podium fault outage 30; ! kubectl get ns default && podium advance 30s && kubectl get ns default"
    assert "Active" in run_script(f"podium test --virtual -- sh -c '{script}'", tmp_path, tmp_path, SECONDS)
