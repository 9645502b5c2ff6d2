"""Serves the files of the web page. They hold no data of the cluster, so they need no login."""

from __future__ import annotations

import gzip
import hashlib
from dataclasses import dataclass
from functools import cache
from pathlib import Path

FOLDER = Path(__file__).with_name("site")
ROOT = "/ui"
TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
    ".txt": "text/plain; charset=utf-8",
}
HEADERS = {
    "Content-Security-Policy": "; ".join(
        (
            "default-src 'none'",
            "script-src 'self'",
            "style-src 'self' 'unsafe-inline'",  # the editor and the terminal insert style elements
            "img-src 'self' data:",
            "connect-src 'self'",
            "base-uri 'none'",
            "form-action 'none'",
            "frame-ancestors 'none'",
        )
    ),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
}
FOREVER = "public, max-age=31536000, immutable"
"""The Cache-Control header for ``assets/``, whose file names change with their contents."""


@dataclass(frozen=True, slots=True)
class Page:
    body: bytes
    packed: bytes
    """``body``, compressed with gzip."""
    type: str
    tag: str
    lasting: bool


@cache
def files() -> dict[str, Path]:
    """The served files by their path below ``ROOT``. A request names one of them, never a path of the file system."""
    return {path.relative_to(FOLDER).as_posix(): path for path in FOLDER.rglob("*") if path.suffix in TYPES}


@cache
def page(path: str) -> Page | None:
    """The file for a request path. A path without a file is a client-side route, and gets ``index.html``."""
    name = path.removeprefix(ROOT).strip("/")
    found = files().get(name)
    if found is None:
        return None if name.startswith("assets/") or not files() else page(f"{ROOT}/index.html")
    body = found.read_bytes()
    tag = hashlib.sha256(body).hexdigest()[:32]
    return Page(body, gzip.compress(body, 6, mtime=0), TYPES[found.suffix], tag, name.startswith("assets/"))
