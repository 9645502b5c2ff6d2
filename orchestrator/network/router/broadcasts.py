"""The router repeats the broadcasts and multicasts of pods, which accept them from nobody else.

One frame reaches all pods, whatever their policies allow. So the router repeats nothing while any policy exists.
"""

from orchestrator.machine_network.pod_routes import RouterAddresses

TABLE = "ip podium-broadcasts"
"""The family ``inet`` of the other tables has no ``dup``."""
STOP_REPEATING = f"add table {TABLE}\ndelete table {TABLE}\n"


def build_repeat_commands(addresses: RouterAddresses) -> str:
    """A copy comes back to the router twice: untracked from its own kernel, and from a bridge in hairpin mode."""
    is_original = f"ct state != untracked ether saddr != {addresses.router_hardware.hex(':')}"
    # With a multicast route, the kernel would discard a copy whose TTL has dropped from the usual 1 to 0.
    repeat = "dup to 255.255.255.255 device eth0"
    return (
        f"{STOP_REPEATING}add table {TABLE}\n"
        f"add chain {TABLE} repeat {{ type filter hook prerouting priority -150; }}\n"
        f"add rule {TABLE} repeat meta pkttype {{ broadcast, multicast }} {is_original} {repeat}\n"
    )
