"""The commands that change a table lead to the same content as those that replace it."""

import random

from orchestrator.network.proxy.nftables.ruleset import (
    ChainHook,
    NftLookup,
    Ruleset,
    build_diff_commands,
    build_replace_commands,
)
from tests.network.proxy.nftables.loading import FakeKernel

BASE = {"base": ChainHook("filter", "forward", -1)}
TABLE = "inet t"


def random_ruleset(rng: random.Random) -> Ruleset:
    """A random table of chains ``c0`` to ``c4`` and sets ``s0`` to ``s2``."""
    sets = [f"s{index}" for index in range(3) if rng.random() < 0.7]
    chains = [f"c{index}" for index in range(5) if rng.random() < 0.7]
    addresses = [f"10.0.0.{index}" for index in range(6)]
    lookups = {name: NftLookup("ipv4_addr", dict.fromkeys(rng.sample(addresses, 3), "")) for name in sets}
    targets = {address: f"jump {rng.choice(chains)}" for address in addresses if chains and rng.random() < 0.5}
    lookups["targets"] = NftLookup("ipv4_addr : verdict", targets)
    rules = [f"ip saddr @{name} accept" for name in sets] + ["drop"]
    chain_rules = {name: tuple(rng.sample(rules, rng.randint(0, len(rules)))) for name in chains}
    return Ruleset(BASE, {"base": ("ip daddr vmap @targets",), **chain_rules}, lookups)


def test_a_thousand_changes_equal_a_table_built_from_scratch() -> None:
    rng, kernel, installed = random.Random(7), FakeKernel(), Ruleset()
    for _ in range(1000):
        wanted = random_ruleset(rng)
        kernel.load(build_diff_commands(TABLE, installed, wanted))
        fresh = FakeKernel()
        fresh.load(build_replace_commands(TABLE, wanted))
        assert (kernel.chains, kernel.lookups) == (fresh.chains, fresh.lookups)
        installed = wanted


def test_equal_rules_need_no_command() -> None:
    rules = random_ruleset(random.Random(1))
    assert build_diff_commands(TABLE, rules, rules) == ""


def test_a_base_chain_gets_its_hook() -> None:
    text = build_replace_commands(TABLE, Ruleset(BASE, {"base": ("drop",)}))
    assert text.splitlines() == [
        "add table inet t",
        "delete table inet t",
        "add table inet t",
        "add chain inet t base { type filter hook forward priority -1; }",
        "add rule inet t base drop",
    ]
