"""Finds the destinations to which DNAT rules send a packet."""

import re
from ipaddress import ip_address, ip_network

from orchestrator.network.proxy.dnat_rules import FROM_MACHINE, IPV4, SET_MARK
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.service_ports import Frontend

MACHINE = "192.0.2.1"


def find_destinations(rules: Ruleset, frontend: Frontend, client: str = "10.0.0.9") -> set[str]:
    """Where the kernel may send a new client: "nowhere", or addresses, each possibly "masqueraded"."""
    key = f"{frontend.address} . {frontend.protocol.lower()} . {frontend.port}"
    fields = {"ip saddr": client, IPV4.key: key, f"ip saddr . {IPV4.key}": f"{client} . {key}"}

    def find_action(rule: str) -> str:
        """The rule without its condition; "" if the condition is false."""
        if rule.startswith(FROM_MACHINE):
            return rule.removeprefix(f"{FROM_MACHINE} ") if client == MACHINE else ""
        if (lookup := re.match(r"(.*?) @(\S+) (.*)", rule)) and lookup[1] in fields:
            return lookup[3] if fields[lookup[1]] in rules.lookups[lookup[2]].elements else ""
        if test := re.match(r"ip saddr (!= )?(\{ .*? \}|\S+) (.*)", rule):
            is_inside = any(ip_address(client) in ip_network(text) for text in test[2].strip("{ }").split(", "))
            return test[3] if is_inside is not bool(test[1]) else ""
        return rule

    def follow_chain(name: str, mark: str = "") -> set[str]:
        for action in map(find_action, rules.chains[name]):
            if action == "drop":
                return {"nowhere"}
            if action == SET_MARK:
                mark = "masqueraded "
            elif lookup := re.search(r"dnat ip to .* map @(\S+)$", action):
                if target := rules.lookups[lookup[1]].elements.get(key):
                    return {mark + target.replace(" . ", ":")}
            elif single := re.search(r"dnat ip to (\S+)$", action):
                return {mark + single[1]}
            elif targets := re.findall(r"goto ([^\s,]+)", action):
                return set().union(*(follow_chain(target, mark) for target in targets))
        raise AssertionError(f"the chain {name} has no verdict")

    return follow_chain(rules.lookups["fronts"].elements[key].removeprefix("goto "))
