from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.cli.main import main


def test_a_selector_is_only_for_faults_of_nodes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["fault", "fail-pull", "-l", "zone=a", "--kubeconfig", str(tmp_path / "none")]) == 2
    assert "not for fail-pull" in capsys.readouterr().err
