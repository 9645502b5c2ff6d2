"""Questions and replies as plain values, and their conversion from and to DNS messages with dnspython. Pure.

dnspython parses and encodes the names and the data of records. Its ``Message`` takes three times as long for a query,
so this module uses that class only for other servers' replies.
"""

import io
import struct
from bisect import bisect
from functools import lru_cache
from itertools import accumulate
from typing import Any, NamedTuple

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rdata
import dns.rdataclass
import dns.wire
import msgspec
from dns.rcode import Rcode
from dns.rdatatype import RdataType

TTL_SECONDS = 5
MAX_UDP_BYTES = 512
"""Maximum size of a reply over UDP for clients that state none (RFC 1035)."""
EDNS_BYTES = 1232
"""Maximum size of any reply over UDP: it passes every link without fragmentation."""
MAX_TCP_BYTES = 65_535
MAX_QUERY_BYTES = 4_096
MAX_QUERY_RECORDS = 8
"""The most questions and records in a query. Parsing each of them can follow hundreds of compression pointers."""
MAX_CACHED_RECORDS = 8_192
HEADER = struct.Struct("!6H")
"""The ID, the flags, and the numbers of questions, answers, authority records and additional records."""
QUESTION_FIELDS = "!HH"
"""The type and the class, which follow the name."""
RECORD_FIELDS = "!HHIH"
"""The type, the class, the TTL and the length of the data, which follow the owner."""
QUESTION_POINTER = (0xC000 | HEADER.size).to_bytes(2)
"""The compressed form of the question's name (RFC 1035, section 4.1.4)."""
ADDRESS_TYPES = (RdataType.A, RdataType.AAAA)
OPCODE_MASK = 0x7800
ECHOED_FLAGS = int(OPCODE_MASK | dns.flags.RD | dns.flags.AD | dns.flags.CD)
FAILURE_FLAGS = int(dns.flags.QR | dns.flags.RA)
ANSWER_FLAGS = int(FAILURE_FLAGS | dns.flags.AA)


class Question(NamedTuple):
    name: str
    """Without the final dot, and in the case that the client has used."""
    type: RdataType


class Record(NamedTuple):
    owner: str
    type: RdataType
    data: str
    """The text that a zone file would have. Names need no final dot."""
    ttl: int = TTL_SECONDS


class Query(NamedTuple):
    question: Question
    encoded_question: bytes
    id: int
    flags: int
    max_udp_reply_bytes: int


class Reply(msgspec.Struct):
    question: Question
    code: Rcode = Rcode.NOERROR
    answers: list[Record] = []
    authority: list[Record] = []
    additional: list[Record] = []


def parse_query(data: bytes) -> Query | None:
    """Parse a client's message. Return None if the message is too large, malformed or not a query."""
    try:
        return _read_query(dns.wire.Parser(data)) if len(data) <= MAX_QUERY_BYTES else None
    except dns.exception.DNSException:
        return None


def _read_query(parser: dns.wire.Parser) -> Query | None:
    query_id, flags, question_count, *record_counts = parser.get_struct(HEADER.format)
    if flags & dns.flags.QR or not question_count or question_count + sum(record_counts) > MAX_QUERY_RECORDS:
        return None
    questions: list[tuple[Any, ...]] = [
        (parser.get_name(decompress=True), *parser.get_struct(QUESTION_FIELDS)) for _ in range(question_count)
    ]
    max_reply_bytes = MAX_UDP_BYTES
    for _ in range(sum(record_counts)):
        parser.get_name(decompress=True)
        record_type, record_class, _, length = parser.get_struct(RECORD_FIELDS)
        parser.get_bytes(length)
        if record_type == RdataType.OPT:  # The class of this record holds the size that the client accepts (RFC 6891).
            max_reply_bytes = max(MAX_UDP_BYTES, min(record_class, EDNS_BYTES))
    name, question_type, question_class = questions[0]
    question = Question(name.to_text(omit_final_dot=True), RdataType(question_type))
    encoded_question = name.to_wire() + struct.pack(QUESTION_FIELDS, question_type, question_class)
    return Query(question, encoded_question, query_id, flags, max_reply_bytes)


def encode_question(question: Question) -> bytes:
    return dns.message.make_query(question.name, question.type).to_wire()


def parse_answers(data: bytes) -> list[Record]:
    """Return the answers in another server's reply. A malformed reply has no answers."""
    try:
        message = dns.message.from_wire(data, ignore_trailing=True, one_rr_per_rrset=True)
    except dns.exception.DNSException, ValueError:
        return []
    return [
        Record(rrset.name.to_text(omit_final_dot=True), rrset.rdtype, rdata.to_text(), rrset.ttl)
        for rrset in message.answer
        if rrset.rdclass == dns.rdataclass.IN
        for rdata in rrset
    ]


def encode_reply(query: Query, reply: Reply, max_bytes: int) -> bytes:
    """Encode the reply. If it is too large, it loses its optional records, and then as many answers as necessary."""
    flags = query.flags & ECHOED_FLAGS | (FAILURE_FLAGS if reply.code == Rcode.SERVFAIL else ANSWER_FLAGS) | reply.code
    answers = [_encode_record(record, query.question.name) for record in reply.answers]
    additional = [_encode_record(record, query.question.name) for record in reply.additional]
    # Missing names rarely repeat, so compressing against them would only fill the cache.
    authority = [_encode_record(record, "") for record in reply.authority]
    free_bytes = max_bytes - HEADER.size - len(query.encoded_question)
    if sum(map(len, answers + authority + additional)) > free_bytes:
        authority, additional = [], []
        del answers[bisect(list(accumulate(map(len, answers))), free_bytes) :]
        if len(answers) < len(reply.answers):
            flags |= dns.flags.TC
    header = HEADER.pack(query.id, flags, 1, len(answers), len(authority), len(additional))
    return b"".join([header, query.encoded_question, *answers, *authority, *additional])


def _encode_record(record: Record, question_name: str) -> bytes:
    owner = QUESTION_POINTER if record.owner == question_name else _encode_owner(record.owner, question_name)
    return owner + _encode_record_data(record.type, record.data, record.ttl)


@lru_cache(MAX_CACHED_RECORDS)
def _encode_owner(owner: str, question_name: str) -> bytes:
    """Encode a name, with a pointer in place of the suffix that it shares with the question."""
    message = io.BytesIO()
    offsets: dns.name.CompressType = {}
    message.seek(HEADER.size)
    if question_name.islower():  # A pointer would give the owner the case that the client has used.
        dns.name.from_text(question_name).to_wire(message, offsets)
    start = message.tell()
    dns.name.from_text(owner).to_wire(message, offsets)
    return message.getvalue()[start:]


@lru_cache(MAX_CACHED_RECORDS)
def _encode_record_data(record_type: RdataType, text: str, ttl: int) -> bytes:
    data = dns.rdata.from_text(dns.rdataclass.IN, record_type, text, dns.name.root, relativize=False).to_wire() or b""
    return struct.pack(RECORD_FIELDS, record_type, dns.rdataclass.IN, ttl, len(data)) + data
