"""Control characters in what the command prints."""

import io
import json
import sys
import weakref
from pathlib import Path

import pytest
import yaml

from orchestrator.cli.main import main
from orchestrator.cli.show.output import format_json, format_yaml
from orchestrator.terminal.escaping import (
    CONTROL_CHARACTERS,
    escape_text,
    restore_standard_streams,
    wrap_standard_streams,
)
from orchestrator.terminal.table import format_table


def test_a_command_escapes_its_output_and_its_errors(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "kubeconfig").write_text("a\x1b[2J\x07\x9b\tb\n")
    assert main(["kubeconfig", "--data-dir", str(tmp_path)]) == 0
    assert capsys.readouterr().out == "a^[[2J\\u0007\\u009b\tb\n"
    assert main(["kubeconfig", "--data-dir", str(tmp_path / "\x1b[2J")]) == 1
    error = capsys.readouterr().err
    assert "^[[2J" in error
    assert "\x1b" not in error


def test_the_bytes_of_a_program_pass_through(capsysbinary: pytest.CaptureFixture[bytes]) -> None:
    with restore_standard_streams():
        wrap_standard_streams()
        sys.stdout.buffer.write(b"\x1b[1m\r")
    assert capsysbinary.readouterr().out == b"\x1b[1m\r"


def test_json_and_yaml_keep_their_meaning(capsys: pytest.CaptureFixture[str]) -> None:
    document = {f"key-{code}": f"a{chr(code)}b\nc" for code in CONTROL_CHARACTERS}
    for format_document, parse in ((format_json, json.loads), (format_yaml, yaml.safe_load)):
        with restore_standard_streams():
            wrap_standard_streams()
            print(format_document(document))
        assert parse(capsys.readouterr().out) == document


def test_every_control_character_but_line_feed_and_tab_is_escaped_in_a_text():
    changed = [code for code in range(0x300) if escape_text(f"é{chr(code)}") != f"é{chr(code)}"]
    assert changed == [code for code in CONTROL_CHARACTERS if chr(code) not in "\n\t"]


def test_a_cell_cannot_forge_a_row() -> None:
    assert format_table([["NAME", "AGE"], ["a\nweb", "1s"]]) == ["NAME     AGE", "a\\nweb   1s"]


def test_output_is_utf_8_in_an_ascii_locale(monkeypatch: pytest.MonkeyPatch) -> None:
    output = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(output, encoding="ascii"))
    with restore_standard_streams():
        wrap_standard_streams()
        print("grün", flush=True)
    assert output.getvalue() == "grün\n".encode()


def test_a_replaced_stream_stays_alive_for_a_thread_that_still_prints():
    with restore_standard_streams():
        wrap_standard_streams()
        wrapper_reference = weakref.ref(sys.stdout)
    assert wrapper_reference().unescaped is sys.stdout
