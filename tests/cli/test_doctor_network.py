"""What ``podium doctor`` says about NetworkPolicies."""

import pytest

from orchestrator.cli.doctor import machine
from orchestrator.cluster.network.service_range import RANGE_FILE
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY
from orchestrator.machine_network.router_state import RouterMode, RouterState, write_router_state


@pytest.mark.parametrize(
    ("runtime", "router_mode", "severities"),
    [
        ("docker", RouterMode.ACTIVE, ["ok"]),
        ("docker", RouterMode.UNAVAILABLE, []),  # The finding about the router has the reason.
        ("docker", None, ["warning"]),
        ("cri", None, ["warning"]),
        ("process", None, ["warning", "warning"]),
        ("", None, ["ok"]),
    ],
)
def test_root_is_advised_only_for_a_cluster_without_a_network_container(tmp_path, runtime, router_mode, severities):
    folder = tmp_path / NETWORK_DIRECTORY
    folder.mkdir()
    if router_mode:
        (folder / RANGE_FILE).write_text("10.200.0.0/16")
        write_router_state(folder, RouterState(router_mode))
    findings = list(machine.check_network_without_root(runtime, tmp_path))
    assert [finding.severity for finding in findings] == severities
    assert any("as root" in finding.remedy for finding in findings) == ("warning" in severities)


def test_root_is_told_to_install_nftables(tmp_path, monkeypatch):
    monkeypatch.setattr(machine, "may_change_network", lambda: True)
    monkeypatch.setattr(machine, "_check_runtime", lambda runtime, uses_podman: ())
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "install the package nftables" in [finding.remedy for finding in machine.check_machine(tmp_path)]
