"""The tables of bench/README.md come from result files."""

import json
import shlex
import subprocess

import pytest

from bench import record
from orchestrator.version import __version__


def test_the_page_has_the_current_form_of_each_table():
    page = record.PAGE.read_text(encoding="utf-8")
    assert {match[2] for match in record.SECTION.finditer(page)} == {path.name for path in record.TABLES.iterdir()}
    assert page == record.render_page(), "run `make bench-record`"


def test_a_result_is_shown_with_its_version_and_load(tmp_path):
    path = tmp_path / "table.json"
    path.write_text(json.dumps({"command": "echo $((6 * 7))"}))
    record.record_table(path, load=0.3)
    text = record.render_table(path)
    assert f"```text\n42\n```\n\n*Podium {__version__} " in text
    assert text.endswith("at the start: 0.3*\n")


@pytest.mark.parametrize("command", ["false; echo new", "false | cat"])
def test_a_failed_benchmark_keeps_the_last_result(tmp_path, command):
    path = tmp_path / "table.json"
    path.write_text(json.dumps({"command": command, "output": ["old"]}))
    with pytest.raises(subprocess.CalledProcessError):
        record.record_table(path, load=0.0)
    assert json.loads(path.read_text())["output"] == ["old"]


def test_the_page_shows_only_the_selected_commands_and_the_file_keeps_all(tmp_path):
    path, rows = (
        tmp_path / "table.json",
        ["| pods | ms |", "|---|---|", "| `get` | 1 |", "| `why` | 2 |", "| ask | 3 |"],
    )
    path.write_text(json.dumps({"command": shlex.join(["printf", "%s\\n", *rows]), "shown": ["why"]}))
    record.record_table(path, load=0.0)
    assert json.loads(path.read_text())["output"] == rows
    assert "\n|---|---|\n| `why` | 2 |\n| ask | 3 |\n" in record.render_table(path)
