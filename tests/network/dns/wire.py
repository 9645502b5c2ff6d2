"""Asks a DNS server, and reads its replies with dnspython's own parser."""

import dns.exception
import dns.query
from dns.message import from_wire, make_query
from dns.rdatatype import RdataType


def list_answers(reply):
    return [str(rdata) for rrset in reply.answer for rdata in rrset]


def ask_server(server, name, record_type="A", **options):
    """The reply to a datagram that the server can answer at once."""
    data, sent = make_query(name, record_type, **options).to_wire(), []
    server.answer_datagram(*server.resolve_locally(data), data, sent.append)
    return from_wire(sent[0])


def query_server(address, name, *, tcp=False, timeout=2):
    """The IPv4 addresses that the server at ``address`` gives for the name."""
    try:
        reply = (dns.query.tcp if tcp else dns.query.udp)(make_query(name, "A"), address, timeout)
    except dns.exception.Timeout as error:
        raise TimeoutError(f"{address} did not answer") from error
    return [str(rdata) for rrset in reply.answer if rrset.rdtype == RdataType.A for rdata in rrset]
