"""The planted bugs of all suites follow the code that they change."""

import subprocess

import pytest

from tests.mutants.patches import ROOT, main

PATCHES = sorted((ROOT / "tests").glob("*/mutants/*.patch"))


@pytest.mark.parametrize("patch", PATCHES, ids=lambda path: f"{path.parents[1].name}-{path.stem}")
def test_each_planted_bug_still_applies(patch):
    process = subprocess.run(["git", "apply", "--check", str(patch)], cwd=ROOT, capture_output=True, text=True)
    assert process.returncode == 0, f"make the patch anew: {process.stderr}"


def test_a_misspelled_name_beside_a_valid_name_is_refused(monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["mutants", "actors", "--only", "stop_order", "stop_odrer"])
    with pytest.raises(SystemExit, match="2"):
        main()
    assert "no patch of actors has 'stop_odrer' in its name" in capsys.readouterr().err
