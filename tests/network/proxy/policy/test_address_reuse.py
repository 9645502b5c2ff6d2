"""An address passes from one pod to another while the statuses in the API are missing or out of date."""

import contextlib

import pytest

from orchestrator.client.kinds import NETWORKPOLICIES, PODS
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.network.proxy.policy.enforcer import STARTING_SECONDS
from tests.network.proxy.policy.harness import start_enforcer

ADDRESS, OTHER_ADDRESS = "10.0.0.1", "10.0.0.2"
BACKUP = {"role": "backup"}
NO_SANDBOX = [{"type": "PodReadyToStartContainers", "status": "False"}]


class Node:
    """Plays the kubelet. The policy isolates all pods, and admits those with the label ``BACKUP``."""

    def __init__(self, harness):
        self.harness, self.client = harness, harness.client

    async def create_policy(self, name="backup", selected=None):
        ingress = [{"from": [{"podSelector": {"matchLabels": BACKUP}}]}]
        spec = {"podSelector": {"matchLabels": selected or {}}, "policyTypes": ["Ingress"], "ingress": ingress}
        await self.client.create(NETWORKPOLICIES, {"metadata": {"name": name}, "spec": spec}, "default")
        await self.harness.settle()

    async def create_pod(self, name, labels, **status):
        pod = {"metadata": {"name": name, "labels": labels}, "status": {"phase": "Pending", **status}}
        uid = (await self.client.create(PODS, pod, "default"))["metadata"]["uid"]
        await self.harness.settle()
        return uid

    async def announce(self, name, labels, uid, address=ADDRESS):
        return await self.harness.system.ref("enforcer").ask(IsolatePod("default", name, labels, (address,), uid), 1)

    async def start_pod(self, name, labels):
        uid = await self.create_pod(name, labels)
        assert await self.announce(name, labels, uid) is None
        return uid

    async def report(self, name, **status):
        await self.client.patch(PODS, name, "default", {"status": status}, subresource="status")
        await self.harness.settle()

    @property
    def admitted(self):
        lookups = self.harness.filter.rulesets[-1].lookups.values()
        return {address for lookup in lookups if lookup.type == "ipv4_addr" for address in lookup.elements}


@contextlib.asynccontextmanager
async def start_node():
    async with start_enforcer() as harness:
        node = Node(harness)
        await node.create_policy()
        yield node


@pytest.mark.parametrize("change", ["fails", "is deleted", "is recreated", "is relabelled"])
async def test_a_pod_without_a_status_loses_its_access_when_it(change):
    async with start_node() as node:
        await node.start_pod("backup", BACKUP)
        assert node.admitted == {ADDRESS}
        if change == "fails":
            await node.report("backup", phase="Failed")
        elif change == "is relabelled":
            await node.client.patch(PODS, "backup", "default", {"metadata": {"labels": {"role": "none"}}})
        else:
            await node.client.delete(PODS, "backup", "default")
        if change == "is recreated":
            await node.create_pod("backup", BACKUP)
        await node.harness.settle()
        assert node.admitted == set()


@pytest.mark.parametrize("has_status", [False, True])
@pytest.mark.parametrize(("first", "second", "admitted"), [(BACKUP, {}, set()), ({}, BACKUP, {ADDRESS})])
async def test_an_address_belongs_to_the_pod_that_was_announced_last(has_status, first, second, admitted):
    async with start_node() as node:
        await node.start_pod("first", first)
        if has_status:
            await node.report("first", podIP=ADDRESS)
        await node.start_pod("second", second)
        assert node.admitted == admitted
        for name in ("second", "first"):
            await node.report(name, podIP=ADDRESS)
            assert node.admitted == admitted


async def test_an_announcement_counts_for_a_later_policy():
    async with start_enforcer() as harness:
        node = Node(harness)
        await node.create_pod("backup", BACKUP, podIP=ADDRESS)
        await node.start_pod("other", {})
        await harness.settle(60)
        await node.create_policy()
        assert node.admitted == set()


@pytest.mark.parametrize("name", ["backup", "other"])
async def test_a_pod_that_the_cache_lacks_inherits_nothing(name):
    async with start_node() as node:
        await node.create_pod("backup", BACKUP, podIP=ADDRESS)
        await node.announce(name, {}, "new-uid")
        await node.harness.settle(60)
        assert (node.admitted, node.harness.filter.isolated) == (set(), {ADDRESS})


async def test_a_pod_that_never_appears_loses_its_access():
    async with start_node() as node:
        await node.announce("backup", BACKUP, "uid")
        assert node.admitted == {ADDRESS}
        await node.harness.settle(STARTING_SECONDS + 10)
        assert node.admitted == set()


async def test_the_rules_move_to_a_new_sandbox_before_the_status_does():
    async with start_node() as node:
        uid = await node.start_pod("backup", BACKUP)
        await node.report("backup", podIP=ADDRESS)
        await node.announce("backup", BACKUP, uid, OTHER_ADDRESS)
        assert node.admitted == node.harness.filter.isolated == {OTHER_ADDRESS}


async def test_an_address_in_two_statuses_gets_only_the_common_access_until_one_pod_has_no_sandbox():
    async with start_node() as node:
        await node.create_policy("only-backup", BACKUP)
        await node.create_pod("backup", BACKUP, podIP=ADDRESS)
        await node.create_pod("other", {}, podIP=ADDRESS)
        rules = node.harness.filter.rulesets[-1]
        chain = rules.lookups["ingress4"].elements[ADDRESS].removeprefix("jump ")
        assert (node.admitted, rules.chains[chain]) == (set(), ("jump ingress/default/backup", "drop"))
        await node.report("other", conditions=NO_SANDBOX)
        assert node.admitted == {ADDRESS}
