"""Names of clusters, their ports, ``podium list`` and ``podium doctor``."""

import argparse
import json
import socket

import pytest

from orchestrator.cli.doctor.cluster import check_status
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.main import main
from orchestrator.cli.remote.session import CommandSession, add_cluster_arguments
from orchestrator.cli.status_view import render_status
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.network.service_range import DEFAULT_RANGE, RangeArbiter, assign_service_range
from orchestrator.cluster.nodes.pod_isolation import build_isolation_policy
from orchestrator.daemon import api_port, datadir
from orchestrator.daemon.kubeconfig_editing import edit_document
from orchestrator.daemon.named_clusters import get_data_dir, list_other_data_dirs
from tests.cli.user_files import build_record, start

pytestmark = pytest.mark.usefixtures("user_file")

DEGRADATION = {"problem": "pods reach neither Services nor DNS", "remedy": "run the daemon as root"}


def create_cluster(name):
    data_dir = start(get_data_dir(name))
    (data_dir / "store").mkdir(exist_ok=True)
    (data_dir / datadir.LOG_FILE).write_text("log")
    return data_dir


@pytest.mark.parametrize(
    ("arguments", "namespace"),
    [
        ("--cluster dev", "shop"),
        ("--cluster dev -n blog", "blog"),
        ("--cluster dev -A", ""),
        ("--cluster test", "default"),
    ],
)
def test_a_selected_cluster_has_the_namespace_of_its_context(user_file, arguments, namespace):
    for name in ("dev", "test"):
        create_cluster(name)
        assert main(["kubeconfig", name, "--merge"]) == 0
    with edit_document(user_file) as document:
        context = next(entry for entry in document["contexts"] if entry["name"] == "podium-dev")
        context["name"], context["context"]["namespace"] = "renamed", "shop"
    parser = argparse.ArgumentParser()
    add_cluster_arguments(parser, every_namespace=True)
    with CommandSession.from_options(parser.parse_args(arguments.split())) as session:
        assert session.namespace == namespace


def test_list_shows_each_cluster_until_its_reset(capsys):
    create_cluster("default")
    datadir.write_record(create_cluster("dev"), build_record(degradations=[DEGRADATION]))
    assert main(["list", "-o", "json"]) == 0
    clusters = json.loads(capsys.readouterr().out)
    assert [(entry["name"], entry["status"]) for entry in clusters] == [("default", "stopped"), ("dev", "degraded")]
    assert main(["reset", "--yes"]) == 0
    assert main(["list", "-o", "name"]) == 0
    assert capsys.readouterr().out.splitlines()[1:] == ["dev"]


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("up ../x", "lower-case letters"),
        ("up member-1", "other than member-N"),
        ("down dve", "no cluster named dve; the clusters are dev"),
        ("get pods --cluster dve", "no cluster named dve"),
        ("backup list --cluster dve", "no cluster named dve"),
        ("reset dev --data-dir x", "both select a cluster"),
    ],
)
def test_a_wrong_selection_is_refused(capsys, command, message):
    create_cluster("dev")
    with pytest.raises(SystemExit, match="2"):
        main(command.split())
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("command", ["kubeconfig", "kubeconfig --merge", "certificate check", "logs --daemon"])
def test_suggested_commands_reach_the_named_cluster(capsys, command):
    (create_cluster("dev") / "daemon.log").write_text("started\n")
    assert main(format_podium_command(command, get_data_dir("dev")).split()[1:]) == 0


def test_a_cluster_keeps_its_port_while_the_port_is_free():
    data_dir, port = create_cluster("dev"), find_free_port()
    api_port.save_port(data_dir, port)
    assert api_port.choose_port(data_dir, "127.0.0.1") == port
    with socket.create_server(("127.0.0.1", port)):
        assert api_port.choose_port(data_dir, "127.0.0.1") != port


def test_the_usual_port_of_a_stopped_cluster_goes_to_no_other_cluster(tmp_path):
    assert api_port.choose_default_port(get_data_dir("dev"), "127.0.0.1") == 0
    api_port.save_port(create_cluster("default"), 6443)
    assert api_port.choose_default_port(tmp_path / "other", "127.0.0.1") == 0


def test_a_named_cluster_takes_neither_the_default_range_nor_that_of_a_stopped_cluster():
    def choose_range():
        config = ClusterConfig(get_data_dir("dev"), runtime="docker", kernel=True, name="dev")
        arbiter = RangeArbiter(lambda: list_other_data_dirs(config.data_dir))
        return assign_service_range(config, list, is_available=arbiter.reserve).service_cidr

    first_range = choose_range()
    (get_data_dir("dev") / "service-range").rename(create_cluster("stopped") / "service-range")
    assert len({DEFAULT_RANGE, first_range, choose_range()}) == 3


def test_process_pods_do_not_see_the_keys_of_other_clusters():
    policy = build_isolation_policy(ClusterConfig(get_data_dir("dev"), name="dev"))
    assert get_data_dir("default") in policy.hidden


def test_up_status_and_doctor_show_a_degradation(tmp_path):
    status = {"version": "1", "uptimeSeconds": 1, "revision": 1, "nodes": {"ready": 1, "total": 1}}
    status |= {"tree": {"name": "podium"}, "degradations": [DEGRADATION]}
    line = "degraded: pods reach neither Services nor DNS. Next: run the daemon as root."
    assert build_record(degradations=[DEGRADATION]).startup_message(1).splitlines()[1:] == [line]
    assert f"◐ {line}" in render_status(status, 120)
    assert ("error", "cluster", *DEGRADATION.values()) in list(check_status(status, tmp_path))


def test_doctor_gives_a_remedy_for_each_finding(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/missing")
    data_dir = create_cluster("dev")
    (data_dir / "runtime").write_text("docker")
    datadir.write_record(data_dir, build_record(start_ticks=1))
    assert main(["doctor", "dev", "-o", "json"]) == 1
    findings = json.loads(capsys.readouterr().out)
    assert all(finding["remedy"] for finding in findings if finding["severity"] != "ok")
    remedies = {finding["subject"]: finding["remedy"] for finding in findings if finding["severity"] == "error"}
    assert remedies["Docker"] == "start Docker"
    assert remedies["daemon"] == "read `podium logs --daemon --cluster dev`, then run `podium up dev`"


@pytest.mark.parametrize(
    ("line", "usage"),
    [
        *((command, f"run `podium {command} dev`") for command in ("status", "down", "doctor", "kubeconfig", "reset")),
        *((line, "add `--cluster dev`") for line in ("certificate check", "backup list", "logs --daemon", "get pods")),
    ],
)
def test_a_command_without_a_name_points_to_the_named_clusters(line, usage, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/missing")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "absent"))
    create_cluster("dev")
    main(line.split())
    captured = capsys.readouterr()
    assert f"Named clusters on this machine: dev (stopped). To use dev, {usage}." in captured.err
    assert "no cluster yet" not in captured.out


def test_other_clusters_are_not_mentioned_if_one_is_selected_or_the_default_one_is_deleted(capsys):
    create_cluster("dev")
    create_cluster("default")
    for line in ("status dev", "status default", f"down --data-dir {get_data_dir('default')}", "reset --yes"):
        main(line.split())
    assert "Named clusters" not in capsys.readouterr().err
