"""Relative paths in a configuration file, for new clusters and for clusters that an earlier release has started."""

import argparse
import json

import pytest

from orchestrator.cli import up
from orchestrator.cli.backup.settings import load_settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon.datadir import inspect_data_dir
from orchestrator.daemon.encryption_key import record_key_file


@pytest.fixture
def configure(tmp_path, monkeypatch):
    """Returns the configuration that ``podium up --config etc/podium.yaml`` builds in a working directory."""
    for name in ("etc", "work", "other"):
        (tmp_path / name).mkdir()
    (tmp_path / "etc/podium.yaml").write_text("{dataDir: data, encryptionKeys: store.keys}")

    def build_config(working_dir, *arguments):
        monkeypatch.chdir(tmp_path / working_dir)
        parser = argparse.ArgumentParser()
        up.arguments(parser)
        return up.build_cluster_config(parser.parse_args(["--config", "../etc/podium.yaml", *arguments]))

    return build_config


@pytest.fixture
def earlier(tmp_path, configure):
    """The data directory that an earlier release has created in the working directory ``work``, beside its key."""
    data_dir = tmp_path / "work/data"
    (data_dir / "store").mkdir(parents=True)
    (data_dir / "store/log.sqlite").write_text("log")
    (data_dir / "options.json").write_text(json.dumps({"config": f"{tmp_path}/work/../etc/podium.yaml"}))
    (tmp_path / "work/store.keys").write_text("key")
    return data_dir


@pytest.mark.parametrize("working_dir", ["etc", "work"])
def test_the_paths_of_a_new_cluster_start_at_the_configuration_file(configure, tmp_path, working_dir):
    (tmp_path / "work/store.keys").write_text("the key of another cluster")
    config = configure(working_dir)
    assert (config.data_dir, config.encryption_keys) == (tmp_path / "etc/data", tmp_path / "etc/store.keys")


def test_a_file_of_the_api_server_may_be_in_the_home_directory(configure, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "tokens.csv").write_text("a-long-token,alice,1")
    (tmp_path / "etc/podium.yaml").write_text("apiserver: {token-auth-file: ~/tokens.csv}")
    assert configure("work").apiserver == {"token-auth-file": f"{tmp_path}/tokens.csv"}


def test_a_cluster_in_the_working_directory_is_named_and_opens_by_its_absolute_path(configure, earlier, tmp_path):
    with pytest.raises(ConfigError, match=f"the cluster is in {earlier}; write that path"):
        configure("work")
    (tmp_path / "etc/podium.yaml").write_text(f"{{dataDir: {earlier}, encryptionKeys: store.keys}}")
    config = configure("work")
    assert (config.data_dir, config.encryption_keys) == (earlier, earlier.parent / "store.keys")


def test_a_cluster_of_another_configuration_in_the_working_directory_is_not_used(configure, earlier, tmp_path):
    (earlier / "options.json").write_text(json.dumps({"config": f"{tmp_path}/work/podium.yaml"}))
    assert configure("work").data_dir == tmp_path / "etc/data"


def test_after_one_start_the_key_is_found_from_any_directory(configure, earlier, tmp_path):
    key_file = configure("work", "--data-dir", str(earlier)).encryption_keys
    record_key_file(earlier, key_file)
    (tmp_path / "etc/store.keys").write_text("a key that a start from this directory has left")
    assert configure("other", "--data-dir", str(earlier)).encryption_keys == key_file
    assert load_settings(inspect_data_dir(earlier)).store_key_file == key_file
    key_file.replace(tmp_path / "etc/store.keys")
    assert configure("other", "--data-dir", str(earlier)).encryption_keys == tmp_path / "etc/store.keys"


def test_no_key_is_created_for_a_cluster_whose_key_may_be_elsewhere(configure, earlier):
    with pytest.raises(ConfigError, match=r"etc/store.keys does not exist, and the cluster may have its key"):
        configure("other", "--data-dir", str(earlier))


def test_a_cluster_without_a_key_gets_a_key_beside_its_configuration(configure, earlier, tmp_path):
    record_key_file(earlier, None)
    assert configure("work", "--data-dir", str(earlier)).encryption_keys == tmp_path / "etc/store.keys"


def test_a_cluster_that_an_earlier_release_has_noted_is_named_from_any_directory(configure, earlier, tmp_path):
    (tmp_path / "etc/podium.yaml.working-dir").write_text(str(earlier.parent))
    with pytest.raises(ConfigError, match=f"the cluster is in {earlier}"):
        configure("other")
