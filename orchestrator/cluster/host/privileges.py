"""What the kernel permits this process."""

import os
from pathlib import Path

PROC_STATUS_PATH = Path("/proc/self/status")
NET_ADMIN = 12
"""CAP_NET_ADMIN in ``linux/capability.h``."""


def may_change_network() -> bool:
    """Whether routes and rules can be changed: as root, but usually not by the root of a container."""
    if os.geteuid() != 0:
        return False
    try:
        lines = PROC_STATUS_PATH.read_text().splitlines()
    except OSError:
        return True
    effective = next((line.split()[1] for line in lines if line.startswith("CapEff:")), "")
    return not effective or bool(int(effective, 16) >> NET_ADMIN & 1)


def read_lowest_bindable_port() -> int:
    """The lowest port at which this process may listen."""
    if hasattr(os, "geteuid") and os.geteuid() == 0:
        return 0
    try:
        return int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
    except OSError:
        return 1024
