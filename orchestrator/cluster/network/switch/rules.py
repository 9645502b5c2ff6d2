"""The nftables table in the namespace of a pod with pasta. Pure. In the language of ``nft``::

    chain aliases {
        type nat hook output priority dstnat
        ip daddr BALANCERS dnat to ip daddr & HOSTMASK | SERVICES
    }
    chain to-pasta {
        type nat hook postrouting priority srcnat
        oifname tap0 meta l4proto udp snat to :32768-65535 fully-random
    }
    chain from-pasta {
        type filter hook input priority 0
        iifname tap0 meta l4proto udp ct direction original drop
    }

Pasta sends a pod's datagram from the same port of the machine. Old versions, such as Debian 12's, then pass everything
that arrives at this port on to the pod. Without the last two chains, a server that has sent a datagram would be open to
the machine's networks, and would get the replies for another pod with the same port.
"""

import socket
import struct
from ipaddress import IPv4Network

from orchestrator.cluster.network.switch.processes import TAP_INTERFACE
from orchestrator.machine_network import nftables_messages as nft
from orchestrator.machine_network.nftables_messages import DIFFERS, EQUALS, REGISTER
from orchestrator.machine_network.pod_guard import CT_DIRECTION, DROP, META_IIFNAME, META_OIFNAME, REPLY, match_meta
from orchestrator.machine_network.pod_routes import build_alias_chain, find_balancer_range

POSTROUTING_HOOK, SNAT_PRIORITY = 4, 100
META_L4PROTO, SNAT, FULLY_RANDOM, SECOND_REGISTER = 16, 0, 0x10, 2
FIRST_PORT, LAST_PORT = 32768, 65535


def build_pod_table(services: IPv4Network) -> bytes:
    balancers = find_balancer_range(services)
    randomize_port = (
        nft.load_constant(struct.pack("!H", FIRST_PORT))
        + nft.load_constant(struct.pack("!H", LAST_PORT), SECOND_REGISTER)
        + nft.pack_expression("nat", SNAT, socket.AF_INET, None, None, REGISTER, SECOND_REGISTER, FULLY_RANDOM)
    )
    is_unsolicited = nft.pack_expression("ct", REGISTER, CT_DIRECTION) + nft.compare_register(DIFFERS, REPLY)
    chains = (
        build_alias_chain([(balancers, services)] if balancers else []),
        nft.Chain("to-pasta", "nat", (POSTROUTING_HOOK, SNAT_PRIORITY), [_match_udp(META_OIFNAME) + randomize_port]),
        nft.Chain("from-pasta", "filter", (nft.INPUT_HOOK, 0), [_match_udp(META_IIFNAME) + is_unsolicited + DROP]),
    )
    return nft.pack_table(nft.NFPROTO_IPV4, chains)


def _match_udp(interface_key: int) -> bytes:
    is_at_pasta = match_meta(interface_key, EQUALS, f"{TAP_INTERFACE}\0".encode())
    return is_at_pasta + match_meta(META_L4PROTO, EQUALS, bytes([socket.IPPROTO_UDP]))
