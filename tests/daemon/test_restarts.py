"""Restarts of a daemon's components, and the start of a member that must not start."""

import asyncio
import signal

import pytest

from actors import System
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.members.state_file import update_member_state
from orchestrator.daemon import member
from orchestrator.daemon.member import resolve_member_config
from orchestrator.daemon.restarts import ADDRESS_CHECK_SECONDS, AddressWatcher, RunControl
from tests.support.polling import wait_until

FOREIGN_ADDRESS = "192.0.2.77"
"""An address for documentation, which this machine does not have."""


async def test_a_signal_during_a_restart_ends_the_wait_for_a_majority():
    control = RunControl()
    control.request_restart()
    await control.wait_for_request()
    assert (control.stop_signal, control.keeps_pods) == (0, True)
    control.request_stop(signal.SIGINT)
    with pytest.raises(TimeoutError):
        async with control.cancel_on_stop():
            await asyncio.Event().wait()
    assert not control.keeps_pods


async def test_a_lost_address_causes_one_restart_as_soon_as_there_is_another():
    restarts, current_addresses = [], [""]
    async with System() as system:
        await system.spawn(AddressWatcher, FOREIGN_ADDRESS, lambda: restarts.append(1), lambda: current_addresses[-1])
        await system.clock.sleep(3 * ADDRESS_CHECK_SECONDS)
        assert not restarts
        current_addresses.append("192.0.2.78")
        await wait_until(lambda: restarts)
        await system.clock.sleep(3 * ADDRESS_CHECK_SECONDS)
        assert restarts == [1]


@pytest.mark.parametrize(
    ("lost", "found", "expected"),
    [
        pytest.param("2a01:1::2", "2a01:2::2", "2a01:2::2", id="another prefix"),
        pytest.param("2a01:1::2", "2a01:3::2", "", id="tentative address"),
        pytest.param("2a01:1::2", "", "", id="offline"),
        pytest.param("2a01:1::2", "fd7a::5", "", id="outage with a VPN"),
        pytest.param("2a01:1::2", "fd02::2", "", id="outage with a VPN that has started later"),
        pytest.param("fd01::2", "fd7a::5", "", id="outage of a private network with a VPN"),
        pytest.param("fd01::2", "fd02::2", "fd02::2", id="another private network"),
    ],
)
def test_only_a_usable_address_of_the_network_replaces_a_lost_ipv6_address(monkeypatch, lost, found, expected):
    monkeypatch.setattr(member, "find_external_ipv6_address", lambda: found)
    monkeypatch.setattr(member, "resolve_local_address", lambda address: "" if address == "2a01:3::2" else address)
    assert member.find_ipv6_replacement(lost, [lost, "fd7a::5"]) == expected


@pytest.fixture
def plain_config(tmp_path):
    """The default settings for a directory in which member 2 has been started with explicit settings."""
    members = {1: "tcp://127.0.0.1:1", 2: "tcp://127.0.0.1:2"}
    resolve_member_config(ClusterConfig(tmp_path, ("127.0.0.1", 0), member=2, members=members))
    return ClusterConfig(tmp_path, ("127.0.0.1", 0))


def test_a_member_stays_a_member_without_its_settings(plain_config):
    config = resolve_member_config(plain_config)
    assert (config.member, sorted(config.members)) == (2, [1, 2])


def test_a_removed_member_does_not_start(plain_config):
    update_member_state(plain_config.data_dir, removed=True)
    with pytest.raises(StartError, match="member 2 was removed"):
        resolve_member_config(plain_config)


def test_a_member_without_its_log_does_not_start(plain_config):
    (plain_config.data_dir / "kubeconfig").touch()
    with pytest.raises(StartError, match="member 2 has lost its log"):
        resolve_member_config(plain_config)
