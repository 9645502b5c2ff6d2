"""A user's kubeconfig, and the records of the user's daemons."""

import os
import time
from dataclasses import replace

import pytest
import yaml

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.daemon import datadir
from orchestrator.daemon.kubeconfig_files import publish_kubeconfig

WORK = """
apiVersion: v1
kind: Config
current-context: work
clusters: [{name: work, cluster: {server: "https://work.test"}}]
users: [{name: work, user: {auth-provider: {config: {expiry: 2030-01-02T03:04:05Z}}}}]
contexts: [{name: work, context: {cluster: work, user: work}}]
"""


@pytest.fixture
def user_file(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("PODIUM_DATA_DIR", raising=False)
    path = tmp_path / ".kube/config"
    path.parent.mkdir()
    path.write_text(WORK)
    return path


def start(data_dir, port=7001):
    """Do what the start of a daemon does to its keys and kubeconfigs."""
    config = ClusterConfig(data_dir=data_dir, listen=("127.0.0.1", port))
    publish_kubeconfig(data_dir, load_or_create_pki(config, f"https://127.0.0.1:{port}", time.time()).kubeconfig)
    return data_dir


def read(path):
    return yaml.safe_load(path.read_text())


def build_record(**changes):
    ticks = datadir.process_start_ticks(os.getpid())
    return replace(datadir.DaemonRecord(os.getpid(), ticks, "https://x", 1, "docker", "", "", 0.1), **changes)
