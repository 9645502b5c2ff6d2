"""Continue tokens of paged lists. They contain the start key of the next page and the revision of the list.

The format is Kubernetes' own: ``{"v":"meta.k8s.io/v1","rv":N,"start":"..."}`` in base64url without padding.
"""

import base64
import binascii
import string
from dataclasses import dataclass

import orjson

from orchestrator.apimachinery import errors

TOKEN_VERSION = "meta.k8s.io/v1"


ALPHABET = frozenset(string.ascii_letters + string.digits + "-_")


@dataclass(frozen=True, slots=True)
class PagePosition:
    """The next page: ``after`` is the last key already returned, ``revision`` the one to read.

    Revision -1 means the current one, in a token that continues an expired list inconsistently.
    """

    revision: int
    after: str


def encode_continue_token(revision: int, last_key: str, prefix: str) -> str:
    """The continue token for the keys after ``last_key``."""
    start = last_key.removeprefix(prefix) + "\0"
    text = orjson.dumps({"v": TOKEN_VERSION, "rv": revision, "start": start})
    return base64.urlsafe_b64encode(text).rstrip(b"=").decode()


def decode_continue_token(token: str, prefix: str) -> PagePosition:
    """Decode a continue token. Raises a BadRequest ``StatusError`` if it is invalid."""
    try:
        fields = orjson.loads(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))
    except (ValueError, binascii.Error) as error:
        raise errors.bad_request(
            f"invalid continue token: continue key is not valid: {_describe_malformed_token(token)}"
        ) from error
    if not isinstance(fields, dict) or fields.get("v") != TOKEN_VERSION:
        raise errors.bad_request(
            "invalid continue token: continue key is not valid: server does not recognize this encoded version"
        )
    revision, start = fields.get("rv"), fields.get("start")
    if not isinstance(revision, int) or revision == 0 or revision >= 2**63:
        raise errors.bad_request(
            "invalid continue token: continue key is not valid: "
            "incorrect encoded start resourceVersion (version meta.k8s.io/v1)"
        )
    if not isinstance(start, str) or not start:
        raise errors.bad_request(
            "invalid continue token: continue key is not valid: encoded start key empty (version meta.k8s.io/v1)"
        )
    if ".." in start.split("/"):
        raise errors.bad_request(f"invalid continue token: continue key is not valid: {start}")
    return PagePosition(revision, prefix + start.removesuffix("\0"))


def _describe_malformed_token(token: str) -> str:
    """The message of Go's decoders for a token that is not base64 or does not contain JSON."""
    for position, character in enumerate(token):
        if character not in ALPHABET:
            return f"illegal base64 data at input byte {position}"
    try:
        first = base64.urlsafe_b64decode(token + "=" * (-len(token) % 4))[:1]
    except binascii.Error:
        return f"illegal base64 data at input byte {len(token) - 1}"
    if first in (b"{", b""):
        return "unexpected end of JSON input"
    first_character = first.decode("latin-1")
    first_character = first_character if first_character.isprintable() else f"\\u{ord(first_character):04x}"
    return f"invalid character '{first_character}' looking for beginning of value"
