from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError


@pytest.mark.parametrize("compact", [False, True])
def test_the_settings_reach_a_detached_daemon_without_the_password(tmp_path: Path, compact: bool) -> None:
    (tmp_path / "password").write_text("secret\n")
    section = {"user": "podium", "passwordFile": "password", "compact": compact}
    config = ClusterConfig(**settings({"store": "etcd://host:2379", "etcd": section}, tmp_path))
    assert document(config)["etcd"] == section | {"passwordFile": str(tmp_path / "password")}
    assert ClusterConfig(**settings(document(config))) == config
    assert config.etcd.read_password() == "secret"


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ({"etcd": {"password": "secret"}}, "etcd.password: no such setting"),
        ({"etcd": {"compact": "no"}}, "etcd.compact: expected bool"),
        ({"etcd": {"user": "podium"}}, "expected both user and passwordFile"),
        ({"etcd": {"caFile": "missing"}}, "etcd.caFile: cannot read"),
        ({"etcd": {"caFile": "text"}}, "expected PEM certificates"),
        ({"store": "etcd://podium:secret@host:2379"}, "expected no credentials in the URL"),
    ],
)
def test_invalid_settings_are_named(tmp_path: Path, content: dict, message: str) -> None:
    (tmp_path / "text").write_text("not a certificate")
    with pytest.raises(ConfigError, match=message) as failure:
        ClusterConfig(**settings(content, tmp_path))
    assert "secret" not in str(failure.value)
