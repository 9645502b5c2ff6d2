"""The DNAT installer with recorded commands."""

from collections.abc import Mapping
from pathlib import Path

import pytest

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.entry_rules import DnatPlan
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.flows import AllowedDestinations
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.service_ports import Frontend, ServicePort
from tests.network.proxy.fake_kernel import FakeBridgeNetfilter

FIRST_ENDPOINT, SECOND_ENDPOINT = Endpoint("10.0.0.1", 53), Endpoint("10.0.0.2", 53)
FRONTEND = Frontend("UDP", "10.96.0.7", 53)


class InstallerHarness:
    def __init__(self, folder: Path) -> None:
        self.commands: list[str] = []
        self.checks: list[Mapping[Frontend, AllowedDestinations]] = []
        self.has_table = False
        self.bridges = FakeBridgeNetfilter()
        self.installer = NftablesDnatInstaller(NftablesTable("t", folder, self.load), self.bridges, self.end)

    async def end(self, allowed: Mapping[Frontend, AllowedDestinations]) -> None:
        self.checks.append(allowed)

    async def load(self, commands: str) -> None:
        self.has_table |= commands.startswith("add table")
        if not self.has_table:
            raise RulesError("no such table")
        self.commands.append(commands)


async def test_flows_are_checked_when_a_udp_frontend_appears_changes_or_disappears(tmp_path: Path) -> None:
    harness = InstallerHarness(tmp_path)
    tcp_port = ServicePort(Frontend("TCP", "10.96.0.7", 53), "default/dns", (FIRST_ENDPOINT,))
    for endpoints in ((FIRST_ENDPOINT, SECOND_ENDPOINT), (SECOND_ENDPOINT,), (SECOND_ENDPOINT,)):
        await harness.installer.install_rules(DnatPlan([ServicePort(FRONTEND, "default/dns", endpoints), tcp_port]), {})
    await harness.installer.install_rules(DnatPlan(), {})
    assert [list(check) for check in harness.checks] == [[FRONTEND]] * 3
    assert [check[FRONTEND].default for check in harness.checks] == [
        {("10.0.0.1", 53), ("10.0.0.2", 53)},
        {("10.0.0.2", 53)},
        set(),
    ]


async def test_all_flows_are_checked_if_an_unrelated_update_finds_the_table_missing(tmp_path: Path) -> None:
    harness = InstallerHarness(tmp_path)
    udp_port = ServicePort(FRONTEND, "default/dns", (FIRST_ENDPOINT,))
    await harness.installer.install_rules(DnatPlan([udp_port]), {})
    harness.has_table = False
    tcp_port = ServicePort(Frontend("TCP", "10.96.0.8", 80), "default/web", (FIRST_ENDPOINT,))
    await harness.installer.install_rules(DnatPlan([udp_port, tcp_port]), {})
    await harness.installer.end_stale_flows()
    assert [list(check) for check in harness.checks] == [[FRONTEND]] * 2


async def test_nothing_is_translated_if_answers_would_bypass_the_rules(tmp_path: Path) -> None:
    harness = InstallerHarness(tmp_path)
    harness.bridges.problem = "no module"
    with pytest.raises(RulesError, match="no module"):
        await harness.installer.install_rules(DnatPlan([ServicePort(FRONTEND, "default/dns", (FIRST_ENDPOINT,))]), {})
    assert harness.commands == []


async def test_only_bridges_of_pods_are_changed(tmp_path: Path) -> None:
    harness = InstallerHarness(tmp_path)
    endpoints = (FIRST_ENDPOINT, Endpoint("192.0.2.1", 53), Endpoint("10.0.0.3", 53, True))
    await harness.installer.install_rules(DnatPlan([ServicePort(FRONTEND, "default/dns", endpoints)]), {})
    assert harness.bridges.exposed == ("10.0.0.3",)


@pytest.mark.parametrize(("before", "after"), [("60\n", "3600"), ("120\n", "120\n")])
async def test_only_the_default_timeout_of_half_closed_connections_is_extended(tmp_path, before, after):
    harness, sysctl = InstallerHarness(tmp_path), tmp_path / "sysctl"
    sysctl.write_text(before)
    table = NftablesTable("t", tmp_path, harness.load)
    await NftablesDnatInstaller(table, harness.bridges, close_wait_sysctl=sysctl).install_rules(DnatPlan(), {})
    assert sysctl.read_text() == after
