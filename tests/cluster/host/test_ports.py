"""Ports that stay free until their server listens."""

import socket
from pathlib import Path

import pytest

from orchestrator.cli import members
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host import ports
from orchestrator.cluster.network.dual_stack import has_ipv6


def test_no_port_is_one_that_the_system_gives_away() -> None:
    lowest = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    free = ports.find_free_ports(20)
    assert len(set(free)) == 20
    assert max(free) < min(lowest, 30_000)


def test_used_ports_are_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as busy:
        used = busy.getsockname()[1]
        monkeypatch.setattr(ports, "PORTS", range(used, used + 1))
        monkeypatch.setattr(ports, "MAX_CANDIDATES", 1)
        with pytest.raises(OSError, match=f"no port of {used} to {used} is free"):
            ports.find_free_port()


@pytest.mark.skipif(not has_ipv6(), reason="IPv6 is disabled")
def test_a_port_of_every_address_is_one_of_both_ip_families() -> None:
    with ports.open_listener("::", 0) as server, socket.create_connection(("127.0.0.1", server.getsockname()[1])):
        pass


def test_members_share_no_port(tmp_path: Path) -> None:
    configs = members.build_member_configs(ClusterConfig(data_dir=tmp_path, listen=("127.0.0.1", 0), nodes=3), 7)
    listening = {config.listen[1] for config in configs if config.listen}
    between = {int(address.rpartition(":")[2]) for address in configs[0].members.values()}
    assert len(listening | between) == 14
