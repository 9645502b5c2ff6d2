"""The engine's address is that of the ``docker`` command."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.docker.address import DEFAULT_SOCKET, EngineAddress, find_address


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
