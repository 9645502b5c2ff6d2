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

FORWARDING = Path("/proc/sys/net/ipv4/ip_forward")
COMMAND_SECONDS = 10.0

Rule = tuple[str, str, list[str]]
"""An iptables rule: table, chain and words."""


def allow_egress(bridge: str, network: str) -> str:
    """Add the rules that are missing, for a network of either IP family. Returns the problem, or "" on success."""
    program, family = _names(network)
    try:
        if shutil.which(program):
            if problem := _insert(program, rules(bridge, network)):
                return problem
        elif shutil.which("nft"):
            _nft(f"add table {family} {bridge}\ndelete table {family} {bridge}\n{ruleset(bridge, network)}")
        else:
            return f"neither {program} nor nft is installed"
        if ":" not in network and FORWARDING.read_text().strip() != "1":
            FORWARDING.write_text("1")
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def allow_clients(bridge: str, network: str) -> str:
    """Let the clients of Services on other machines reach the pods. Returns the problem, or "" on success."""
    program, _ = _names(network)
    try:
        return _insert(program, [_of_services(bridge)]) if shutil.which(program) else ""
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)


def allow_services(bridge: str, ranges: Sequence[str]) -> str:
    """Let pods reach the addresses of Services at this machine, DNS and the API server among them, where a firewall
    such as ufw drops what comes in. Returns the problem, or "" on success."""
    try:
        found = [_insert(_names(one)[0], [_to_services(bridge, one)]) for one in ranges if shutil.which(_names(one)[0])]
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return next(filter(None, found), "")


def disallow_services(bridge: str, ranges: Sequence[str]) -> None:
    """Remove the rules of ``allow_services``, if they exist."""
    for one in ranges:
        program, (table, chain, rule) = _names(one)[0], _to_services(bridge, one)
        if shutil.which(program):
            _iptables("-t", table, "-D", chain, *rule, program=program)


def _to_services(bridge: str, network: str) -> Rule:
    return ("filter", "INPUT", ["-i", bridge, "-d", network, "-j", "ACCEPT"])


def _insert(program: str, wanted: Sequence[Rule]) -> str:
    """Add the rules that are missing. Returns the problem, or "" on success."""
    for table, chain, rule in wanted:
        known = _iptables("-t", table, "-C", chain, *rule, program=program)
        if not known and not _iptables("-t", table, "-I", chain, *rule, program=program):
            return f"{program} refuses a rule in {chain}"
    return ""


def _names(network: str) -> tuple[str, str]:
    """The iptables command and the nftables family for the IP version of ``network``."""
    return ("ip6tables", "ip6") if ":" in network else ("iptables", "ip")


def trust_machines(bridge: str, network: str, others: Sequence[str], machines: Sequence[str]) -> str:
    """Let other machines of the cluster, and the ranges ``others`` behind them, reach the pods. Traffic from pods to
    ``others`` is not masqueraded. Traffic to the machines still is, because they may have no route back.

    Returns the problem, or an empty string on success. Without ``others`` the rules are removed.
    """
    program, family = _names(network)
    try:
        if not shutil.which(program):
            _nft(f"flush chain {family} {bridge} out\n{ruleset(bridge, network, others)}")
            return ""
        if not others:
            distrust_machines(bridge, network)
            return ""
        chain = bridge.upper()
        inward = "".join(f"-A {chain} -s {one} -j ACCEPT\n" for one in (*others, *machines))
        outward = "".join(f"-A {chain} -d {one} -j ACCEPT\n" for one in others)
        text = "".join(
            f"*{table}\n:{chain} - [0:0]\n{rules}COMMIT\n" for table, rules in (("filter", inward), ("nat", outward))
        )
        _run([f"{program}-restore", "-w", "--noflush"], text)
        for table, parents, rule in _jumps(bridge, network):
            if not any(_iptables("-t", table, "-C", one, *rule, program=program) for one in parents) and not any(
                _iptables("-t", table, "-I", one, *rule, program=program) for one in parents
            ):
                return f"{program} refuses a rule in {parents[-1]}"
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def _jumps(bridge: str, network: str) -> list[tuple[str, list[str], list[str]]]:
    """The rules that jump to the chains of ``trust_machines``, for packets to pods and for traffic to masquerade.

    Each rule goes into the first of its listed chains that exists. Docker evaluates ``DOCKER-USER`` before its own
    rules.
    """
    chain = bridge.upper()
    return [
        ("filter", ["DOCKER-USER", "FORWARD"], ["-o", bridge, "-j", chain]),
        ("nat", ["POSTROUTING"], ["-s", network, "-j", chain]),
    ]


def distrust_machines(bridge: str, network: str) -> None:
    """Remove the chains of ``trust_machines``, if they exist."""
    program, _ = _names(network)
    for table, parents, rule in _jumps(bridge, network):
        if any(_iptables("-t", table, "-D", one, *rule, program=program) for one in parents):
            _iptables("-t", table, "-F", bridge.upper(), program=program)
            _iptables("-t", table, "-X", bridge.upper(), program=program)


def remove_egress(bridge: str, network: str) -> None:
    """Remove the rules of ``allow_egress``, if they exist."""
    program, family = _names(network)
    try:
        if shutil.which(program):
            for table, chain, rule in rules(bridge, network):
                _iptables("-t", table, "-D", chain, *rule, program=program)
            distrust_machines(bridge, network)
        elif shutil.which("nft"):
            _nft(f"add table {family} {bridge}\ndelete table {family} {bridge}\n")
    except (OSError, subprocess.SubprocessError):
        return


def rules(bridge: str, network: str) -> list[Rule]:
    answers = ["-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"]
    return [
        ("filter", "FORWARD", ["-i", bridge, "-j", "ACCEPT"]),
        ("filter", "FORWARD", ["-o", bridge, *answers, "-j", "ACCEPT"]),
        _of_services(bridge),
        ("nat", "POSTROUTING", ["-s", network, "!", "-o", bridge, "-j", "MASQUERADE"]),
    ]


def _of_services(bridge: str) -> Rule:
    """The rule that accepts connections to a Service, which it recognizes by their translated destination (DNAT)."""
    return ("filter", "FORWARD", ["-o", bridge, "-m", "conntrack", "--ctstate", "DNAT", "-j", "ACCEPT"])


def ruleset(bridge: str, network: str, others: Sequence[str] = ()) -> str:
    """The nftables rules, in a table with the name of the bridge.

    Traffic from pods to the ranges ``others`` is not masqueraded.
    """
    chain = "type nat hook postrouting priority srcnat;"
    family = _names(network)[1]
    seen = f"{family} daddr {{ {', '.join(others)} }} accept; " if others else ""
    masquerade = f'{family} saddr {network} oifname != "{bridge}" masquerade'
    return f"table {family} {bridge} {{ chain out {{ {chain} {seen}{masquerade} }} }}\n"


def _iptables(*words: str, program: str = "iptables") -> bool:
    command = [program, "-w", *words]
    return subprocess.run(command, capture_output=True, timeout=COMMAND_SECONDS).returncode == 0


def _nft(text: str) -> None:
    _run(["nft", "-f", "-"], text)


def _run(command: list[str], text: str) -> None:
    subprocess.run(command, input=text.encode(), check=True, capture_output=True, timeout=COMMAND_SECONDS)
