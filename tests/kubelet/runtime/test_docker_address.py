"""The engine's address is that of the ``docker`` command."""

import datetime
import hashlib
import json
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.docker.address import (
    DEFAULT_SOCKET,
    EngineAddress,
    create_engine_tls_context,
    find_address,
)
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.pki.handshakes import connect


def write_docker_context(home: Path, name: str, host: str, *, current: bool = True) -> None:
    folder = home / ".docker" / "contexts" / "meta" / hashlib.sha256(name.encode()).hexdigest()
    folder.mkdir(parents=True)
    (folder / "meta.json").write_text(json.dumps({"Name": name, "Endpoints": {"docker": {"Host": host}}}))
    if current:
        (home / ".docker" / "config.json").write_text(json.dumps({"currentContext": name}))


def test_without_any_setting_it_is_the_usual_socket(tmp_path: Path) -> None:
    assert find_address({"HOME": str(tmp_path)}) == EngineAddress(f"unix://{DEFAULT_SOCKET}")


def test_docker_host_wins_over_the_current_context(tmp_path: Path) -> None:
    write_docker_context(tmp_path, "rootless", "unix:///run/user/1000/docker.sock")
    home = {"HOME": str(tmp_path)}
    assert find_address(home) == EngineAddress("unix:///run/user/1000/docker.sock", "rootless")
    assert find_address(home | {"DOCKER_HOST": "unix:///other.sock"}) == EngineAddress("unix:///other.sock")
    assert find_address(home | {"DOCKER_CONTEXT": "default"}) == EngineAddress(f"unix://{DEFAULT_SOCKET}")


def test_an_unknown_context_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=r"cannot read .*meta\.json"):
        find_address({"HOME": str(tmp_path), "DOCKER_CONTEXT": "gone"})


def test_only_a_socket_of_this_machine_is_usable(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    assert not EngineAddress(f"unix://{tmp_path}/file").is_usable()
    assert not EngineAddress(f"unix://{tmp_path}/missing").is_usable()
    assert not EngineAddress("tcp://127.0.0.1:2375").is_usable()


def test_the_certificates_of_a_context_or_of_the_environment_verify_a_remote_engine(tmp_path):
    now = datetime.datetime.now(datetime.UTC)
    authority, digest = make_ca(now), hashlib.sha256(b"far").hexdigest()
    meta, tls = tmp_path / "contexts/meta" / digest, tmp_path / "contexts/tls" / digest / "docker"
    for folder in (meta, tls):
        folder.mkdir(parents=True)
    (meta / "meta.json").write_text('{"Endpoints": {"docker": {"Host": "tcp://localhost:2376"}}}')
    (tls / "ca.pem").write_bytes(authority.certificate)
    plain, server = EngineAddress("tcp://localhost:2376"), make_serving_cert(authority, now, ["localhost"])
    assert create_engine_tls_context(plain, {}) is None
    for address, environment in (
        (plain._replace(context="far"), {"DOCKER_CONFIG": str(tmp_path)}),
        (plain, {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": str(tls)}),
    ):
        assert connect(server, create_engine_tls_context(address, environment))
    with pytest.raises(ValueError, match="cannot read the certificates in"):
        create_engine_tls_context(plain, {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": str(meta)})
