import argparse
import importlib
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.cli.commands import VERBS, list_actions, list_subparsers
from orchestrator.cli.main import index_commands, main, parse_arguments, split_command_line
from orchestrator.version import __version__
from tools.docs.commands import capture_parser

HEAVY = ("asyncio", "aiohttp", "orjson", "rich", "cryptography", "numpy", "actors", "orchestrator.store")
"""Slow imports that ``podium get`` must avoid."""


@pytest.mark.parametrize("command", VERBS, ids=lambda command: command.name)
def test_every_verb_has_a_help_page(command: object, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main([command.name, "--help"])  # type: ignore[attr-defined]
    assert ended.value.code == 0
    assert "--kubeconfig" in capsys.readouterr().out


def test_names_may_stand_before_and_after_options() -> None:
    parser = argparse.ArgumentParser()
    importlib.import_module("orchestrator.cli.verb.get").arguments(parser)
    options = parse_arguments(parser, ["pods", "-n", "shop", "web-1", "-o", "wide", "web-2"])
    assert options.what == ["pods", "web-1", "web-2"]


def test_an_unknown_option_is_named(capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        parse_arguments(argparse.ArgumentParser(), ["--colour", "red"])
    assert "unrecognized arguments: --colour red" in capsys.readouterr().err


def test_arguments_after_two_dashes_are_not_parsed() -> None:
    options = parse_arguments(argparse.ArgumentParser(), ["--", "sh", "-c", "--", "x"])
    assert options.after == ["sh", "-c", "--", "x"]


def test_an_error_is_one_line_and_the_exit_code_one(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["get", "pods", "--kubeconfig", "/nonexistent/config"]) == 1
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err.count("\n") == 1


@pytest.mark.slow
@pytest.mark.parametrize("verb", ["get", "why"])
def test_a_verb_that_reads_imports_nothing_heavy(verb: str) -> None:
    code = f"import sys, orchestrator.cli.verb.{verb} as _; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert [name for name in HEAVY if name in loaded] == []


@pytest.mark.parametrize("word", ["version", "help"])
@pytest.mark.parametrize("mode", ["-u", "-E"], ids=["unbuffered", "buffered"])
def test_output_that_cannot_be_written_is_one_line(mode: str, word: str) -> None:
    command = [sys.executable, mode, "-m", "orchestrator.cli.main", word]
    with Path("/dev/full").open("w") as full:
        process = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert (process.returncode, process.stderr) == (1, f"podium {word}: No space left on device\n")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("-n shop get pods -o wide", "get pods -n shop -o wide"),
        ("-n test -A get pods", "get pods -n test -A"),
        ("--context=a -nshop create job b -- get", "create job b --context=a -nshop -- get"),
        ("--namespace get describe pods", "describe pods --namespace get"),
    ],
)
def test_options_may_stand_before_the_command(line: str, expected: str) -> None:
    name, *arguments = expected.split()
    assert split_command_line(line.split()) == (name, arguments)


def test_an_option_before_a_subcommand_is_kept() -> None:
    parser = argparse.ArgumentParser()
    importlib.import_module("orchestrator.cli.verb.creation.create").arguments(parser)
    assert parse_arguments(parser, ["-n", "shop", "configmap", "a"]).namespace == "shop"


def test_the_version_flag_needs_no_cluster(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"podium {__version__}\n"


def test_the_help_begins_with_ten_commands_and_lists_every_command_once(capsys):
    assert main(["--help"]) == 0
    groups = [[line.split()[0] for line in text.splitlines()[1:]] for text in capsys.readouterr().out.split("\n\n")[1:]]
    assert groups[0] == ["up", "status", "apply", "get", "describe", "logs", "exec", "why", "ui", "down"]
    assert sorted(name for group in groups for name in group) == sorted(index_commands())


@pytest.mark.parametrize(("line", "command"), [("start", "up"), ("stop dev", "down"), ("create cluster dev", "up")])
def test_a_command_of_a_similar_tool_points_to_the_right_command(line, command, capsys):
    assert main(line.split()) == 2
    assert f"`podium {command} [NAME]`" in capsys.readouterr().err


def list_arguments_without_help(parser):
    actions = list_actions(parser)
    nested = [list_arguments_without_help(subparser) for action in actions for subparser in list_subparsers(action)]
    own = [f"{parser.prog} {action.dest}" for action in actions if not action.help and not list_subparsers(action)]
    return own + [name for names in nested for name in names]


@pytest.mark.slow
def test_every_argument_has_a_help_text():
    assert [
        name for command in index_commands() for name in list_arguments_without_help(capture_parser(main, command))
    ] == []


def test_the_advice_to_use_kubectl_names_the_kubeconfig_that_podium_would_use(tmp_path, monkeypatch, capsys):
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PODIUM_DATA_DIR", str(tmp_path))
    (tmp_path / "kubeconfig").touch()
    assert main(["proxy"]) == main(["proxy", "--kubeconfig=other"]) == 2
    commands = [line.partition("this: ")[2] for line in capsys.readouterr().err.splitlines()]
    assert commands == [f"kubectl --kubeconfig={tmp_path}/kubeconfig proxy", "kubectl proxy --kubeconfig=other"]


def test_a_verb_ends_with_its_code_and_runs_the_exit_handlers(tmp_path):
    program = "import atexit, orchestrator.cli.main as cli; atexit.register(print, 'bye'); cli.run_program()"
    command = [sys.executable, "-c", program, "get", "pods", f"--kubeconfig={tmp_path / 'missing'}"]
    result = subprocess.run(command, capture_output=True, text=True)
    assert (result.returncode, result.stdout) == (1, "bye\n")
    assert "there is no kubeconfig" in result.stderr
