"""The CNI configuration that Podium writes, and the socket that it finds."""

import json
import socket
import subprocess
import sys
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.kubelet.runtime.cri.address import find_socket
from orchestrator.kubelet.runtime.cri.bridges import prepare_bridge
from orchestrator.kubelet.runtime.cri.network import (
    CONFIG_FILE,
    DISABLING_FILE,
    REQUIRED_PLUGINS,
    CniFolders,
    has_foreign_configuration,
    read_cni_folders,
    write_configuration,
)
from orchestrator.kubelet.runtime.errors import RuntimeFailure


@pytest.fixture
def folders(tmp_path: Path) -> CniFolders:
    programs = tmp_path / "programs"
    programs.mkdir()
    for name in (*REQUIRED_PLUGINS, "portmap"):
        (programs / name).touch()
    return CniFolders(tmp_path / "net.d", (tmp_path / "elsewhere", programs))


def test_a_runtime_without_a_network_gets_one(folders: CniFolders) -> None:
    assert write_configuration(folders)
    written = json.loads((folders.configuration / CONFIG_FILE).read_text())
    assert [plugin["type"] for plugin in written["plugins"]] == ["bridge", "portmap"]
    assert len(written["plugins"][0]["bridge"]) <= 15
    assert not write_configuration(folders)
    assert [file.name for file in folders.configuration.iterdir()] == [CONFIG_FILE]


def read_ipam_ranges(folders: CniFolders) -> list[Any]:
    ranges: list[Any] = json.loads((folders.configuration / CONFIG_FILE).read_text())["plugins"][0]["ipam"]["ranges"]
    return ranges


def test_its_own_configuration_gets_the_second_family_once(folders: CniFolders) -> None:
    assert write_configuration(folders)
    [first] = read_ipam_ranges(folders)
    assert write_configuration(folders, IPv6Network("fd00:1::/64"))
    assert read_ipam_ranges(folders) == [first, [{"subnet": "fd00:1::/64"}]]
    addresses = json.loads((folders.configuration / CONFIG_FILE).read_text())["plugins"][0]["ipam"]
    assert addresses["routes"] == [{"dst": "0.0.0.0/0"}, {"dst": "::/0"}]
    assert not write_configuration(folders, IPv6Network("fd00:1::/64"))


@pytest.mark.parametrize("name", ["10-calico.conflist", "05-cilium.conf"])
def test_a_configuration_of_the_user_is_left_alone(folders: CniFolders, name: str) -> None:
    folders.configuration.mkdir()
    (folders.configuration / name).touch()
    assert not write_configuration(folders)
    assert not write_configuration(folders, IPv6Network("fd00:1::/64"))
    assert min(name, CONFIG_FILE) == name


def test_the_range_of_the_node_replaces_the_chosen_range(folders):
    assert write_configuration(folders)
    assert write_configuration(folders, ipv4=IPv4Network("10.9.8.0/24"))
    assert not write_configuration(folders)
    assert read_ipam_ranges(folders) == [[{"subnet": "10.9.8.0/24"}]]


def test_nothing_is_written_while_the_network_is_disabled(folders):
    folders.configuration.mkdir()
    (folders.configuration / DISABLING_FILE).touch()
    assert not write_configuration(folders)


def test_missing_plugins_are_named(folders: CniFolders) -> None:
    (folders.programs[1] / "bridge").unlink()
    with pytest.raises(RuntimeFailure, match=r"CNI plugins bridge in .*containernetworking-plugins"):
        write_configuration(folders)


def test_the_directories_are_those_of_the_runtime() -> None:
    runtime_info = {"config": json.dumps({"cni": {"binDir": "/usr/lib/cni", "confDir": "/etc/own"}})}
    assert read_cni_folders(runtime_info) == (Path("/etc/own"), (Path("/usr/lib/cni"),))
    usual = (Path("/etc/cni/net.d"), (Path("/usr/lib/cni"), Path("/opt/cni/bin")))
    assert read_cni_folders({}) == read_cni_folders({"config": "[crio]"}) == usual


def test_a_configured_socket_wins(tmp_path: Path) -> None:
    environment = {"CONTAINER_RUNTIME_ENDPOINT": "unix:///run/one.sock"}
    assert find_socket("/run/two.sock", environment) == Path("/run/two.sock")
    assert find_socket("", environment) == Path("/run/one.sock")
    with pytest.raises(ValueError, match="expected a socket such as"):
        find_socket("tcp://127.0.0.1:1234")


def test_the_usual_sockets_are_found_if_usable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    absent, file, used = tmp_path / "absent", tmp_path / "file", tmp_path / "used"
    file.touch()
    monkeypatch.setattr("orchestrator.kubelet.runtime.cri.address.DEFAULT_SOCKETS", (absent, file, used))
    assert find_socket("", {}) is None
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(used))
        assert find_socket("", {}) == used


@pytest.mark.parametrize(
    ("name", "delegates", "is_foreign"),
    [
        ("nerdctl-bridge.conflist", False, False),
        ("00-multus.conf", True, False),
        ("00-multus.conf", False, True),
        ("10-other.conflist", True, True),
    ],
)
def test_only_the_file_that_the_runtime_uses_replaces_the_network(folders, name, delegates, is_foreign):
    assert write_configuration(folders)
    own = (folders.configuration / CONFIG_FILE).read_text()
    (folders.configuration / name).write_text(f'{{"delegates": [{own * delegates}]}}')
    assert has_foreign_configuration(folders) is is_foreign


@pytest.mark.slow
@pytest.mark.skipif(not may_change_network(), reason="namespaces need root")
def test_a_node_forwards_even_if_its_bridge_exists_already() -> None:
    program = f"from {prepare_bridge.__module__} import *; prepare_bridge('pdc0', IPv4Network('10.9.0.0/24'), None)"
    switch = "/proc/sys/net/ipv4/ip_forward"
    script = f'ip link add pdc0 type bridge; echo 0 >{switch}; "$0" -c "$1"; cat {switch}'
    assert subprocess.check_output(["unshare", "--net", "sh", "-ec", script, sys.executable, program]) == b"1\n"
