"""``podium certificate`` on a stopped cluster, and the copies of the kubeconfig."""

import json
import time
from pathlib import Path

import pytest
import yaml

from orchestrator.cli.main import main
from orchestrator.cli.status_view import format_certificates
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import Pki, load_or_create_pki
from orchestrator.daemon.kubeconfig_files import publish_kubeconfig
from orchestrator.pki.inspection import is_issued_by
from tests.pki.authorities import create_authority

YEAR = 365 * 86400


@pytest.fixture(autouse=True)
def _isolate_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "merged"))
    monkeypatch.setenv("PODIUM_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.chdir(tmp_path)


def start(folder: Path, seconds_ago: float = 0.0) -> Pki:
    config = ClusterConfig(data_dir=folder, listen=("127.0.0.1", 6443))
    pki = load_or_create_pki(config, "https://127.0.0.1:6443", time.time() - seconds_ago)
    publish_kubeconfig(folder, pki.kubeconfig)
    return pki


def test_check_names_expired_and_damaged_files_and_rotate_renews_them(tmp_path: Path, capsys) -> None:
    start(tmp_path / "data", 2 * YEAR)
    (tmp_path / "data/pki/front-proxy-client.key").write_text("")
    assert main(["certificate", "check", "-o", "json"]) == 1
    states = {row["name"]: row["state"] for row in json.loads(capsys.readouterr().out)}
    assert (states["ca"], states["admin"], states["front-proxy-client"]) == ("is valid", "has expired", "is damaged")
    assert main(["certificate", "rotate"]) == main(["certificate", "check"]) == 0
    assert "(365d)" in capsys.readouterr().out


@pytest.mark.slow
def test_a_cluster_can_be_founded_with_an_rsa_authority(tmp_path: Path) -> None:
    own = create_authority(tmp_path, "own", key="rsa")
    assert main(["certificate", "rotate", "authority", "--certificate", "own.crt", "--key", "own.key"]) == 0
    pki = start(tmp_path / "data")
    assert pki.ca_certificate == own.certificate.decode()
    assert is_issued_by(pki.snapshot.admin.certificate, pki.ca_certificate)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("authority --certificate own.crt --key data/pki/ca.key", "the key does not belong to the certificate"),
        ("authority --certificate data/pki/admin.crt --key data/pki/admin.key", "not that of an authority"),
        ("authority --certificate own.key --key own.key", "the certificate is not in PEM format"),
        ("authority --certificate own.crt --key own.crt", "not a private key"),
        ("authority --certificate own.crt --key missing", "missing: No such file"),
        ("authority --certificate data/pki/ca.crt --key data/pki/ca.key", "already uses"),
        ("authority --key own.key", "needs both"),
        ("authority --finish", "no rotation of the authority key is in progress"),
        ("--finish", "need the argument"),
    ],
)
def test_bad_input_is_named_and_changes_nothing(tmp_path: Path, capsys, arguments: str, message: str) -> None:
    start(tmp_path / "data")
    create_authority(tmp_path, "own")
    assert main(["certificate", "rotate", *arguments.split()]) != 0
    [line] = capsys.readouterr().err.splitlines()
    assert message in line
    assert not (tmp_path / "data/pki/keyring.json").exists()


def test_a_rotation_does_not_finish_while_pods_may_have_old_tokens(tmp_path: Path, capsys) -> None:
    start(tmp_path / "data")
    assert main(["certificate", "rotate", "service-account"]) == 0
    assert main(["certificate", "rotate", "service-account", "--finish"]) == 1
    assert "another 60 minutes" in capsys.readouterr().err
    assert len(start(tmp_path / "data").tokens.jwks()["keys"]) == 2


def test_merged_copies_follow_a_renewal_and_other_clusters_stay(tmp_path: Path) -> None:
    start(tmp_path / "data", YEAR)
    assert main(["kubeconfig", "--merge"]) == 0
    merged = tmp_path / "merged"
    merged.write_text(merged.read_text().replace("podium-admin", "renamed"))
    (tmp_path / ".kube").mkdir()
    other_cluster = start(tmp_path / "other").kubeconfig
    (tmp_path / ".kube/config").write_text(other_cluster)
    assert main(["certificate", "rotate", "authority"]) == 0
    current, copy = json.loads(start(tmp_path / "data").kubeconfig), yaml.safe_load(merged.read_text())
    assert copy["users"] == [{"name": "renamed", "user": current["users"][0]["user"]}]
    del copy["clusters"][0]["cluster"]["extensions"]  # A merge records the data directory there.
    assert copy["clusters"] == current["clusters"]
    assert (tmp_path / ".kube/config").read_text() == other_cluster


def test_the_status_shows_the_next_expiry() -> None:
    expiry = {"name": "admin", "time": "2027-01-01T00:00:00Z", "seconds": 200 * 86400}
    report = {"nextExpiry": expiry, "rotating": ["ca"], "pendingMembers": [], "problem": ""}
    assert list(format_certificates(report)) == ["certificates: next expiry 2027-01-01 (admin, 200 days) · rotating ca"]
