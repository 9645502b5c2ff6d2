"""Rewrites links of a proxied backend, so that they lead through the proxy again. Pure.

A link to another host or with a relative path stays as it is. A link with an absolute path gets the path of the
``proxy`` subresource in front. In HTML this applies to the attributes that contain a URL.
"""

import html
import zlib
from typing import NamedTuple
from urllib.parse import urlsplit

from orchestrator.apiserver.streaming.markup import find_url_spans

MAX_HTML_BYTES = 1024 * 1024
"""Larger documents are passed on unchanged, because a document is rewritten in memory."""
WINDOW_BITS = {"gzip": 31, "deflate": 15}
"""zlib's parameter for each content encoding that can be rewritten."""


class LinkRewriter(NamedTuple):
    """Rewrites links for one proxied backend. ``prefix`` is the URL path up to and including ``/proxy``. The hosts
    include the port, unless it is the default."""

    prefix: str
    backend_host: str
    client_host: str

    def rewrite_url(self, url: str) -> str:
        """The URL as the client has to request it."""
        try:
            parts = urlsplit(url)
        except ValueError:
            return url
        if parts.netloc not in ("", self.backend_host, self.client_host) or not parts.path.startswith("/"):
            return url
        path = parts.path if parts.path.startswith(self.prefix) else self.prefix + parts.path
        if parts.netloc and parts.netloc == self.client_host:
            return parts._replace(path=path).geturl()
        return parts._replace(scheme="", netloc="", path=path).geturl()

    def rewrite_html(self, text: str) -> str:
        """An HTML document with its links rewritten; everything else stays as it is."""
        chunks, copied_until = [], 0
        for start, end in find_url_spans(text):
            before = html.unescape(text[start:end])
            after = self.rewrite_url(before)
            if after != before:
                chunks += [text[copied_until:start], html.escape(after)]
                copied_until = end
        return "".join([*chunks, text[copied_until:]])

    def rewrite_body(self, data: bytes, encoding: str) -> bytes:
        """Rewrite the links in a response body, which may be compressed. Returns it unchanged if it cannot be decoded
        or is too large."""
        bits = WINDOW_BITS.get(encoding)
        if bits is None:
            return self._rewrite_bytes(data) if encoding in ("", "identity") else data
        inflater = zlib.decompressobj(bits)
        try:
            plain = inflater.decompress(data, MAX_HTML_BYTES)
        except zlib.error:
            return data
        if not inflater.eof:
            return data
        deflater = zlib.compressobj(wbits=bits)
        return deflater.compress(self._rewrite_bytes(plain)) + deflater.flush()

    def _rewrite_bytes(self, data: bytes) -> bytes:
        """Rewrite the links in an undecoded document. Markup is ASCII in all usual encodings, so Latin-1 keeps the
        other bytes."""
        return self.rewrite_html(data.decode("latin-1")).encode("latin-1", "xmlcharrefreplace")
