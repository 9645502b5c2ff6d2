"""An unset shell variable never selects the default cluster or the current directory for a command that destroys."""

import shlex

import pytest

from orchestrator.cli.main import main


@pytest.mark.parametrize(
    "line",
    [
        *(
            f"{command} {selection}"
            for command in ("down", "reset --yes")
            for selection in ("''", "--cluster ''", "--data-dir ''", "-- ''")
        ),
        *("service uninstall --name ''", "service uninstall --data-dir ''", "service uninstall --cluster ''"),
        *("store member remove ''", "store member remove 1 --data-dir ''", "store snapshot restore ''"),
        *("backup restore file --force --data-dir ''", "backup create '' --keep 1", "certificate rotate --data-dir ''"),
    ],
)
def test_an_empty_argument_is_refused(line, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises(SystemExit, match="2"):
        raise SystemExit(main(shlex.split(line)))
    assert "expected" in (message := capsys.readouterr().err) or "invalid int value" in message
    assert not list(tmp_path.iterdir())
