"""Notices that Docker's own iptables rules were removed, and adds those that pods need to reach other machines.

Docker adds its rules only when it starts or creates a network. Only rules that were seen before count as lost, because
a user may have turned them off. Blocking: call it in a thread.
"""

import re
import shutil
import subprocess

from orchestrator.kubelet.runtime.process import firewall

JUMP_PATTERN = re.compile(r"-A (FORWARD|PREROUTING) .*-j DOCKER(-USER)?")
"""The rules that lead to the engine's chains."""


class EngineRules:
    """Docker's rules for the pods on ``bridge``."""

    def __init__(self, bridge: str) -> None:
        self._bridge = bridge
        self._masquerade_pattern = re.compile(rf"-A POSTROUTING -s (\S+) ! -o {re.escape(bridge)} -j MASQUERADE")
        self._networks: set[str] = set()
        """The networks that Docker masqueraded when it last masqueraded any."""
        self._seen_jumps: set[str] = set()
        self._lost_jumps: set[str] = set()

    def restore_egress(self) -> str:
        """Add the rules for outgoing traffic if Docker's rules are gone. Returns the error, or "" on success."""
        if shutil.which("iptables") is None:
            return ""
        try:
            rules = [*firewall.list_rules("iptables", "filter"), *firewall.list_rules("iptables", "nat")]
            networks = {match[1] for rule in rules if (match := self._masquerade_pattern.fullmatch(rule))}
            jumps = {match[1] for rule in rules if (match := JUMP_PATTERN.fullmatch(rule))}
            self._networks = networks or self._networks
            self._seen_jumps |= jumps
            self._lost_jumps = self._seen_jumps - jumps
            for network in self._networks:
                firewall.enable_ipv4_forwarding()
                if self._lost_jumps or not networks:
                    firewall.append_outgoing_rules(self._bridge, network)
        except (OSError, subprocess.SubprocessError) as error:
            return str(error)
        return ""

    def describe_lost_rules(self) -> str:
        """What the last ``restore_egress`` missed and only Docker can restore; "" if nothing."""
        chains = " and ".join(sorted(self._lost_jumps))
        return chains and f"another program has removed Docker's firewall rules from {chains}"
