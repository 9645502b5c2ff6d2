"""The settings that a daemon in a container gets."""

import io
import json
import tarfile

import pytest

from orchestrator.apiserver.flags import build_server_settings
from orchestrator.cli.container.settings import pack_settings
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, load, settings
from orchestrator.cluster.errors import ConfigError


def unpack(config):
    with tarfile.open(fileobj=io.BytesIO(pack_settings(config, "engine.example"))) as archive:
        files = {f"/etc/{entry.name}": archive.extractfile(entry).read() for entry in archive}
    return json.loads(files["/etc/podium/config.json"]), files


def test_the_daemon_reads_the_settings_and_allocates_only_published_node_ports(tmp_path):
    document, _ = unpack(ClusterConfig(tmp_path, ("10.1.1.1", 7000), nodes=3, name="dev"))
    config = ClusterConfig(**settings(document))
    assert (config.nodes, config.tls_names, config.history) == (3, ("engine.example",), None)
    assert (config.data_dir, config.listen, config.name) == (None, None, "")
    server = build_server_settings(config.apiserver)
    assert (server["node_port_first"], server["node_port_last"]) == (30000, 30099)


def test_the_files_that_settings_name_are_copied(tmp_path):
    (tmp_path / "manifests").mkdir()
    (tmp_path / "manifests/a.yaml").write_text("a")
    (tmp_path / "b.yaml").write_text("b")
    (tmp_path / "tokens.csv").write_text("token,jane,1")
    (tmp_path / "podium.yaml").write_text("{manifests: [b.yaml], apiserver: {token-auth-file: tokens.csv}}")
    document, files = unpack(load(tmp_path / "podium.yaml", ClusterConfig(tmp_path)))
    folder, file = document["manifests"]
    assert (files[f"{folder}/a.yaml"], files[file]) == (b"a", b"b")
    assert files[document["apiserver"]["token-auth-file"]] == b"token,jane,1"


def test_a_key_that_would_be_lost_with_the_container_is_refused(tmp_path):
    with pytest.raises(CommandError, match="the setting encryptionKeys does not work"):
        unpack(ClusterConfig(tmp_path, encryption_keys=tmp_path / "keys"))


@pytest.mark.parametrize("text", ["30000", "0-10", "31000-30000", "30000-65536"])
def test_an_invalid_range_of_node_ports_is_refused(text):
    with pytest.raises(ConfigError, match=f"expected 30000-32767, found {text}"):
        settings({"apiserver": {"service-node-port-range": text}})
