"""The keys of a served cluster without a data directory."""

from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.embedding import https_setup


def make_config() -> ClusterConfig:
    return ClusterConfig(listen=(https_setup.HOST, 6443))


def test_keys_are_created_in_the_first_writable_folder(tmp_path: Path) -> None:
    assert https_setup.find_writable_folder([tmp_path / "none", tmp_path]) == tmp_path
    assert https_setup.find_writable_folder([tmp_path / "none"]) is None


def test_no_key_file_is_left_behind(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(https_setup, "RAM_DIRECTORIES", (tmp_path,))
    pki = https_setup.prepare_pki(make_config())
    assert list(tmp_path.iterdir()) == []
    assert pki.snapshot.tls.cert_store_stats()["x509_ca"] == 1
