"""The router recognizes an isolated pod by its hardware address, because Podman masquerades the pod's packets."""

import asyncio
from contextlib import nullcontext
from ipaddress import IPv4Network
from types import SimpleNamespace

import pytest

from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import RouterMode, RouterState, write_router_state
from orchestrator.network.proxy.nftables.ruleset import NftLookup, Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.router import policies

ADDRESSES = RouterAddresses(IPv4Network("10.160.0.0/19"), IPv4Network("10.160.32.0/19"), range(30000, 32768))
POD, HARDWARE = "10.160.32.2", "02:00:00:00:00:07"


@pytest.mark.parametrize(
    ("is_complete", "silent_seconds", "is_recognized", "max_seconds"),
    [(False, 0, True, 0), (False, 1, True, 1.2), (False, 60, False, 1.3), (True, 60, False, 0.3)],
)
async def test_a_starting_pod_is_recognized_although_the_kernel_repeats_its_request_late(
    tmp_path, monkeypatch, is_complete, silent_seconds, is_recognized, max_seconds
):
    now, loaded = asyncio.get_running_loop().time, {}
    start = now()

    async def create_socket(_):
        return nullcontext()

    async def record_update(_, update):
        loaded.update(update.fragments[POD].lookups[policies.BY_HARDWARE].elements)

    write_router_state(tmp_path, RouterState(RouterMode.ACTIVE))
    monkeypatch.setattr(
        policies, "_ask_neighbours", lambda *_: {POD: HARDWARE} if now() - start >= silent_seconds else {}
    )
    monkeypatch.setattr(policies.RouterTable, "update_rules", record_update)
    sockets = SimpleNamespace(create=create_socket)
    client = SimpleNamespace(folder=tmp_path, sockets=sockets, get_addresses=lambda: ADDRESSES)
    fragment = Ruleset(lookups={policies.BY_ADDRESS: NftLookup("ipv4_addr : verdict", {POD: "drop"})})
    await policies.RouterPodFilter(client).install_rules(RulesUpdate({POD: fragment}, is_complete), [POD])
    assert loaded == ({HARDWARE: "drop"} if is_recognized else {})
    assert now() - start <= max_seconds
