"""The lines with which a starting daemon reports to its command."""

import os

from orchestrator.cli.background import read_startup_report
from orchestrator.daemon import progress


def test_progress_is_printed_until_the_outcome_arrives(monkeypatch, capsys):
    monkeypatch.setattr(progress, "LINE_SECONDS", 0)
    reader, writer = os.pipe()
    with open(writer, "wb", buffering=0) as pipe:
        pipe.write(b'{"progress": "1 of 2"}\n{"progress": "2 of 2"}\n{"url": "https://server"}\n')
        assert read_startup_report(reader, 0) == {"url": "https://server"}
    assert capsys.readouterr().out == "1 of 2\n2 of 2\n"
