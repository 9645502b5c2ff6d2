"""``status`` and ``doctor`` show the degradations in the records of daemons that the API server cannot report."""

import datetime
import json
import time

import pytest

from orchestrator.cli.doctor.cluster import check_cluster
from orchestrator.cli.main import main
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.daemon import datadir
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.kubeconfig_files import publish_kubeconfig
from orchestrator.pki.certificates import make_ca, make_client_cert
from tests.cli.user_files import build_record

pytestmark = pytest.mark.slow

ENTRY = {"problem": "etcd is gone", "remedy": "start it"}


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))


def list_errors(data_dir):
    return [tuple(finding[2:]) for finding in check_cluster(data_dir) if finding[:2] == ("error", "cluster")]


def test_the_records_of_all_members_are_shown_when_the_api_server_does_not_answer(tmp_path, capsys):
    for member_dir in (tmp_path / "member-1", tmp_path / "member-2"):
        port = find_free_port("127.0.0.1")
        config = ClusterConfig(data_dir=member_dir, listen=("127.0.0.1", port))
        publish_kubeconfig(member_dir, load_or_create_pki(config, f"https://127.0.0.1:{port}", time.time()).kubeconfig)
        datadir.write_record(member_dir, build_record(degradations=[ENTRY]))
    assert main(["status", "--data-dir", str(tmp_path)]) == 1
    expected = [f"degraded: member-{number}: etcd is gone. Next: start it." for number in (1, 2)]
    assert capsys.readouterr().err.splitlines()[:2] == expected
    assert list_errors(tmp_path) == [("etcd is gone", "start it"), ("member-2: etcd is gone", "start it")]


def test_a_joined_node_shows_its_degradations(tmp_path, capsys):
    now, url = datetime.datetime.now(datetime.UTC), f"https://127.0.0.1:{find_free_port('127.0.0.1')}"
    authority = make_ca(now)
    info = ClusterInfo(authority.certificate.decode(), url, "10.96.0.0/12", "cluster.local", "0.1.0")
    membership = membership_file.Membership(url=url, cluster=info, name="other", address="127.0.0.1")
    membership_file.write_membership(tmp_path, membership)
    make_client_cert(authority, now, "system:node:other").save(tmp_path / "joined", "node")
    datadir.write_record(tmp_path, build_record(degradations=[ENTRY]))
    main(["status", "--data-dir", str(tmp_path)])
    assert capsys.readouterr().out.splitlines()[1:] == ["degraded: etcd is gone. Next: start it."]
    main(["status", "--data-dir", str(tmp_path), "-o", "json"])
    assert json.loads(capsys.readouterr().out)["degradations"] == [ENTRY]
    assert list_errors(tmp_path) == [("etcd is gone", "start it")]
