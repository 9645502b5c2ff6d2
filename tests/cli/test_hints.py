"""Commands in messages work as they are pasted."""

import shlex
from pathlib import Path

import pytest

from orchestrator.cli.hints import (
    adapt_advice,
    adapt_quoted_commands,
    format_kubeconfig_export,
    format_podium_command,
    format_remedies,
)
from orchestrator.cli.main import main


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PODIUM_DATA_DIR", str(tmp_path / "usual"))
    return tmp_path


def test_the_usual_directory_is_not_named(home: Path) -> None:
    assert format_podium_command("down", home / "usual") == "podium down"


def test_another_directory_is_named_and_quoted(home: Path) -> None:
    other = home / "two words; $HOME"
    assert shlex.split(format_podium_command("down --grace-period 0", other)) == [
        *("podium", "down", "--grace-period", "0", "--data-dir"),
        str(other),
    ]
    assert shlex.split(format_kubeconfig_export(other / "kubeconfig")) == [
        "export",
        f"KUBECONFIG={other / 'kubeconfig'}",
    ]


def test_a_relative_directory_is_named_from_the_root(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(home)
    assert format_podium_command("up", Path("here")) == f"podium up --data-dir {home / 'here'}"


@pytest.mark.parametrize("command", ["status", "kubeconfig"])
def test_what_starts_the_missing_cluster_names_its_directory(
    command: str, home: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([command, "--data-dir", str(home / "my cluster")]) == 1
    assert f"`podium up --data-dir '{home / 'my cluster'}'`" in capsys.readouterr().err


def test_a_command_that_is_not_on_the_path_is_named_as_it_was_typed(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.argv", ["my env/bin/podium"])
    monkeypatch.setenv("PATH", str(home))
    assert format_podium_command("down", home / "usual") == "'my env/bin/podium' down"
    assert adapt_quoted_commands("podium up: read `podium logs`") == "podium up: read `'my env/bin/podium' logs`"


@pytest.mark.parametrize(
    ("advice", "adapted"),
    [
        ("Read its log: kubectl logs web", "Read its log: podium --cluster=dev logs web"),
        ("kubectl certificate approve ann", "kubectl certificate approve ann"),
        ("Start another: podium up real", "Start another: podium up real"),
    ],
)
def test_advice_reaches_the_cluster_that_was_asked(advice: str, adapted: str) -> None:
    assert adapt_advice(advice, ["--cluster=dev"]) == adapted


def test_each_remedy_gets_a_line_and_commands_stay_whole():
    assert format_remedies("Wait. Run `echo a. B`; then read: podium logs a · Or go back.").splitlines() == [
        "  Next: Wait.",
        "        Run `echo a. B`;",
        "        then read: podium logs a",
        "        Or go back.",
    ]
