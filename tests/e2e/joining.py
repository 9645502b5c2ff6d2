"""Settings and helpers for tests that join a second machine."""

from collections.abc import Callable
from pathlib import Path

from tests.e2e.daemon import CommandFailed
from tests.e2e.machines import NEAR, Machine
from tests.support.polling import block_until

BALANCER = f"{NEAR}.200"
SETTINGS = f"{{loadBalancerAddresses: {BALANCER}, images: {{web: [python3, -m, http.server, '8080']}}}}"
FIREWALL = """
iptables -P FORWARD DROP
iptables -P INPUT DROP
iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -i eth0 -j ACCEPT
iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
"""
"""Drops what Docker and ufw drop."""


def wait_for_output(command: Callable[[], str], text: str, seconds: float = 20.0) -> None:
    """Repeat a command until its output contains ``text``."""

    def check_output() -> bool:
        output = command()
        if text not in output:
            raise LookupError(output)
        return True

    block_until(check_output, timeout_seconds=seconds, description=repr(text), retry_on=(CommandFailed, LookupError))


def stop_daemon(machine: Machine, data_dir: Path) -> None:
    machine.podium("down", "--data-dir", str(data_dir), "--grace-period", "1")
