"""Ordinary hosts. Each has two cables to a router: ``eth0`` with the default route, and ``vpn0`` for a VPN's routes."""

from dataclasses import dataclass, field

from tests.e2e.hosts.servers import SERVERS

VPN_GATEWAY = "100.64.0.1"
VIA_VPN = f"via {VPN_GATEWAY} dev vpn0"
INTERNET = "203.0.113.9"
CLOSED_PROXY = "http://127.0.0.1:9"


@dataclass(frozen=True)
class Host:
    address: str = "192.168.1.20/24"
    """The router has the first address of this network."""
    script: str = ""
    remote: tuple[str, ...] = (INTERNET,)
    """The addresses behind the router that the host reaches."""
    resolver: str = ""
    """The address at which the host's name server listens."""
    environment: dict[str, str] = field(default_factory=dict)
    options: tuple[str, ...] = ()
    servers: tuple[str, ...] = ()
    """The names in ``servers.SERVERS``. Services get the same ports."""
    servers_start_first: bool = False
    cause: str = ""
    """What ``podium up`` must name, because pods cannot work until the user acts."""


IPTABLES = """
iptables -P INPUT DROP; iptables -P FORWARD DROP; iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; iptables -A INPUT -p tcp --dport 2222 -j ACCEPT
"""
NFTABLES = """nft 'table inet filter {
chain input { type filter hook input priority 0; policy drop
    iif lo accept; ct state established,related accept; tcp dport 2222 accept; }
chain forward { type filter hook forward priority 0; policy drop; }
}'"""
WIREGUARD = f"""
ip route add default {VIA_VPN} table 51820
ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0
"""
TAILSCALE = f"""
ip rule add pref 5210 fwmark 0x80000/0xff0000 table main; ip rule add pref 5230 fwmark 0x80000/0xff0000 table default
ip rule add pref 5250 fwmark 0x80000/0xff0000 unreachable; ip rule add pref 5270 table 52
ip route add 100.100.7.7 {VIA_VPN} table 52
"""

HOSTS = {
    "office-in-the-service-range": Host("10.96.0.20/24"),
    "office-in-all-of-10": Host("10.3.0.20/8", remote=(INTERNET, "10.96.0.1", "10.96.0.10")),
    "office-in-172": Host("172.17.0.20/12", remote=(INTERNET, "172.17.0.1")),
    "office-behind-the-default-route": Host("10.1.0.20/24", remote=("10.96.0.77", "10.100.0.5")),
    "openvpn": Host(script=f"ip route add 0.0.0.0/1 {VIA_VPN}; ip route add 128.0.0.0/1 {VIA_VPN}"),
    "openvpn-for-private-networks": Host(
        script=f"for block in 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16; do ip route add $block {VIA_VPN}; done",
        remote=("10.96.0.1", "172.16.0.5"),
    ),
    "wireguard": Host(script=WIREGUARD, remote=(INTERNET, "10.100.0.5")),
    "tailscale-subnet-router": Host(
        script=f"{TAILSCALE} ip route add 10.96.0.0/16 {VIA_VPN} table 52", remote=("100.100.7.7", "10.96.0.1")
    ),
    "tailscale-exit-node": Host(
        script=f"{TAILSCALE} ip route add default {VIA_VPN} table 52; ip route add throw 192.168.1.0/24 table 52",
        remote=(INTERNET, "10.100.0.5"),
    ),
    "rule-for-a-network": Host(
        script=f"ip route add default {VIA_VPN} table 7; ip rule add to 10.96.0.0/16 table 7", remote=("10.96.0.1",)
    ),
    "iptables-drops": Host(script=IPTABLES),
    "iptables-drops-on-a-server": Host(script=IPTABLES, options=("--listen", "0.0.0.0:6443")),
    "nftables-drops": Host(script=NFTABLES, cause="nftables chain inet filter input"),
    "resolver-on-loopback": Host(resolver="127.0.0.53"),
    "resolver-on-all-addresses": Host(resolver="0.0.0.0"),
    "proxy-variables": Host(
        environment={
            spelling: CLOSED_PROXY
            for name in ("http_proxy", "https_proxy", "all_proxy")
            for spelling in (name, name.upper())
        }
    ),
    "no-default-route": Host(script="ip route delete default", remote=()),
    "no-ipv6": Host(script="sysctl -qw net.ipv6.conf.all.disable_ipv6=1 net.ipv6.conf.default.disable_ipv6=1"),
    **{
        f"{name}-{time}-up": Host(servers=servers, servers_start_first=time == "before")
        for name, servers in {**{name: (name,) for name in SERVERS}, "all-servers": tuple(SERVERS)}.items()
        for time in ("before", "after")
    },
}
CASES = [(name, runtime) for name in HOSTS for runtime in ("process", "docker")]
COMMON_CASES = [
    ("office-in-the-service-range", "process"),
    ("tailscale-exit-node", "docker"),
    ("all-servers-after-up", "process"),
]
