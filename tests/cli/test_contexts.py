"""Which cluster commands reach after ``podium up`` and ``podium reset``."""

import json
import os
import shlex
from pathlib import Path

import pytest

from orchestrator.cli import up
from orchestrator.cli.errors import CommandError
from orchestrator.cli.main import main
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.service import build_daemon_arguments
from orchestrator.daemon import process
from orchestrator.daemon.kubeconfig_editing import edit_document
from orchestrator.daemon.named_clusters import get_data_dir
from tests.cli.user_files import WORK, build_record, read, start

PORTS = {".podium": 7001, "dev": 7002, "other": 7003}


@pytest.fixture
def podium(user_file, monkeypatch, capsys):
    """Runs a command whose daemon only writes its keys. Returns the output."""

    def create(config):
        data_dir = start(config.data_dir, PORTS[config.data_dir.name])
        (data_dir / "store").mkdir(exist_ok=True)
        (data_dir / "store/log.sqlite").write_text("log")
        return build_record()

    def run(line):
        assert main(shlex.split(line)) == 0
        return "".join(capsys.readouterr())

    monkeypatch.setattr(up, "start_detached_daemon", create)
    monkeypatch.setattr(process, "run_daemon", lambda config, on_started: create(config) and (on_started() or 0))
    return run


def find_port():
    return int(load_access(None, None, os.environ, Path.home()).server.rpartition(":")[2])


@pytest.mark.parametrize("mode", ["--detach", ""])
def test_each_start_selects_its_cluster_and_says_so(podium, mode):
    assert "the current context is podium (it was work)" in podium(f"up {mode}")
    assert find_port() == 7001
    for name, port in (("dev", 7002), ("", 7001), ("--cluster dev", 7002), ("default", 7001)):
        podium(f"up {name} {mode}")
        assert find_port() == port


def test_a_first_context_names_no_earlier_one(podium, user_file):
    user_file.unlink()
    assert "the current context is podium\n" in podium("up --detach")


def test_keep_context_adds_the_context_without_selecting_it(podium, user_file):
    assert "commands still go to the context work" in podium("up -d --keep-context")
    assert [context["name"] for context in read(user_file)["contexts"]] == ["work", "podium"]
    assert read(user_file)["current-context"] == "work"


@pytest.mark.parametrize("folder", ["other", ".podium", ".podium/clusters/dev"])
def test_a_data_directory_and_the_unit_leave_the_kubeconfig_alone(podium, user_file, tmp_path, folder):
    podium(f"up -d --data-dir {tmp_path / folder}")
    podium(shlex.join(build_daemon_arguments(tmp_path / folder, [])[1]))
    assert user_file.read_text() == WORK


def test_the_unit_refreshes_a_merged_context(podium, user_file, monkeypatch):
    podium("up -d --keep-context")
    monkeypatch.setitem(PORTS, ".podium", 7009)
    podium(shlex.join(build_daemon_arguments(None, [])[1]))
    assert "127.0.0.1:7009" in user_file.read_text()
    assert read(user_file)["current-context"] == "work"


@pytest.mark.parametrize("form", ["{own}", "{own}:{user}", "{link}"])
def test_the_file_of_another_cluster_is_left_alone(podium, user_file, tmp_path, monkeypatch, form):
    podium("up dev -d")
    own = get_data_dir("dev") / "kubeconfig"
    (tmp_path / "link").symlink_to(own)
    text = own.read_text()
    monkeypatch.setenv("KUBECONFIG", form.format(own=own, user=user_file, link=tmp_path / "link"))
    output = podium("up -d")
    assert "commands still go to the cluster in" in output
    assert f"next: export KUBECONFIG={tmp_path}/.podium/kubeconfig && " in output
    assert own.read_text() == text


def test_with_its_own_file_a_cluster_needs_no_other(podium, user_file, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(get_data_dir("default") / "kubeconfig"))
    assert "the current context is podium\n" in podium("up -d")
    assert user_file.read_text() == WORK


def test_a_restart_keeps_the_context_of_a_restricted_user(podium, user_file):
    podium("up -d")
    with edit_document(user_file) as document:
        document["contexts"].append({"name": "ann", "context": {"cluster": "podium", "user": "work"}})
        document["current-context"] = "ann"
    assert "the current context is ann\n" in podium("up -d")


def test_after_a_reset_commands_reach_no_other_cluster(podium):
    for line in ("up -d", "up dev -d", "reset dev --yes"):
        podium(line)
    with pytest.raises(CommandError, match="select a cluster with --cluster NAME"):
        find_port()


def test_after_a_reset_the_next_file_does_not_select_its_cluster(podium, user_file, tmp_path, monkeypatch):
    user_file.write_text(json.dumps(read(user_file) | {"users": [{"name": "work", "user": {"token": "a"}}]}))
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path / 'first'}:{user_file}")
    for line in ("up -d", "reset --yes"):
        podium(line)
    with pytest.raises(CommandError, match="'podium'"):
        find_port()


@pytest.mark.parametrize("line", ["reset --yes", "backup restore file --force", "certificate rotate", "store defrag"])
def test_no_data_changes_while_the_context_leads_to_another_cluster(podium, capsys, line):
    podium("up -d")
    podium("up dev -d")
    assert main(line.split()) == 2
    assert "add `--cluster dev` or `--cluster default`" in capsys.readouterr().err
    assert (get_data_dir("default") / "store/log.sqlite").read_text() == "log"


def test_a_command_that_reads_data_names_its_cluster_if_the_context_leads_to_another(podium, tmp_path, monkeypatch):
    podium("up dev -d")
    podium("up -d")
    assert "using the cluster" not in podium("backup list")
    podium("up dev -d")
    assert "using the cluster default; for that of the current context, add `--cluster dev`" in podium("backup list")
    assert "using the cluster" not in podium("backup list --cluster default")
    podium(f"up -d --data-dir {tmp_path / 'other'}")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "other/kubeconfig"))
    assert f"add `--data-dir {tmp_path / 'other'}`" in podium("backup list")
