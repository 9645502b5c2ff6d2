"""``podium service``. A script that records its arguments stands in for ``systemctl``, which needs a booted systemd."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from orchestrator.cli.main import main
from orchestrator.cli.service import PROXY_VARIABLES
from tests.e2e.binaries import skip_unavailable


@pytest.fixture(autouse=True)
def systemctl(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    script = tmp_path / "systemctl"
    script.write_text('#!/bin/sh\necho "$*" >>"$0.calls"\n')
    script.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("PODIUM_DATA_DIR", str(tmp_path / "data"))
    return script


@pytest.fixture
def unit_path(tmp_path: Path) -> Path:
    return tmp_path / "systemd" / "user" / "podium.service"


def test_install_enables_and_starts_the_unit_and_uninstall_removes_it(systemctl: Path, unit_path: Path) -> None:
    assert main(["service", "install", "--user", "--", "--nodes", "2"]) == 0
    lines = unit_path.read_text().splitlines()
    assert {"Type=notify", "WatchdogSec=120", "RestartSec=5", "WantedBy=default.target"} <= set(lines)
    assert any(line.endswith(f" up --nodes 2 --data-dir {systemctl.parent}/data") for line in lines)
    assert main(["service", "uninstall", "--user"]) == 0
    assert not unit_path.exists()
    calls = systemctl.with_suffix(".calls").read_text().replace(" podium.service", "").splitlines()
    verbs = ["daemon-reload", "daemon-reload", "enable", "restart", "disable --now", "daemon-reload"]
    assert calls == [f"--user {verb}" for verb in verbs]


def test_the_unit_has_absolute_paths(tmp_path: Path, monkeypatch, capsys) -> None:
    (tmp_path / "deploy").mkdir()
    (tmp_path / "tokens.csv").write_text("a-long-token,alice,1")
    (tmp_path / "podium.yaml").write_text("nodes: 2")
    monkeypatch.chdir(tmp_path / "deploy")
    monkeypatch.setenv("DOCKER_CONFIG", "docker")
    options = ["--config=../podium.yaml", "--manifests", ".", "--token-auth-file", "../tokens.csv"]
    assert main(["service", "install", "--print", "--", *options]) == 0
    unit = capsys.readouterr().out.replace(str(tmp_path), "/T")
    assert " up --config /T/podium.yaml --manifests /T/deploy --token-auth-file /T/tokens.csv --data-dir /T/" in unit
    assert "DOCKER_CONFIG=/T/deploy/docker\n" in unit


def test_keep_options_writes_the_remembered_options_into_the_unit(tmp_path: Path, capsys) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "options.json").write_text('{"listen": "0.0.0.0:7002"}')
    assert main(["service", "install", "--print", "--", "--keep-options", "--tls-san", "a"]) == 0
    assert " up --listen 0.0.0.0:7002 --tls-san a --data-dir " in capsys.readouterr().out


def test_only_its_owner_can_change_the_unit(unit_path: Path, open_umask) -> None:
    assert main(["service", "install", "--user"]) == 0
    assert (unit_path.stat().st_mode & 0o777, unit_path.parent.stat().st_mode & 0o777) == (0o644, 0o700)


def test_the_unit_of_a_joined_machine_runs_its_node(tmp_path: Path, capsys) -> None:
    (tmp_path / "data" / "joined").mkdir(parents=True)
    (tmp_path / "data" / "joined" / "node.json").touch()
    assert main(["service", "install", "--print"]) == 0
    assert f" join --data-dir {tmp_path}/data\n" in capsys.readouterr().out


def test_units_of_others_are_left_alone(tmp_path: Path, unit_path: Path, capsys) -> None:
    assert main(["service", "install", "--user"]) == 0
    assert main(["service", "install", "--user", "--data-dir", str(tmp_path / "second")]) == 1
    assert "runs another data directory" in capsys.readouterr().err
    unit_path.write_text("[Service]\n")
    for action in ("install", "uninstall"):
        assert main(["service", action, "--user"]) == 1
        assert "was not written by this command" in capsys.readouterr().err
    assert unit_path.read_text() == "[Service]\n"


def test_nothing_is_written_without_a_service_manager(systemctl: Path, unit_path: Path, capsys) -> None:
    systemctl.write_text("#!/bin/sh\necho 'Failed to connect to bus' >&2; exit 1\n")
    assert main(["service", "install", "--user"]) == 1
    assert capsys.readouterr().err.endswith("failed: Failed to connect to bus\n")
    assert not unit_path.exists()


@pytest.mark.parametrize("options", [["--detach"], ["--members", "3"], ["--listen", "host:port"]])
def test_options_with_which_the_unit_could_not_start_are_refused(unit_path: Path, options: list[str]) -> None:
    assert main(["service", "install", "--user", "--", *options]) == 2
    assert not unit_path.exists()


@pytest.mark.e2e
@pytest.mark.parametrize("scope", [[], ["--user"]], ids=["system", "user"])
def test_systemd_accepts_the_unit(tmp_path: Path, capsys, scope: list[str]) -> None:
    if shutil.which("systemd-analyze") is None:
        skip_unavailable("systemd-analyze is not installed")
    assert main(["service", "install", "--print", "--data-dir", str(tmp_path / '50% of "$HOME"'), *scope]) == 0
    (tmp_path / "podium.service").write_text(capsys.readouterr().out)
    command = ["systemd-analyze", *scope, "verify", str(tmp_path / "podium.service")]
    result = subprocess.run(
        command, capture_output=True, text=True, env=os.environ | {"XDG_RUNTIME_DIR": str(tmp_path)}
    )
    assert (result.returncode, result.stderr) == (0, "")


def test_proxy_variables_are_kept_in_a_private_file(unit_path: Path, monkeypatch, open_umask) -> None:
    proxy_file = unit_path.with_suffix(".env")
    monkeypatch.setenv("https_proxy", 'http://ann:a"$b@127.0.0.1:3128')
    for _ in range(2):
        assert main(["service", "install", "--user"]) == 0
        assert f"EnvironmentFile={proxy_file}\n" in unit_path.read_text()
        assert "3128" not in unit_path.read_text()
        assert r'https_proxy="http://ann:a\"\$b@127.0.0.1:3128"' in proxy_file.read_text().splitlines()
        assert proxy_file.stat().st_mode & 0o777 == 0o600
        for name in PROXY_VARIABLES:
            monkeypatch.delenv(name, raising=False)
    assert main(["service", "uninstall", "--user"]) == 0
    assert not proxy_file.exists()
