"""An enforcer of NetworkPolicies with an API server, and its pods and policies."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from typing import Any

from actors import child
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NETWORKPOLICIES, PODS
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.nftables.union import RulesetUnion, RulesUpdate
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from tests.support.harness import FakeApiHarness

ADDRESSES = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}


class RecordingFilter:
    def __init__(self) -> None:
        self.rulesets: list[Ruleset] = []
        self.table = RulesetUnion()
        self.problem = ""
        self.has_rules = asyncio.Event()

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        if self.problem:
            raise RulesError(self.problem)

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        self.table.apply_update(update or RulesUpdate({}))
        self.rulesets.append(self.table.build_ruleset())
        if update:
            self.has_rules.set()
        if self.problem:
            raise RulesError(self.problem)

    @property
    def isolated(self) -> set[str]:
        return set(self.rulesets[-1].lookups["ingress4"].elements) if self.rulesets[-1] else set()


class EnforcerHarness(FakeApiHarness):
    informers: Informers
    filter: RecordingFilter

    async def pod(self, name: str, address: str, **spec: Any) -> None:
        status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]}
        await self.client.create(PODS, {"metadata": {"name": name}, "spec": spec, "status": status}, "default")

    async def policy(self) -> None:
        spec = {"podSelector": {}, "policyTypes": ["Ingress"]}
        await self.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": spec}, "default")


@asynccontextmanager
async def start_enforcer(problem: str = "") -> AsyncIterator[EnforcerHarness]:
    async with EnforcerHarness.start() as harness:
        recorder = await harness.start_recorder("kube-proxy")
        harness.informers, harness.filter = harness.create_informers(), RecordingFilter()
        harness.filter.problem = problem
        await harness.system.spawn(
            child(NetworkPolicyEnforcer, harness.informers, recorder, harness.filter), name="enforcer"
        )
        yield harness


async def create_pods(harness):
    for name, address in ADDRESSES.items():
        metadata, spec = {"name": name, "labels": {"app": name}}, {"containers": [{"name": name}]}
        await harness.client.create(PODS, {"metadata": metadata, "spec": spec, "status": {"podIP": address}}, "default")


async def allow_port(harness, name, app, port):
    spec = {
        "podSelector": {"matchLabels": {"app": app}},
        "policyTypes": ["Ingress"],
        "ingress": [{"ports": [{"port": port}]}],
    }
    await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": name}, "spec": spec}, "default")
    await harness.settle()
