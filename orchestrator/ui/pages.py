"""Serves the files of the web page. They hold no data of the cluster, so they need no login."""

import gzip
import hashlib
from dataclasses import dataclass
from functools import cache
from pathlib import Path

SITE_DIR = Path(__file__).with_name("site")
ROOT = "/ui"
CONTENT_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
    ".txt": "text/plain; charset=utf-8",
}
SECURITY_HEADERS = {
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
CACHE_FOREVER = "public, max-age=31536000, immutable"
"""The Cache-Control header for ``assets/``, whose file names change with their contents."""


@dataclass(frozen=True, slots=True)
class StaticFile:
    body: bytes
    gzipped: bytes
    """``body``, compressed with gzip."""
    type: str
    etag: str
    immutable: bool


@cache
def list_site_files() -> dict[str, Path]:
    """The served files by their path below ``ROOT``. A request names one of them, never a path of the file system."""
    return {path.relative_to(SITE_DIR).as_posix(): path for path in SITE_DIR.rglob("*") if path.suffix in CONTENT_TYPES}


@cache
def load_static_file(path: str) -> StaticFile | None:
    """The file for a request path. A path without a file is a client-side route, and gets ``index.html``."""
    name = path.removeprefix(ROOT).strip("/")
    file = list_site_files().get(name)
    if file is None:
        return None if name.startswith("assets/") or not list_site_files() else load_static_file(f"{ROOT}/index.html")
    body = file.read_bytes()
    tag = hashlib.sha256(body).hexdigest()[:32]
    return StaticFile(
        body, gzip.compress(body, 6, mtime=0), CONTENT_TYPES[file.suffix], tag, name.startswith("assets/")
    )
