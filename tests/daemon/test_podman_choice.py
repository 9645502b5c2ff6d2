"""When a daemon leaves Podman alone, and how a cluster gets to an engine."""

from ipaddress import IPv4Network

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.nodes.engine_advice import find_install_command
from orchestrator.cluster.nodes.engines import choose_runtime
from orchestrator.cluster.nodes.podman_choice import select_podman
from orchestrator.daemon.service_range_gate import plan_address_moves
from orchestrator.kubelet.runtime.docker import address


@pytest.fixture(autouse=True)
def machine_without_engine(tmp_path, monkeypatch):
    for module in (address.__name__, choose_runtime.__module__):
        monkeypatch.setattr(f"{module}.DEFAULT_SOCKET", f"{tmp_path}/d")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/d")
    monkeypatch.setenv("CONTAINER_RUNTIME_ENDPOINT", "none")
    monkeypatch.setenv("PATH", str(tmp_path))


@pytest.mark.parametrize(
    ("last_runtime", "settings"),
    [("process", {}), ("docker", {}), ("", {"images": {"app": ["true"]}}), ("", {"runtime": "process"})],
)
async def test_podman_is_not_started_for_a_cluster_that_has_a_runtime(tmp_path, last_runtime, settings):
    (tmp_path / "podman").touch(0o755)
    assert await select_podman(ClusterConfig(tmp_path, **settings), last_runtime) == ""


def test_a_machine_without_an_engine_gets_the_commands_to_install_and_to_move(tmp_path, monkeypatch):
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: {"ID": "fedora"})
    _, note = choose_runtime(ClusterConfig(tmp_path))
    move = f"podium up --data-dir {tmp_path} -d --keep-options --runtime docker"
    assert note.endswith(f"dnf install podman`; then run `{move}`")


@pytest.mark.parametrize(
    ("name", "like", "program"),
    [
        ("linuxmint", "ubuntu", "apt-get"),
        ("rocky", "rhel centos fedora", "dnf"),
        ("arch", "", "pacman"),
        ("opensuse-tumbleweed", "opensuse suse", "zypper"),
        ("alpine", "", "apk"),
        ("nixos", "", ""),
    ],
)
def test_the_install_command_fits_the_distribution(name, like, program):
    assert find_install_command({"ID": name, "ID_LIKE": like}).partition(" ")[0] == program


def test_services_keep_their_positions_or_get_free_addresses_in_a_smaller_range():
    old, new = IPv4Network("127.96.0.0/24"), IPv4Network("10.0.0.0/29")
    moves = plan_address_moves(["127.96.0.1", "127.96.0.7", "127.96.0.6", "10.0.0.5"], old, new)
    assert moves == {"127.96.0.1": "10.0.0.1", "127.96.0.6": "10.0.0.6", "127.96.0.7": "10.0.0.4"}
    with pytest.raises(StartError, match="too small"):
        plan_address_moves([f"127.96.0.{number}" for number in range(1, 8)], old, new)
