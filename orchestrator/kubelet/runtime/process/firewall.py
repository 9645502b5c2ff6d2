"""The rules that the traffic of pods needs: to other machines, from clients of Services, and to Services. By iptables
if installed, otherwise by nftables.

If Docker is installed, iptables drops forwarded packets without a matching rule, even between ports of one bridge. Our
rules contain the name of the bridge, which identifies them. An ``allow`` function changes nothing if its rules are in
place. Blocking: call it in a thread.
"""

import re
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from orchestrator.apimachinery.addresses import MASQUERADE_MARK

IP_FORWARD_PATH = Path("/proc/sys/net/ipv4/ip_forward")
COMMAND_SECONDS = 10.0
MISSING_STATUSES = (1, 2)
"""The exit statuses of iptables for a missing rule or chain, and for a missing target."""
NETWORK_PATTERN = re.compile(r"[0-9a-f.:]+/\d+")

IptablesRule = tuple[str, str, list[str]]
"""An iptables rule: table, chain and arguments."""

networks_with_stale_flows: set[str] = set()
"""The networks whose masquerading rule was missing. Flows from that time bypass the rule until they are ended."""


def allow_egress(bridge: str, network: str) -> str:
    """Add the rules that are missing, for a network of either IP family. Returns the error, or "" on success."""
    program, family = _program_and_family(network)
    try:
        if ":" not in network:
            enable_ipv4_forwarding()
        if shutil.which(program):
            _add_missing_rules(program, egress_rules(bridge, network))
        elif not shutil.which("nft"):
            return f"neither {program} nor nft is installed"
        elif f"saddr {network} " not in _list_nft_table(family, bridge):
            _replace_nft_table(bridge, network)
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def enable_ipv4_forwarding() -> None:
    """Raises ``OSError``."""
    if IP_FORWARD_PATH.read_text().strip() != "1":
        IP_FORWARD_PATH.write_text("1")


def append_outgoing_rules(bridge: str, network: str) -> None:
    """Add the rules for outgoing traffic behind all other rules. Raises ``OSError`` and ``SubprocessError``."""
    _add_missing_rules(_program_and_family(network)[0], _outgoing_rules(bridge, network), "-A")


def allow_service_clients(bridge: str, network: str) -> str:
    """Let the clients of Services on other machines reach the endpoints. Returns the error, or "" on success."""
    return _add_rules_if_installed(network, _service_forward_rules(bridge))


def has_service_client_rules(bridge: str, network: str) -> bool:
    """Whether the rules of ``allow_service_clients`` are in place or not needed. Raises ``SubprocessError``."""
    program, _ = _program_and_family(network)
    return not shutil.which(program) or all(_has_rule(program, rule) for rule in _service_forward_rules(bridge))


def allow_services(bridge: str, ranges: Sequence[str]) -> str:
    """Let pods reach the addresses of Services at this machine, DNS and the API server among them, where a firewall
    such as ufw drops what comes in. Returns the error, or "" on success."""
    errors = [_add_rules_if_installed(network, _service_input_rules(bridge, network)) for network in ranges]
    return next(filter(None, errors), "")


def disallow_services(bridge: str, ranges: Sequence[str]) -> None:
    """Remove the rules of ``allow_services``, if they exist."""
    for network in ranges:
        program, _ = _program_and_family(network)
        for table, chain, rule in _service_input_rules(bridge, network) if shutil.which(program) else ():
            with suppress(subprocess.SubprocessError):
                _run_iptables("-t", table, "-D", chain, *rule, program=program)


def list_allowed_service_ranges(bridge: str) -> list[str]:
    """The ranges for which ``bridge`` has the rules of ``allow_services``."""
    pattern, ranges = re.compile(rf"-A INPUT -d (\S+) -i {re.escape(bridge)} -j ACCEPT"), []
    for program in ("iptables", "ip6tables"):
        with suppress(OSError, subprocess.SubprocessError):  # A program that does not work has added no rules.
            ranges += [match[1] for rule in list_rules(program, "filter") if (match := pattern.fullmatch(rule))]
    return ranges


def _service_input_rules(bridge: str, network: str) -> list[IptablesRule]:
    """The second rule is for endpoints on this machine, such as an API server that listens on the network."""
    return [
        ("filter", "INPUT", ["-i", bridge, "-d", network, "-j", "ACCEPT"]),
        ("filter", "INPUT", ["-i", bridge, "-m", "conntrack", "--ctorigdst", network, "-j", "ACCEPT"]),
    ]


def _add_rules_if_installed(network: str, wanted: Sequence[IptablesRule]) -> str:
    program, _ = _program_and_family(network)
    try:
        if shutil.which(program):
            _add_missing_rules(program, wanted)
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def _add_missing_rules(program: str, wanted: Sequence[IptablesRule], action: str = "-I") -> None:
    for table, chain, rule in wanted:
        if not _has_rule(program, (table, chain, rule)):
            if rule[-1] == "MASQUERADE":
                networks_with_stale_flows.add(rule[rule.index("-s") + 1])
            _run_checked([program, "-w", "-t", table, action, chain, *rule])


def _has_rule(program: str, rule: IptablesRule) -> bool:
    table, chain, arguments = rule
    return _run_iptables("-t", table, "-C", chain, *arguments, program=program)


def list_rules(program: str, table: str) -> list[str]:
    """The rules of a table as iptables prints them. Raises ``OSError`` and ``SubprocessError``."""
    return _run_checked([program, "-w", "-t", table, "-S"]).splitlines()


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
            if set(NETWORK_PATTERN.findall(_list_nft_table(family, bridge))) != {network, *others}:
                _replace_nft_table(bridge, network, others)
        elif others:
            _sync_machine_chain(program, "filter", bridge, [f"-s {source}" for source in (*others, *machines)])
            _sync_machine_chain(program, "nat", bridge, [f"-d {destination}" for destination in others])
            # Docker evaluates DOCKER-USER before its own rules.
            has_docker = _has_rule(program, ("filter", "FORWARD", ["-j", "DOCKER-USER"]))
            inward, forward, outward = _jump_rules(bridge, network)
            _add_missing_rules(program, [inward if has_docker else forward, outward])
            _move_before_masquerading(program, outward, network)
        else:
            disallow_cluster_machines(bridge, network)
    except (OSError, subprocess.SubprocessError) as error:
        return str(error)
    return ""


def _sync_machine_chain(program: str, table: str, bridge: str, matches: Sequence[str]) -> None:
    """Make the bridge's own chain accept exactly ``matches``."""
    chain = bridge.upper()
    wanted = [f"-A {chain} {match} -j ACCEPT" for match in matches]
    current = [rule.replace("/32 ", " ") for rule in list_rules(program, table) if rule.startswith(f"-A {chain} ")]
    if current != wanted:
        text = "\n".join((f"*{table}", f":{chain} - [0:0]", *wanted, "COMMIT", ""))
        _run_checked([f"{program}-restore", "-w", "--noflush"], text)


def _move_before_masquerading(program: str, jump: IptablesRule, network: str) -> None:
    """Docker and ``allow_egress`` insert their rule at the top, where it would masquerade the traffic between pods."""
    table, chain, rule = jump
    first = next((line for line in list_rules(program, table) if line.startswith(f"-A {chain} -s {network} ")), "")
    if first.endswith("MASQUERADE"):
        arguments = " ".join((chain, *rule))
        _run_checked([f"{program}-restore", "-w", "--noflush"], f"*{table}\n-D {arguments}\n-I {arguments}\nCOMMIT\n")


def _jump_rules(bridge: str, network: str) -> list[IptablesRule]:
    """The jumps to the chains of ``allow_cluster_machines``: to pods with and without Docker, and from pods."""
    chain = bridge.upper()
    return [
        ("filter", "DOCKER-USER", ["-o", bridge, "-j", chain]),
        ("filter", "FORWARD", ["-o", bridge, "-j", chain]),
        ("nat", "POSTROUTING", ["-s", network, "-j", chain]),
    ]


def disallow_cluster_machines(bridge: str, network: str) -> None:
    """Remove the chains of ``allow_cluster_machines``, if they exist."""
    program, _ = _program_and_family(network)
    for table, chain, rule in _jump_rules(bridge, network):
        _run_iptables("-t", table, "-D", chain, *rule, program=program)
    for table in ("filter", "nat"):
        _run_iptables("-t", table, "-F", bridge.upper(), program=program)
        _run_iptables("-t", table, "-X", bridge.upper(), program=program)


def remove_egress(bridge: str, network: str) -> None:
    """Remove the rules of ``allow_egress``, if they exist."""
    program, family = _program_and_family(network)
    try:
        if shutil.which(program):
            if not any(bridge.lower() in " ".join(list_rules(program, table)).lower() for table in ("filter", "nat")):
                return
            for table, chain, rule in egress_rules(bridge, network):
                with suppress(subprocess.SubprocessError):
                    _run_iptables("-t", table, "-D", chain, *rule, program=program)
            disallow_cluster_machines(bridge, network)
        elif shutil.which("nft"):
            _run_nft(f"add table {family} {bridge}\ndelete table {family} {bridge}\n")
    except OSError, subprocess.SubprocessError:
        return


def egress_rules(bridge: str, network: str) -> list[IptablesRule]:
    return [*_outgoing_rules(bridge, network), *_service_forward_rules(bridge)]


def _outgoing_rules(bridge: str, network: str) -> list[IptablesRule]:
    established = ["-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"]
    return [
        ("filter", "FORWARD", ["-i", bridge, "-j", "ACCEPT"]),
        ("filter", "FORWARD", ["-o", bridge, *established, "-j", "ACCEPT"]),
        ("nat", "POSTROUTING", ["-s", network, "!", "-o", bridge, "-j", "MASQUERADE"]),
    ]


def _service_forward_rules(bridge: str) -> list[IptablesRule]:
    """Accept the connections to Services: those translated to a pod of this machine, and the masqueraded ones, which
    may lead to another machine."""
    translated = ["-m", "conntrack", "--ctstate", "DNAT"]
    return [
        ("filter", "FORWARD", ["-o", bridge, *translated, "-j", "ACCEPT"]),
        ("filter", "FORWARD", [*translated, *_accept_marked(bridge)]),
    ]


def _accept_marked(bridge: str) -> list[str]:
    mark = f"{MASQUERADE_MARK:#x}/{MASQUERADE_MARK:#x}"
    return ["-m", "connmark", "--mark", mark, "-m", "comment", "--comment", bridge, "-j", "ACCEPT"]


def apply_filter_commands(commands: Sequence[str]) -> None:
    """Change the table ``filter`` in one transaction. Raises ``OSError`` and ``SubprocessError``."""
    _run_checked(["iptables-restore", "-w", "--noflush"], "\n".join(("*filter", *commands, "COMMIT", "")))


def nftables_ruleset(bridge: str, network: str, others: Sequence[str] = ()) -> str:
    """The nftables rules, in a table with the name of the bridge.

    Traffic from pods to the ranges ``others`` is not masqueraded.
    """
    chain = "type nat hook postrouting priority srcnat;"
    family = _program_and_family(network)[1]
    # One rule for each range, because nft would list a set with adjacent ranges merged.
    exemption = "".join(f"{family} daddr {other} accept; " for other in others)
    masquerade = f'{family} saddr {network} oifname != "{bridge}" masquerade'
    return f"table {family} {bridge} {{ chain out {{ {chain} {exemption}{masquerade}; }}; }}\n"


def _run_iptables(*arguments: str, program: str = "iptables") -> bool:
    """Returns whether the rule or chain exists. Raises ``SubprocessError`` if iptables could not find that out."""
    result = subprocess.run(
        [program, "-w", *arguments], capture_output=True, text=True, errors="replace", timeout=COMMAND_SECONDS
    )
    if result.returncode not in (0, *MISSING_STATUSES):
        raise subprocess.SubprocessError(_describe_failure(result))
    return result.returncode == 0


def _list_nft_table(family: str, bridge: str) -> str:
    """The content of the bridge's table; "" if there is no such table."""
    command = ["nft", "list", "table", family, bridge]
    return subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_SECONDS).stdout


def _replace_nft_table(bridge: str, network: str, others: Sequence[str] = ()) -> None:
    table = f"table {_program_and_family(network)[1]} {bridge}"
    networks_with_stale_flows.add(network)
    _run_nft(f"add {table}\ndelete {table}\n{nftables_ruleset(bridge, network, others)}")


def _run_nft(text: str) -> None:
    _run_checked(["nft", "-f", "-"], text)


def _run_checked(command: list[str], text: str = "") -> str:
    """Run a program with the input ``text`` and return its output. Raises ``OSError`` with its first line of error."""
    result = subprocess.run(
        command, input=text, capture_output=True, text=True, errors="replace", timeout=COMMAND_SECONDS
    )
    if result.returncode:
        raise OSError(_describe_failure(result))
    return result.stdout


def _describe_failure(result: subprocess.CompletedProcess[str]) -> str:
    reason = next((line for line in result.stderr.splitlines() if line and not line.startswith("#")), "no reason given")
    return f"{result.args[0]} failed: {reason}"
