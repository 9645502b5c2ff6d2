"""Lets a bridge send a packet back to the port from which it came (hairpin mode).

A pod needs that to reach itself through a Service.
"""

import socket
import sys
from collections.abc import Collection

from orchestrator.machine_network import netlink

POD_PORT_PREFIXES = ("pd", "veth")
"""The names of the ports that lead to pods. A network card must not send its packets back."""
IFLA_PROTINFO = 12 | netlink.NLA_F_NESTED
IFLA_BRPORT_MODE = 4
ENABLED = b"\x01"


def enable_hairpin_mode(interfaces: Collection[str]) -> None:
    """Turn on the mode at the pods' ports of those ``interfaces`` that are bridges. Raises ``OSError``."""
    bridges = {index for index, name in socket.if_nameindex() if name in interfaces}
    mode = netlink.pack_attribute(IFLA_PROTINFO, netlink.pack_attribute(IFLA_BRPORT_MODE, ENABLED))
    for name, (link, attributes) in netlink.read_bridge_ports(bridges).items():
        settings = netlink.split_attributes(attributes.get(IFLA_PROTINFO, b""))
        if name.startswith(POD_PORT_PREFIXES) and settings.get(IFLA_BRPORT_MODE, ENABLED) != ENABLED:
            try:
                netlink.send_change(netlink.RTM_SETLINK, link[:8].ljust(len(link), b"\0") + mode)
            except OSError:
                if int.from_bytes(link[4:8], sys.byteorder) in dict(socket.if_nameindex()):
                    raise  # Otherwise the pod has just ended.
