"""The options and exit codes of ``podium simulate``. The examples in ``examples/simulation`` test whole runs."""

import argparse
import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest
import structlog

from orchestrator.cli.main import main
from orchestrator.cli.show.progress_line import ProgressLine
from orchestrator.cli.simulate import seeds
from orchestrator.terminal.escaping import EscapingStream

ROOT = Path(__file__).parents[2]
NODES = "--nodes count=1,cpu=1,memory=1Gi"


@pytest.fixture(autouse=True)
def trace_file(tmp_path, monkeypatch):
    (tmp_path / "t.csv").write_text("name,arrival,duration,cpu,memory,count\n<big>,0,60,64,1Gi,3\n")
    monkeypatch.chdir(tmp_path)
    log_configuration = structlog.get_config()
    yield
    structlog.configure(**log_configuration)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (NODES, "--nodes needs --trace"),
        (f"--trace t.csv {NODES} --seeds 5", "--seeds cannot be used with --trace"),
        ("--trace t.csv", "--trace needs nodes"),
        ("--trace t.csv --nodes 4", "expected the size of a node"),
        ("--trace t.csv --nodes 4,cpu=8,memory=32", "memory: '32' has no unit"),
        ("--trace t.csv --nodes 4,cpu=8,ram=32Gi", "found 'ram=32Gi'"),
        ("--trace t.csv --nodes cpu=8,memory=32Gi", "pass --max-wait"),
        (f"--trace t.csv {NODES} --max-wait 1m", "expected one --nodes without a count, found 0"),
        (f"--trace t.csv {NODES} --percentile 95", "--percentile needs --max-wait"),
        (f"--trace t.csv {NODES} {NODES},price=1", "for all pools or for none"),
        (f"--trace t.csv {NODES} --scheduler no.yaml", "no.yaml: No such file"),
        ("--trace t.csv --nodes no.csv", "expected a CSV file or a pool"),
        (f"--trace t.csv {NODES} --column colour=red", "--column: expected NAME=HEADER"),
        (f"--trace t.csv {NODES} --column cpu=a --column cpu=b", "give each name once"),
        (f"--trace t.csv {NODES} --report no/r.html", "existing folder"),
    ],
)
def test_wrong_options_are_explained_in_one_line(arguments, message, capsys):
    assert main(["simulate", *arguments.split()]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert message in line


@pytest.mark.parametrize("nodes", [NODES, "--nodes cpu=1,memory=1Gi --max-wait 1m"])
def test_pods_that_fit_no_node_are_reported(nodes, tmp_path, capsys):
    assert main(["simulate", "--trace", "t.csv", "--report", "r.html", *nodes.split()]) == 1
    output = capsys.readouterr()
    assert "0 of 3" in output.out
    assert output.err == "row 2 (<big>): 3 pods cannot run: no node is large enough for cpu=64, memory=1Gi\n"
    assert "row 2 (&lt;big&gt;)" in (tmp_path / "r.html").read_text()


@pytest.mark.parametrize(("arguments", "expected"), [([], False), (["--verbose"], True), (["--tell"], True)])
def test_verbose_and_tell_are_the_same_flag(arguments, expected):
    parser = argparse.ArgumentParser()
    seeds.add_arguments(parser)
    assert parser.parse_args(arguments).tell is expected


@pytest.mark.slow
def test_each_command_of_the_guide_prints_what_the_guide_shows(tmp_path, capsys):
    guide = (ROOT / "docs/guides/traces.md").read_text().replace("\\\n", "")
    shutil.copytree(ROOT / "examples/simulation", tmp_path, dirs_exist_ok=True)
    for name, content in re.findall(r'^```\w+ title="(.+?)"\n(.*?)^```', guide, re.MULTILINE | re.DOTALL):
        (tmp_path / name).write_text(content)
    examples = re.findall(r"^```console\n\$ podium (.*?)\n(.*?)^```", guide, re.MULTILINE | re.DOTALL)
    assert len(examples) == guide.count("```console") > 1
    for command, shown in examples:
        assert main(shlex.split(command)) == 0
        output = capsys.readouterr()
        pattern = re.escape(shown).replace(re.escape("...\n"), r"(.*\n)+")
        assert re.fullmatch(pattern, output.err + output.out), output.err + output.out


def test_progress_on_a_terminal_rewrites_one_line_and_escapes_the_text(monkeypatch, capsys):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(sys, "stderr", EscapingStream(sys.stderr))
    ProgressLine().show("a\x1bb")
    assert capsys.readouterr().err == "\r\x1b[Ka^[b"
