"""The rules that the traffic of pods needs: to other machines, from clients of Services, and to Services. By iptables
if installed, otherwise by nftables.

If Docker is installed, iptables drops forwarded packets without a matching rule, even between ports of one bridge. Our
rules contain the name of the bridge, which identifies them. Blocking: call it in a thread.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

IP_FORWARD_PATH = Path("/proc/sys/net/ipv4/ip_forward")
COMMAND_SECONDS = 10.0

IptablesRule = tuple[str, str, list[str]]
"""An iptables rule: table, chain and arguments."""


def allow_egress(bridge: str, network: str) -> str:
    """Add the rules that are missing, for a network of either IP family. Returns the error, or "" on success."""
    program, family = _program_and_family(network)
    try:
        if shutil.which(program):
            if insert_error := _insert_missing_rules(program, egress_rules(bridge, network)):
                return insert_error
        elif shutil.which("nft"):
            _run_nft(
                f"add table {family} {bridge}\ndelete table {family} {bridge}\n{nftables_ruleset(bridge, network)}"
            )
        else:
            return f"neither {program} nor nft is installed"
        if ":" not in network and IP_FORWARD_PATH.read_text().strip() != "1":
            IP_FORWARD_PATH.write_text("1")
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def allow_service_clients(bridge: str, network: str) -> str:
    """Let the clients of Services on other machines reach the pods. Returns the error, or "" on success."""
    program, _ = _program_and_family(network)
    try:
        return _insert_missing_rules(program, [_service_forward_rule(bridge)]) if shutil.which(program) else ""
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)


def allow_services(bridge: str, ranges: Sequence[str]) -> str:
    """Let pods reach the addresses of Services at this machine, DNS and the API server among them, where a firewall
    such as ufw drops what comes in. Returns the error, or "" on success."""
    try:
        errors = [
            _insert_missing_rules(_program_and_family(network)[0], [_service_input_rule(bridge, network)])
            for network in ranges
            if shutil.which(_program_and_family(network)[0])
        ]
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return next(filter(None, errors), "")


def disallow_services(bridge: str, ranges: Sequence[str]) -> None:
    """Remove the rules of ``allow_services``, if they exist."""
    for network in ranges:
        program, (table, chain, rule) = _program_and_family(network)[0], _service_input_rule(bridge, network)
        if shutil.which(program):
            _run_iptables("-t", table, "-D", chain, *rule, program=program)


def _service_input_rule(bridge: str, network: str) -> IptablesRule:
    return ("filter", "INPUT", ["-i", bridge, "-d", network, "-j", "ACCEPT"])


def _insert_missing_rules(program: str, wanted: Sequence[IptablesRule]) -> str:
    """Add the rules that are missing. Returns the error, or "" on success."""
    for table, chain, rule in wanted:
        exists = _run_iptables("-t", table, "-C", chain, *rule, program=program)
        if not exists and not _run_iptables("-t", table, "-I", chain, *rule, program=program):
            return f"{program} refuses a rule in {chain}"
    return ""


def _program_and_family(network: str) -> tuple[str, str]:
    """The iptables command and the nftables family for the IP version of ``network``."""
    return ("ip6tables", "ip6") if ":" in network else ("iptables", "ip")


def allow_cluster_machines(bridge: str, network: str, others: Sequence[str], machines: Sequence[str]) -> str:
    """Let other machines of the cluster, and the ranges ``others`` behind them, reach the pods. Traffic from pods to
    ``others`` is not masqueraded. Traffic to the machines still is, because they may have no route back.

    Returns the error, or an empty string on success. Without ``others`` the rules are removed.
    """
    program, family = _program_and_family(network)
    try:
        if not shutil.which(program):
            _run_nft(f"flush chain {family} {bridge} out\n{nftables_ruleset(bridge, network, others)}")
            return ""
        if not others:
            disallow_cluster_machines(bridge, network)
            return ""
        chain = bridge.upper()
        inward = "".join(f"-A {chain} -s {source} -j ACCEPT\n" for source in (*others, *machines))
        outward = "".join(f"-A {chain} -d {destination} -j ACCEPT\n" for destination in others)
        text = "".join(
            f"*{table}\n:{chain} - [0:0]\n{rules}COMMIT\n" for table, rules in (("filter", inward), ("nat", outward))
        )
        _run_with_input([f"{program}-restore", "-w", "--noflush"], text)
        for table, parents, rule in _jump_rules(bridge, network):
            if not any(
                _run_iptables("-t", table, "-C", parent, *rule, program=program) for parent in parents
            ) and not any(_run_iptables("-t", table, "-I", parent, *rule, program=program) for parent in parents):
                return f"{program} refuses a rule in {parents[-1]}"
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def _jump_rules(bridge: str, network: str) -> list[tuple[str, list[str], list[str]]]:
    """The rules that jump to the chains of ``allow_cluster_machines``, for packets to pods and for traffic to
    masquerade.

    Each rule goes into the first of its listed chains that exists. Docker evaluates ``DOCKER-USER`` before its own
    rules.
    """
    chain = bridge.upper()
    return [
        ("filter", ["DOCKER-USER", "FORWARD"], ["-o", bridge, "-j", chain]),
        ("nat", ["POSTROUTING"], ["-s", network, "-j", chain]),
    ]


def disallow_cluster_machines(bridge: str, network: str) -> None:
    """Remove the chains of ``allow_cluster_machines``, if they exist."""
    program, _ = _program_and_family(network)
    for table, parents, rule in _jump_rules(bridge, network):
        if any(_run_iptables("-t", table, "-D", parent, *rule, program=program) for parent in parents):
            _run_iptables("-t", table, "-F", bridge.upper(), program=program)
            _run_iptables("-t", table, "-X", bridge.upper(), program=program)


def remove_egress(bridge: str, network: str) -> None:
    """Remove the rules of ``allow_egress``, if they exist."""
    program, family = _program_and_family(network)
    try:
        if shutil.which(program):
            for table, chain, rule in egress_rules(bridge, network):
                _run_iptables("-t", table, "-D", chain, *rule, program=program)
            disallow_cluster_machines(bridge, network)
        elif shutil.which("nft"):
            _run_nft(f"add table {family} {bridge}\ndelete table {family} {bridge}\n")
    except (OSError, subprocess.SubprocessError):
        return


def egress_rules(bridge: str, network: str) -> list[IptablesRule]:
    established = ["-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"]
    return [
        ("filter", "FORWARD", ["-i", bridge, "-j", "ACCEPT"]),
        ("filter", "FORWARD", ["-o", bridge, *established, "-j", "ACCEPT"]),
        _service_forward_rule(bridge),
        ("nat", "POSTROUTING", ["-s", network, "!", "-o", bridge, "-j", "MASQUERADE"]),
    ]


def _service_forward_rule(bridge: str) -> IptablesRule:
    """The rule that accepts connections to a Service, which it recognizes by their translated destination (DNAT)."""
    return ("filter", "FORWARD", ["-o", bridge, "-m", "conntrack", "--ctstate", "DNAT", "-j", "ACCEPT"])


def nftables_ruleset(bridge: str, network: str, others: Sequence[str] = ()) -> str:
    """The nftables rules, in a table with the name of the bridge.

    Traffic from pods to the ranges ``others`` is not masqueraded.
    """
    chain = "type nat hook postrouting priority srcnat;"
    family = _program_and_family(network)[1]
    exemption = f"{family} daddr {{ {', '.join(others)} }} accept; " if others else ""
    masquerade = f'{family} saddr {network} oifname != "{bridge}" masquerade'
    return f"table {family} {bridge} {{ chain out {{ {chain} {exemption}{masquerade} }} }}\n"


def _run_iptables(*arguments: str, program: str = "iptables") -> bool:
    command = [program, "-w", *arguments]
    return subprocess.run(command, capture_output=True, timeout=COMMAND_SECONDS).returncode == 0


def _run_nft(text: str) -> None:
    _run_with_input(["nft", "-f", "-"], text)


def _run_with_input(command: list[str], text: str) -> None:
    subprocess.run(command, input=text.encode(), check=True, capture_output=True, timeout=COMMAND_SECONDS)
