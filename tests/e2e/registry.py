"""A registry on this machine with one small image, which only a user with a password may pull."""

import base64
import gzip
import hashlib
import io
import json
import tarfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BUSYBOX = Path("/bin/busybox")
USER, PASSWORD = "me", "secret"
MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
ERROR_CODES = {404: "MANIFEST_UNKNOWN", 429: "TOOMANYREQUESTS"}


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def build_image(author: str) -> tuple[bytes, dict[str, bytes]]:
    """The manifest and the blobs by digest."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        tar.add(BUSYBOX, "bin/busybox")
        link = tarfile.TarInfo("bin/sleep")
        link.type, link.linkname = tarfile.SYMTYPE, "busybox"
        tar.addfile(link)
        tar.addfile(tarfile.TarInfo(f"author-{author}"))  # An engine does not download a layer that it already has.
    layer = gzip.compress(buffer.getvalue(), 1)
    config = json.dumps(
        {
            "architecture": "amd64",
            "author": author,
            "os": "linux",
            "config": {"Env": ["PATH=/bin"]},
            "rootfs": {"type": "layers", "diff_ids": [digest(buffer.getvalue())]},
        }
    ).encode()
    kinds = ("container.image.v1+json", "image.rootfs.diff.tar.gzip")
    parts = [
        {"mediaType": f"application/vnd.docker.{kind}", "size": len(data), "digest": digest(data)}
        for kind, data in zip(kinds, (config, layer), strict=True)
    ]
    manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "config": parts[0], "layers": parts[1:]}
    return json.dumps(manifest).encode(), {digest(config): config, digest(layer): layer}


@contextmanager
def serve_registry(
    author: str = "", failures: Sequence[int] = (), full_speed: threading.Event | None = None
) -> Iterator[str]:
    """Serve the image under every name. Yields the host and port. Another ``author`` gives it another id.

    While ``failures`` is not empty, its last entry is the status of the responses for manifests.
    Until ``full_speed`` is set, responses are sent at about 5 KB/s.
    """
    manifest, blobs = build_image(author)
    allowed = f"Basic {base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}"

    class Handler(BaseHTTPRequestHandler):
        default_request_version = "HTTP/1.0"  # containerd gives up TLS only after an error with a status line.

        def do_HEAD(self) -> None:
            self._answer(body=False)

        def do_GET(self) -> None:
            self._answer(body=True)

        def _answer(self, *, body: bool) -> None:
            if failures and "/manifests/" in self.path:
                code = ERROR_CODES.get(failures[-1], "UNKNOWN")
                errors = {"errors": [{"code": code, "message": code.lower().replace("_", " ")}]}
                self._send(failures[-1], json.dumps(errors).encode(), "application/json", body=body)
            elif self.headers.get("Authorization") != allowed:
                self._send(401, b"{}", "application/json", body=body)
            elif "/manifests/" in self.path:
                self._send(200, manifest, MANIFEST, body=body)
            elif "/blobs/" in self.path:
                self._send(200, blobs[self.path.rpartition("/")[2]], "application/octet-stream", body=body)
            else:
                self._send(200, b"{}", "application/json", body=body)

        def _send(self, code: int, data: bytes, kind: str, *, body: bool) -> None:
            self.send_response(code)
            headers = {"Content-Type": kind, "Content-Length": str(len(data)), "Docker-Content-Digest": digest(data)}
            if code == 401:
                headers["WWW-Authenticate"] = 'Basic realm="test"'
            if code == 429:
                headers["Retry-After"] = "0"  # Without this header, Podman retries for minutes.
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            remaining = memoryview(data if body else b"")
            while remaining and full_speed is not None and not full_speed.wait(0.2):
                remaining = remaining[self.wfile.write(remaining[:1024]) :]
            self.wfile.write(remaining)

        def log_message(self, format: str, *args: object) -> None:
            """Tests print nothing."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()
