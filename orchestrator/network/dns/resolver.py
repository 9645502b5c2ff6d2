"""Answers DNS queries for names in the cluster (Kubernetes DNS-Based Service Discovery 1.1.0). Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterable, Sequence

from dnslib import AAAA, CNAME, PTR, QTYPE, RCODE, RR, SOA, SRV, TXT, A, DNSRecord

from orchestrator.network.dns.zone import Zone, ZoneEndpoint, ZonePort, ZoneService, find_custom_host

TTL_SECONDS = 5
VERSION = "1.1.0"
MAX_UDP_BYTES = 512
"""Maximum size of a reply over UDP for clients that state none (RFC 1035)."""
EDNS_BYTES = 1232
"""Maximum size of any reply over UDP: it passes every link without fragmentation."""

Records = list[RR]


class NameNotFound(Exception):
    """The name does not exist: NXDOMAIN."""


def resolve_query(query: DNSRecord, zone: Zone, domain: str) -> DNSRecord | None:
    """The reply to a query; None if the name is outside the cluster and must be forwarded."""
    question = query.q
    name = str(question.qname).rstrip(".").lower()
    reply = query.reply(ra=1, aa=1)
    if (targets := find_custom_host(zone.hosts, name, (domain, *zone.forwarded_zones))) is not None:
        reply.add_answer(*_resolve_custom_name(name, targets, QTYPE[question.qtype]))
        return reply
    try:
        if name == domain or name.endswith(f".{domain}"):
            labels = name[: -len(domain)].rstrip(".").split(".") if name != domain else []
            records = _resolve_cluster_name(labels, name, QTYPE[question.qtype], zone, domain)
        else:
            ptr_records = _resolve_reverse_name(name, zone, domain)
            if ptr_records is None:
                return None
            records = [record for record in ptr_records if question.qtype in (QTYPE.PTR, QTYPE.ANY)]
    except NameNotFound:
        reply.header.rcode = RCODE.NXDOMAIN
        records = []
    for record in records:
        reply.add_answer(record)
    if not records:
        reply.add_auth(_soa_record(domain))
    return reply


def pack_for_udp(query: DNSRecord, reply: DNSRecord) -> bytes:
    """The encoded reply, truncated to the size that the client accepts over UDP."""
    packed: bytes = reply.pack()
    if len(packed) <= max_udp_reply_size(query):
        return packed
    truncated: bytes = reply.truncate().pack()
    return truncated


def max_udp_reply_size(query: DNSRecord) -> int:
    for record in query.ar:
        if record.rtype == QTYPE.OPT:
            return max(MAX_UDP_BYTES, min(int(record.edns_len), EDNS_BYTES))
    return MAX_UDP_BYTES


def _resolve_custom_name(name: str, targets: Sequence[str], qtype: str) -> Records:
    try:
        return _address_records(name, [str(ipaddress.ip_address(target)) for target in targets], qtype)
    except ValueError:
        return [_make_record(name, CNAME(targets[0]))]


def _resolve_cluster_name(labels: list[str], name: str, qtype: str, zone: Zone, domain: str) -> Records:
    """The records for a name in the cluster's domain. ``labels`` are the parts of the name before that domain."""
    if labels == ["dns-version"]:
        return [_make_record(name, TXT(VERSION))] if qtype in ("TXT", "ANY") else []
    if not labels or labels in (["svc"], ["pod"]):
        return []
    kind_of_name, *sublabels = reversed(labels)
    if not sublabels or kind_of_name not in ("svc", "pod"):
        raise NameNotFound(name)
    namespace, *rest = sublabels
    if kind_of_name == "pod":
        return _resolve_pod_name(rest, name, qtype)
    if not rest:
        if zone.has_namespace(namespace):
            return []
        raise NameNotFound(name)
    service = zone.get_service(namespace, rest[0])
    if service is None:
        raise NameNotFound(name)
    return _resolve_service_name(service, rest[1:], name, qtype, zone, domain)


def _resolve_pod_name(rest: list[str], name: str, qtype: str) -> Records:
    if len(rest) != 1:
        raise NameNotFound(name)
    is_ipv4 = rest[0].count("-") == 3 and "--" not in rest[0]
    try:
        address = str(ipaddress.ip_address(rest[0].replace("-", "." if is_ipv4 else ":")))
    except ValueError:
        raise NameNotFound(name) from None
    return _address_records(name, [address], qtype)


def _resolve_service_name(
    service: ZoneService, sublabels: list[str], name: str, qtype: str, zone: Zone, domain: str
) -> Records:
    """The records for a Service's name or a subdomain of it. ``sublabels`` has the subdomain's labels in reverse
    order."""
    if service.external_name:
        if sublabels:
            raise NameNotFound(name)
        return [_make_record(name, CNAME(service.external_name))]
    endpoints = [] if service.addresses else zone.list_endpoints(service)
    if not sublabels:
        if qtype == "SRV":
            return _all_srv_records(service, endpoints, name, domain)
        return _address_records(name, service.addresses or [endpoint.address for endpoint in endpoints], qtype)
    if len(sublabels) == 2 and sublabels[0] in ("_tcp", "_udp", "_sctp"):
        return _resolve_named_port(service, endpoints, sublabels, name, qtype, domain)
    if len(sublabels) == 1:
        addresses = [endpoint.address for endpoint in endpoints if endpoint.label == sublabels[0]]
        if addresses:
            return _address_records(name, addresses, qtype)
    raise NameNotFound(name)


def _resolve_named_port(
    service: ZoneService, endpoints: list[ZoneEndpoint], sublabels: list[str], name: str, qtype: str, domain: str
) -> Records:
    protocol, port_name = sublabels[0].lstrip("_").upper(), sublabels[1].removeprefix("_")
    if not sublabels[1].startswith("_"):
        raise NameNotFound(name)

    def is_requested_port(port: ZonePort) -> bool:
        return port.name == port_name and port.protocol == protocol

    records = _srv_records(service, endpoints, name, domain, is_requested_port)
    if not records:
        raise NameNotFound(name)
    return records if qtype in ("SRV", "ANY") else []


def _all_srv_records(service: ZoneService, endpoints: list[ZoneEndpoint], name: str, domain: str) -> Records:
    return _srv_records(service, endpoints, name, domain, lambda port: True)


def _srv_records(
    service: ZoneService, endpoints: list[ZoneEndpoint], name: str, domain: str, port_filter: Callable[[ZonePort], bool]
) -> Records:
    target = f"{service.name}.{service.namespace}.svc.{domain}"
    if service.addresses:
        return [_make_record(name, SRV(0, 100, port.number, target)) for port in service.ports if port_filter(port)]
    targets = (
        (port.number, f"{endpoint.label}.{target}")
        for endpoint in endpoints
        for port in endpoint.ports
        if port_filter(port)
    )  # A dual-stack pod with a host name yields the same target twice, so duplicates are removed below.
    return [_make_record(name, SRV(0, 100, number, host)) for number, host in dict.fromkeys(targets)]


def _resolve_reverse_name(name: str, zone: Zone, domain: str) -> Records | None:
    """The PTR records of a ClusterIP; None if the address is not one."""
    if name.endswith(".in-addr.arpa"):
        address = ".".join(reversed(name.removesuffix(".in-addr.arpa").split(".")))
    elif name.endswith(".ip6.arpa"):
        address = _ipv6_from_hex("".join(reversed(name.removesuffix(".ip6.arpa").split("."))))
    else:
        return None
    services = zone.services_with_address(address)
    if not services:
        return None
    return [_make_record(name, PTR(f"{service.name}.{service.namespace}.svc.{domain}")) for service in services]


def _ipv6_from_hex(text: str) -> str:
    """The IPv6 address with these 32 hexadecimal digits; "" if the digits are not valid."""
    try:
        return str(ipaddress.IPv6Address(bytes.fromhex(text)))
    except ValueError:
        return ""


def _address_records(name: str, addresses: Iterable[str], qtype: str) -> Records:
    records = []
    for address in addresses:
        is_ipv6 = ":" in address
        if qtype in ("ANY", "AAAA" if is_ipv6 else "A"):
            records.append(_make_record(name, AAAA(address) if is_ipv6 else A(address)))
    return records


def _make_record(name: str, data: A | AAAA | CNAME | PTR | SRV | TXT) -> RR:
    return RR(name, getattr(QTYPE, type(data).__name__), rdata=data, ttl=TTL_SECONDS)


def _soa_record(domain: str) -> RR:
    times = (1, 7200, 1800, 86400, TTL_SECONDS)
    return RR(domain, QTYPE.SOA, rdata=SOA(f"ns.dns.{domain}", f"hostmaster.{domain}", times), ttl=TTL_SECONDS)
