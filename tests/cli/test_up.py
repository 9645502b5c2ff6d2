"""``podium up`` where a daemon runs already, or has run before."""

import json
import os
import re
from pathlib import Path

import pytest

from orchestrator.apiserver.flags import read_features
from orchestrator.cli import up
from orchestrator.cli.background import MemberNotReady
from orchestrator.cli.errors import CommandError
from orchestrator.cli.main import main
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.daemon.datadir import DaemonRecord, process_start_ticks, write_record


@pytest.fixture
def running(tmp_path: Path) -> Path:
    """The data directory of a daemon with two simulated nodes."""
    ticks = process_start_ticks(os.getpid())
    assert ticks is not None
    settings = document(ClusterConfig(tmp_path, ("127.0.0.1", 7001), nodes=2, runtime="simulated"))
    record = DaemonRecord(os.getpid(), ticks, "https://x", 2, "simulated", "", "", 0.1, settings=settings)
    write_record(tmp_path, record)
    return tmp_path


@pytest.mark.parametrize(
    ("options", "kept"),
    [
        ([], ""),
        (["--nodes", "2", "--runtime", "simulated"], ""),
        (["--nodes", "3"], "it keeps its nodes: "),
        (["--nodes", "3", "--listen", "127.0.0.1:7002"], "it keeps its nodes, listen: "),
    ],
)
def test_up_says_which_settings_do_not_change(
    running: Path, capsys: pytest.CaptureFixture[str], options: list[str], kept: str
) -> None:
    assert main(["up", "--detach", "--data-dir", str(running), *options]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("Podium is up already")
    assert (lines[1].startswith(kept) and f"podium down --data-dir {running}" in lines[1]) if kept else len(lines) == 2


@pytest.mark.parametrize("setting", ["runtime: process", "serviceCIDR: 10.200.0.0/16", "nodePrefix: other"])
def test_up_advises_no_stop_for_a_change_that_the_next_start_would_refuse(running, capsys, setting):
    (running / "nodes/node-1").mkdir(parents=True)
    (running / "podium.yaml").write_text(setting)
    main(["up", "--detach", "--data-dir", str(running), "--config", str(running / "podium.yaml")])
    advice = capsys.readouterr().out.splitlines()[1]
    assert "cannot change from" in advice
    assert "podium down" not in advice


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    """Runs ``podium up`` without its daemon. Returns the configuration and the command's standard error."""
    started = []

    def detach(config):
        started.append(config)
        return DaemonRecord(0, 0, "https://x", config.nodes, config.runtime, "", "", 0.1)

    def start(*options):
        assert main(["up", "--detach", "--data-dir", str(tmp_path), *options]) == 0
        return started[-1], capsys.readouterr().err

    monkeypatch.setattr(up, "start_detached_daemon", detach)
    return start


def test_without_options_those_of_the_last_start_apply(start, tmp_path, monkeypatch):
    (tmp_path / "my file.yaml").write_text("clusterDomain: a.test")
    monkeypatch.chdir(tmp_path)
    first, stderr = start("--nodes", "2", "--listen", "127.0.0.1:7002", "--tls-san", "a", "--config", "my file.yaml")
    assert stderr == ""
    monkeypatch.chdir("/")
    options = f"--nodes 2 --listen 127.0.0.1:7002 --tls-san a --config '{tmp_path}/my file.yaml'"
    for _ in range(2):
        assert start() == (first, f"podium up: as at the last start, with {options}\n")
    (tmp_path / "my file.yaml").write_text("clusterDomain: b.test")
    assert start()[0].cluster_domain == "b.test"


def test_new_options_replace_all_of_the_last_start(start):
    start("--nodes", "2", "--runtime", "process")
    config, stderr = start("--nodes", "3")
    assert (config.nodes, config.runtime) == (3, "auto")
    assert stderr.startswith("podium up: unlike the last start, without --runtime process; --keep-options ")
    assert start()[0] == config


def test_a_dropped_value_of_a_repeated_option_is_named(start):
    start("--tls-san", "a", "--tls-san", "b")
    assert "without --tls-san a;" in start("--tls-san", "b")[1]


def test_keep_options_changes_one_option_and_adds_to_a_repeated_option(start):
    start("--nodes", "2", "--listen", "0.0.0.0:7002", "--tls-san", "a", "--feature-gates", "ImageVolume=true")
    config, stderr = start("--keep-options", "--nodes", "3", "--tls-san", "b", "--tls-san", "a")
    assert (config.nodes, config.listen, config.tls_names) == (3, ("0.0.0.0", 7002), ("b", "a"))
    assert stderr.startswith("podium up: with --nodes 3 --listen 0.0.0.0:7002 --tls-san b --tls-san a --feature-gates")
    assert start()[0] == config


def test_keep_options_overrides_an_earlier_feature_gate(start):
    start("--feature-gates", "ContainerStopSignals=true,ImageVolume=true")
    gates = read_features(start("--keep-options", "--feature-gates", "ContainerStopSignals=false")[0].apiserver).gates
    assert ("ContainerStopSignals" in gates, "ImageVolume" in gates) == (False, True)


def test_keep_options_is_refused_if_the_options_are_damaged(tmp_path, capsys):
    (tmp_path / "options.json").write_text("[")
    assert main(["up", "--detach", "--data-dir", str(tmp_path), "--keep-options", "--nodes", "2"]) == 2
    assert "options.json is damaged; give all options" in capsys.readouterr().err


def test_a_member_that_waits_for_a_majority_remembers_its_options(start, tmp_path, monkeypatch):
    def wait_in_vain(config):
        raise MemberNotReady("waiting")

    start("--listen", "0.0.0.0:7002")
    with monkeypatch.context() as patch:
        patch.setattr(up, "start_detached_daemon", wait_in_vain)
        start("--keep-options", "--tls-san", "a")
    config, _ = start()
    assert (config.listen, config.tls_names) == (("0.0.0.0", 7002), ("a",))


@pytest.mark.parametrize(("error", "nodes"), [(KeyboardInterrupt(), 3), (CommandError("refused"), 2)])
def test_an_interrupted_start_is_remembered_and_a_failed_start_is_not(start, tmp_path, monkeypatch, error, nodes):
    def fail(config):
        raise error

    start("--nodes", "2")
    with monkeypatch.context() as patch:
        patch.setattr(up, "start_detached_daemon", fail)
        assert main(["up", "--detach", "--data-dir", str(tmp_path), "--nodes", "3"]) != 0
    assert start()[0].nodes == nodes


@pytest.mark.parametrize("command", ["up", "join", "status"])
def test_a_partly_deleted_cluster_is_named(tmp_path, capsys, command):
    (tmp_path / "reset.deleting").touch()
    assert main([command, "--data-dir", str(tmp_path)]) == 1
    assert "is partly deleted; `podium reset" in capsys.readouterr().err


def test_remembered_paths_do_not_lead_through_the_working_directory(start, tmp_path, monkeypatch):
    (tmp_path / "podium.yaml").write_text("manifests: [podium.yaml]")
    (tmp_path / "build").mkdir()
    monkeypatch.chdir(tmp_path / "build")
    first, _ = start("--config", "../podium.yaml", "--manifests", "../podium.yaml")
    monkeypatch.chdir("/")
    (tmp_path / "build").rmdir()
    assert start()[0] == first
    assert first.manifests == (tmp_path / "podium.yaml",) * 2


def test_a_damaged_record_of_options_is_dropped_only_on_purpose(start, tmp_path, capsys):
    (tmp_path / "options.json").write_bytes(b"\xff[")
    assert main(["up", "--detach", "--data-dir", str(tmp_path)]) == 2
    assert "options.json: the options of the last start are damaged" in capsys.readouterr().err
    assert start("--forget-options")[0] == start()[0]


@pytest.mark.parametrize(
    "option",
    [
        "--config {folder}/podium.yaml",
        "--store etcd://127.0.0.1:1",
        "--manifests {folder}/podium.yaml",
        "--listen 0.0.0.0:7002",
        "--token-auth-file {folder}/tokens.csv",
        "--enable-admission-plugins AlwaysPullImages",
        "--disable-admission-plugins ServiceAccount",
        "--feature-gates ContainerStopSignals=true",
        "--runtime-config batch/v1=false",
        "--kubernetes-version 1.35",
    ],
)
def test_a_protective_option_is_dropped_only_on_purpose(start, tmp_path, capsys, option):
    (tmp_path / "podium.yaml").write_text("clusterDomain: a.test")
    (tmp_path / "tokens.csv").write_text("a-long-token,alice,1")
    first, _ = start(*(option := option.format(folder=tmp_path)).split())
    for command in (["up", "--detach"], ["service", "install", "--print", "--"]):
        assert main([*command, "--data-dir", str(tmp_path), "--nodes", "2"]) == 2
        assert re.search(f"{option}: .* --keep-options .* --forget-options", capsys.readouterr().err)
    assert start()[0] == first
    assert start("--keep-options", "--nodes", "1")[0] == first
    assert start("--forget-options", "--nodes", "1")[0] == start()[0] != first


def test_an_option_that_is_extended_or_moved_into_the_file_is_not_dropped(start, tmp_path):
    start("--enable-admission-plugins", "AlwaysPullImages", "--listen", "127.0.0.1:7002")
    start("--enable-admission-plugins", "DenyServiceExternalIPs,AlwaysPullImages")
    assert main(["up", "-d", "--data-dir", str(tmp_path), "--enable-admission-plugins", "AlwaysPullImages"]) == 2
    (tmp_path / "a.yaml").write_text("apiserver: {enable-admission-plugins: 'AlwaysPullImages,DenyServiceExternalIPs'}")
    start("--config", str(tmp_path / "a.yaml"))


def test_the_advice_for_a_missing_configuration_file_starts_the_cluster(start, tmp_path, capsys):
    (tmp_path / "podium.yaml").write_text("{}")
    start("--config", str(tmp_path / "podium.yaml"), "--nodes", "2")
    (tmp_path / "podium.yaml").unlink()
    assert main(["up", "--detach", "--data-dir", str(tmp_path)]) == 2
    assert start(*capsys.readouterr().err.split("`")[1].split()[2:])[0].nodes == 2


@pytest.fixture
def group(tmp_path):
    (tmp_path / "members.json").write_text(json.dumps({number: f"tcp://127.0.0.1:{number}" for number in (1, 2, 3)}))
    (tmp_path / "podium.yaml").write_text("clusterDomain: a.test")
    options = {"nodes": 6, "runtime": "simulated", "listen": "127.0.0.1:7001", "config": "podium.yaml"}
    (tmp_path / "options.json").write_text(json.dumps(options))
    (tmp_path / "member-3/store").mkdir(parents=True)
    return tmp_path


def test_a_member_that_is_started_alone_has_the_options_of_its_group(start, group):
    (group / "member-3/store/log.sqlite").write_text("log")
    for _ in range(2):
        config, _ = start("--data-dir", str(group / "member-3"))
        assert (config.member, config.listen, config.nodes) == (3, ("127.0.0.1", 7003), 2)
        assert (config.data_dir, config.runtime, config.cluster_domain) == (group / "member-3", "simulated", "a.test")


def test_keep_options_gives_a_member_the_options_of_its_group(start, group):
    (group / "member-3/store/log.sqlite").write_text("log")
    for options in (["--keep-options", "--tls-san", "a"], []):
        config, _ = start("--data-dir", str(group / "member-3"), *options)
        assert (config.listen, config.nodes, config.tls_names) == (("127.0.0.1", 7003), 2, ("a",))
        assert (config.runtime, config.cluster_domain) == ("simulated", "a.test")


def test_a_member_does_not_drop_the_configuration_of_its_group(start, group, capsys):
    (group / "member-3/store/log.sqlite").write_text("log")
    assert main(["up", "--detach", "--data-dir", str(group / "member-3"), "--nodes", "1"]) == 2
    assert f"--config {group}/podium.yaml: " in capsys.readouterr().err


def test_no_cluster_is_founded_in_the_empty_directory_of_a_member(start, group, capsys):
    assert main(["up", "--detach", "--data-dir", str(group / "member-3")]) == 1
    assert "but has no data" in capsys.readouterr().err


@pytest.mark.parametrize("command", [["up", "--detach"], ["backup", "create"]])
def test_an_emptied_log_is_not_taken_for_a_new_cluster(start, tmp_path, capsys, command):
    (tmp_path / "kubeconfig").write_text("{}")
    (tmp_path / "store").mkdir()
    (tmp_path / "store/log.sqlite").touch()
    assert main([*command, "--data-dir", str(tmp_path)]) == 1
    assert "holds a cluster without its log" in capsys.readouterr().err
