"""The step of the GitHub action that installs Podium."""

import subprocess
from pathlib import Path

import pytest
import yaml

ACTION = Path(__file__).parents[2] / "action.yml"
PYTHON = """#!/bin/sh
case ":$LD_LIBRARY_PATH:" in {accepted}) ;; *) echo 'error while loading shared libraries' >&2; exit 127;; esac
[ "$2" = venv ] && mkdir -p "$3/bin" && cp "$0" "$3/bin/pip" && cp "$0" "$3/bin/podium"
echo "$LD_LIBRARY_PATH $*"
"""
"""Stands in for Python and for the programs of its virtual environment."""


@pytest.mark.parametrize("needs_variable", [False, True])
def test_the_installed_command_sets_the_library_path_only_if_python_needs_it(tmp_path, needs_variable):
    prefix = tmp_path / "tool cache"
    (prefix / "bin").mkdir(parents=True)
    (python := prefix / "bin/python").write_text(
        PYTHON.format(accepted=f'*":{prefix}/lib:"*' if needs_variable else "*")
    )
    python.chmod(0o755)
    [script] = [
        step["run"] for step in yaml.safe_load(ACTION.read_text())["runs"]["steps"] if step.get("id") == "install"
    ]
    variables = {"PATH": "/usr/bin:/bin", "LD_LIBRARY_PATH": "/opt/own"}
    runner = {"PYTHON": python, "RUNNER_TEMP": tmp_path, "GITHUB_PATH": tmp_path / "path"}
    subprocess.run(["bash", "-ec", script], env=variables | runner, check=True, capture_output=True)

    command = Path((tmp_path / "path").read_text().strip()) / "podium"
    output = subprocess.check_output([command, "get", "pods"], env=variables, text=True)
    assert output == (f"{prefix}/lib:" if needs_variable else "") + "/opt/own get pods\n"
