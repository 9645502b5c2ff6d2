"""Recognizes an nftables firewall that drops the packets of pods.

A packet must pass the chains of all tables, so no rule in Podium's tables or in those of iptables can let it through.
The check does not evaluate the rules: a chain that refuses by default passes if one of its rules selects the pods.
"""

import json
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from fnmatch import fnmatchcase
from ipaddress import IPv4Network
from typing import Any

from orchestrator.cluster.degradation import Degradation

COMMAND_SECONDS = 10.0
IPTABLES_CHAINS = ("INPUT", "FORWARD")
BLOCKED_BY_HOOK = {"input": "DNS and the API server", "forward": "Services and other machines"}
SOURCE_SELECTORS = (
    {"meta": {"key": "iifname"}},
    {"meta": {"key": "iif"}},
    {"payload": {"protocol": "ip", "field": "saddr"}},
)
Json = dict[str, Any]


def find_blocking_chains(bridge: str, pods: IPv4Network) -> Iterator[Degradation]:
    """Blocking. Raises ``OSError``."""
    if shutil.which("nft") is None:
        return
    for chain in filter(_is_foreign_filter, _select_objects(_list_objects("chains"), "chain")):
        table = _list_objects("table", chain["family"], chain["table"])
        if _refuses_by_default(table, chain) and not any(
            _matches_pods(source, bridge, pods) for source in _list_sources(table, chain["name"])
        ):
            name = shlex.join((chain["family"], chain["table"], chain["name"]))
            rules = [f"iifname {bridge} accept"]
            if chain["hook"] == "forward":
                rules.append(f"oifname {bridge} ct state established,related accept")
            commands = " && ".join(f"nft insert rule {name} {rule}" for rule in rules)
            yield Degradation(
                f"the firewall may keep pods from {BLOCKED_BY_HOOK[chain['hook']]} (nftables chain {name})",
                f"trust the interface {bridge} in the firewall's configuration, or for now run `{commands}`",
            )


def _is_foreign_filter(chain: Json) -> bool:
    is_managed = chain["table"].startswith("podium-") or (chain["family"] == "ip" and chain["name"] in IPTABLES_CHAINS)
    return chain.get("hook") in BLOCKED_BY_HOOK and chain["family"] in ("ip", "inet") and not is_managed


def _refuses_by_default(table: list[Json], chain: Json) -> bool:
    """Whether the first unconditional verdict, or else the policy, refuses packets."""
    for statements in _list_rules(table, chain["name"]):
        kinds = {kind for statement in statements for kind in statement} - {"counter", "log"}
        if kinds in ({"accept"}, {"drop"}, {"reject"}):
            return kinds != {"accept"}
    return chain.get("policy") == "drop"


def _list_sources(table: list[Json], chain: str) -> Iterator[Any]:
    """The interfaces and networks that are the only condition of a rule, in ``chain`` and in the chains below."""
    named_sets = {f"@{entry['name']}": entry.get("elem", ()) for entry in _select_objects(table, "set")}
    for statements in _list_rules(table, chain):
        if any("drop" in statement or "reject" in statement for statement in statements):
            continue
        for verdict in (*_select_objects(statements, "jump"), *_select_objects(statements, "goto")):
            yield from _list_sources(table, verdict["target"])
        match _select_objects(statements, "match") + _select_objects(statements, "vmap"):
            case [{"op": "==", "left": selector, "right": value}] | [{"key": selector, "data": value}] if (
                selector in SOURCE_SELECTORS
            ):
                yield {"set": named_sets[value]} if str(value) in named_sets else value


def _matches_pods(source: Any, bridge: str, pods: IPv4Network) -> bool:
    match source:
        case {"set": elements}:
            return any(_matches_pods(element, bridge, pods) for element in elements)
        case [key, verdict]:
            return "drop" not in verdict and _matches_pods(key, bridge, pods)
        case {"prefix": {"addr": address, "len": length}}:
            return pods.subnet_of(IPv4Network((address, length), strict=False))
    return isinstance(source, str) and fnmatchcase(bridge, source)


def _list_rules(table: list[Json], chain: str) -> list[list[Json]]:
    return [rule["expr"] for rule in _select_objects(table, "rule") if rule["chain"] == chain]


def _select_objects(objects: list[Json], kind: str) -> list[Json]:
    return [entry[kind] for entry in objects if kind in entry]


def _list_objects(*arguments: str) -> list[Json]:
    """The output of ``nft list``. It is empty if the kernel has no nftables, or if the table has just been removed."""
    command = ["nft", "--json", "list", *arguments]
    try:
        result = subprocess.run(command, capture_output=True, timeout=COMMAND_SECONDS)
        return [] if result.returncode else list(json.loads(result.stdout)["nftables"])
    except (subprocess.SubprocessError, ValueError) as error:
        raise OSError(f"nft failed: {error}") from error
