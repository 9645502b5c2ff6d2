"""URLs (``url``)."""

from urllib.parse import SplitResult, parse_qs, quote, urlsplit

import msgspec

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.types import URL
from orchestrator.api.cel.values import TYPES


class Url(msgspec.Struct, frozen=True):
    text: str

    @property
    def parts(self) -> SplitResult:
        return urlsplit(self.text)

    @property
    def host(self) -> str:
        return self.parts.netloc.rpartition("@")[2]


TYPES[Url] = URL


def split_request_uri(text: str) -> SplitResult:
    """Splits an absolute URI or an absolute path. Raises ValueError."""
    if not text:
        raise ValueError('parse "": empty url')
    if any(character < " " or character == "\x7f" for character in text):
        raise ValueError(f'parse "{text}": net/url: invalid control character in URL')
    parts = urlsplit(text)
    _ = parts.port
    if not text.startswith("/") and not parts.scheme:
        raise ValueError(f'parse "{text}": invalid URI for request')
    return parts


def _is_url(text: str) -> bool:
    try:
        split_request_uri(text)
    except ValueError:
        return False
    return True


def _parse_url(text: str) -> Url:
    try:
        split_request_uri(text)
    except ValueError as error:
        raise EvaluationError(f"URL parse error during conversion from string: {error}") from error
    return Url(text)


def _get_hostname(url: Url) -> str:
    host = url.host
    return host[1:].partition("]")[0] if host.startswith("[") else host.partition(":")[0]


URLS = (
    declare_function("isURL", "is_url_string", "string -> bool", _is_url),
    declare_function("url", "string_to_url", "string -> url", _parse_url),
    declare_method("getScheme", "url_get_scheme", "url -> string", lambda url: url.parts.scheme),
    declare_method("getHost", "url_get_host", "url -> string", lambda url: url.host),
    declare_method("getHostname", "url_get_hostname", "url -> string", _get_hostname),
    declare_method(
        "getPort", "url_get_port", "url -> string", lambda url: url.host.rpartition("]")[2].partition(":")[2]
    ),
    declare_method(
        "getEscapedPath",
        "url_get_escaped_path",
        "url -> string",
        lambda url: quote(url.parts.path, safe="/%:@!$&'()*+,;=~-._"),
    ),
    declare_method(
        "getQuery",
        "url_get_query",
        "url -> map(string,list(string))",
        lambda url: parse_qs(url.parts.query, keep_blank_values=True),
    ),
)
