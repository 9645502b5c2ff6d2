"""Answers DNS queries for names in the cluster as CoreDNS does (Kubernetes DNS specification 1.1.0). Pure."""

import ipaddress
from collections.abc import Iterable, Sequence

from dns.rcode import Rcode
from dns.rdatatype import RdataType

from orchestrator.network.dns.messages import ADDRESS_TYPES, TTL_SECONDS, Question, Record, Reply
from orchestrator.network.dns.names import NameNotFound, Target, find_targets, list_reverse_names
from orchestrator.network.dns.zone import Zone, find_custom_host

VERSION = "1.1.0"
MAX_ALIASES = 8
"""The maximum length of a CNAME chain that is followed. A longer chain is probably a loop."""
TOTAL_WEIGHT = 100
"""The targets of a name share this weight in their SRV records."""


def resolve_question(question: Question, zone: Zone, domain: str, aliases: int = 0) -> Reply | None:
    """The reply to a question; None if the name is outside the cluster and must be forwarded.

    ``aliases`` is the number of CNAMEs that have led to the question.
    """
    owner, qtype = question
    name = owner.lower()
    reply = Reply(question)
    if (targets := find_custom_host(zone.hosts, name, (domain, *zone.forwarded_zones))) is not None:
        reply.answers.extend(_resolve_custom_name(owner, targets, qtype))
    elif _is_in_domain(name, domain):
        try:
            _add_cluster_records(reply, name.removesuffix(domain).split(".")[:-1], zone, domain, aliases)
        except NameNotFound:
            reply.code = Rcode.NXDOMAIN
        if not reply.answers:
            reply.authority.append(_build_soa_record(domain))
    elif qtype == RdataType.PTR and (names := list_reverse_names(name, zone)):
        reply.answers.extend(Record(owner, RdataType.PTR, f"{target}.{domain}") for target in names)
    else:
        return None
    return reply


def _is_in_domain(name: str, domain: str) -> bool:
    return name == domain or name.endswith(f".{domain}")


def _resolve_custom_name(owner: str, targets: Sequence[str], qtype: RdataType) -> list[Record]:
    try:
        return build_address_records(owner, [str(ipaddress.ip_address(target)) for target in targets], qtype)
    except ValueError:
        return [Record(owner, RdataType.CNAME, targets[0])]


def _add_cluster_records(reply: Reply, labels: list[str], zone: Zone, domain: str, aliases: int) -> None:
    """Add the records of a name in the cluster's domain. ``labels`` are the parts of the name before that domain."""
    owner, qtype = reply.question
    if labels == ["dns-version"]:
        if qtype == RdataType.TXT:
            reply.answers.append(Record(owner, RdataType.TXT, VERSION))
        return
    targets = find_targets(labels, zone)
    addresses = [target for target in targets if not target.is_alias]
    if qtype == RdataType.SOA and not labels:
        reply.answers.append(_build_soa_record(domain))
    elif qtype == RdataType.SRV:
        _add_srv_records(reply, addresses, domain)
    elif addresses and qtype in ADDRESS_TYPES:
        reply.answers.extend(build_address_records(owner, (target.address for target in addresses), qtype))
    elif targets and not addresses:
        reply.answers.extend(_resolve_alias(reply, targets[0].address, zone, domain, aliases))


def _resolve_alias(reply: Reply, target: str, zone: Zone, domain: str, aliases: int) -> list[Record]:
    """The CNAME record. A target in the cluster adds its addresses; if it has none, there are no records."""
    qtype, alias = reply.question.type, Record(reply.question.name, RdataType.CNAME, target)
    if qtype not in (*ADDRESS_TYPES, RdataType.CNAME) or aliases == MAX_ALIASES:
        return []
    if qtype == RdataType.CNAME or not _is_in_domain(target, domain):
        return [alias]
    target_reply = resolve_question(Question(target, qtype), zone, domain, aliases + 1)
    return [alias, *target_reply.answers] if target_reply is not None and target_reply.answers else []


def _add_srv_records(reply: Reply, targets: Sequence[Target], domain: str) -> None:
    """Add an SRV record for each name and port, and the addresses of those names as additional records."""
    usable = [target for target in targets if target.port is not None]
    for name, port in dict.fromkeys((target.name, target.port) for target in usable):
        weight = max(1, TOTAL_WEIGHT // len(targets))
        reply.answers.append(Record(reply.question.name, RdataType.SRV, f"0 {weight} {port} {name}.{domain}"))
    for name, address in dict.fromkeys((target.name, target.address) for target in usable):
        reply.additional.extend(build_address_records(f"{name}.{domain}", [address], RdataType.ANY))


def build_address_records(owner: str, addresses: Iterable[str], qtype: RdataType) -> list[Record]:
    records = []
    for address in dict.fromkeys(addresses):
        record_type = RdataType.AAAA if ":" in address else RdataType.A
        if qtype in (RdataType.ANY, record_type):
            records.append(Record(owner, record_type, address))
    return records


def _build_soa_record(domain: str) -> Record:
    return Record(domain, RdataType.SOA, f"ns.dns.{domain} hostmaster.{domain} 1 7200 1800 86400 {TTL_SECONDS}")
