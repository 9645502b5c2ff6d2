"""The enforcer with a router whose commands are recorded."""

import errno
from contextlib import asynccontextmanager
from ipaddress import IPv4Network
from types import SimpleNamespace

import pytest

from actors import child
from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import RouterMode, RouterState, write_router_state
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer, ReloadRules
from orchestrator.network.router import policies
from orchestrator.network.router.broadcasts import STOP_REPEATING
from orchestrator.network.router.program import LOAD_POLICIES
from tests.network.proxy.policy.harness import EnforcerHarness

ADDRESSES = RouterAddresses(IPv4Network("10.160.0.0/19"), IPv4Network("10.160.32.0/19"), range(30000, 32768))
POD, HARDWARE, PREVIOUS_HARDWARE = "10.160.32.2", "02:00:00:00:00:07", "02:00:00:00:00:06"
ISOLATED = {"app": "isolated"}


class RouterHarness(EnforcerHarness):
    engine_problem = refused_word = ""
    is_router_running = True

    async def send_request(self, verb, body):
        if not self.is_router_running:
            raise OSError(errno.ENOTCONN, "no router") from ConnectionRefusedError()
        if self.refused_word and self.refused_word in body.decode():
            return b"refused"
        assert verb != LOAD_POLICIES or "podium-policies" in body.decode(), "the router would forward without policies"
        self.commands.append(body.decode())
        return b""

    async def list_hardware(self):
        if self.engine_problem:
            raise RulesError(self.engine_problem)
        return {POD: PREVIOUS_HARDWARE}

    async def announce(self, labels=ISOLATED, hardware=HARDWARE):
        return await self.enforcer.ask(IsolatePod("default", "new", labels, (POD,), "", hardware))

    async def create_policy(self, selected=ISOLATED):
        spec = {"podSelector": {"matchLabels": selected}, "policyTypes": ["Egress"]}
        await self.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": spec}, "default")
        await self.settle()

    async def reload(self):
        await self.enforcer.tell(ReloadRules())
        await self.settle()


@pytest.fixture
def start_router(tmp_path, monkeypatch):
    async def watch_nothing(_):
        pass

    @asynccontextmanager
    async def start(mode=RouterMode.ACTIVE):
        write_router_state(tmp_path, RouterState(mode))
        async with RouterHarness.start() as harness:
            client = SimpleNamespace(
                folder=tmp_path,
                sockets=SimpleNamespace(watch_restarts=watch_nothing),
                get_addresses=lambda: ADDRESSES,
                send_request=harness.send_request,
            )
            router, harness.commands = policies.RouterPodFilter(client, harness.list_hardware), []
            arguments = harness.create_informers(), await harness.start_recorder("kube-proxy"), router, None, router
            harness.enforcer = await harness.system.spawn(child(NetworkPolicyEnforcer, *arguments), name="enforcer")
            yield harness

    monkeypatch.setattr(policies, "watch_machine_addresses", watch_nothing)
    return start


async def test_a_pod_of_an_earlier_daemon_is_recognized_by_the_hardware_address_that_the_engine_lists(start_router):
    async with start_router() as harness:
        await harness.pod("old", POD)
        await harness.create_policy({})
        assert f"{PREVIOUS_HARDWARE} : jump" in harness.commands[-1]


async def test_a_new_sandbox_at_the_same_address_is_recognized_before_its_containers_start(start_router):
    async with start_router() as harness:
        await harness.create_policy()
        assert await harness.announce(hardware=PREVIOUS_HARDWARE) is None
        assert await harness.announce() is None
        assert f"{HARDWARE} : jump" in harness.commands[-1]
        assert any(line.startswith("delete") and PREVIOUS_HARDWARE in line for line in harness.commands[-1].split("\n"))


async def test_a_pod_that_has_started_without_policies_is_recognized_by_a_later_policy(start_router):
    async with start_router() as harness:
        await harness.pod("old", POD)
        await harness.create_policy({})
        await harness.client.delete(NETWORKPOLICIES, "deny", "default")
        await harness.settle()
        await harness.announce()
        await harness.create_policy()
        assert f"{HARDWARE} : jump" in harness.commands[-1]


async def test_an_isolated_pod_waits_until_the_engine_has_listed_the_pods(start_router):
    async with start_router() as harness:
        await harness.create_policy()
        harness.engine_problem = "no engine"
        assert await harness.announce() == "no engine"
        harness.engine_problem = ""
        assert await harness.announce() is None


@pytest.mark.parametrize("mode", [RouterMode.UNDECIDED, RouterMode.ADOPTING, RouterMode.ACTIVE])
async def test_only_an_isolated_pod_waits_until_a_router_has_its_rules(start_router, tmp_path, mode):
    async with start_router(mode) as harness:
        harness.is_router_running = mode is not RouterMode.ACTIVE
        await harness.create_policy()
        assert await harness.announce({}) is None
        assert await harness.announce() == "the pods' router is not ready"
        write_router_state(tmp_path, RouterState(RouterMode.ACTIVE))
        harness.is_router_running = True
        await harness.reload()
        assert await harness.announce() is None


async def test_no_pod_waits_on_a_machine_that_cannot_have_a_router(start_router):
    async with start_router(RouterMode.UNAVAILABLE) as harness:
        await harness.create_policy()
        assert await harness.announce() is None


async def test_the_router_repeats_broadcasts_only_while_no_policy_exists(start_router):
    async with start_router() as harness:
        await harness.reload()
        assert " dup to " in harness.commands[-1]
        harness.commands.clear()
        await harness.create_policy()
        assert harness.commands[-2] == STOP_REPEATING
        await harness.reload()
        assert not any(" dup to " in commands for commands in harness.commands)
        await harness.client.delete(NETWORKPOLICIES, "deny", "default")
        await harness.settle()
        assert " dup to " in harness.commands[-1]


async def test_a_router_that_cannot_repeat_broadcasts_still_gets_the_policies(start_router):
    async with start_router() as harness:
        harness.refused_word = " dup to "
        await harness.reload()
        assert harness.commands
        await harness.create_policy()
        assert await harness.announce() is None
