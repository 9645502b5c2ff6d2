"""Backups at destinations that restrict what may be done: Object Lock, upload-only credentials, protected files."""

import hashlib
import os
import tarfile
import threading
from base64 import b64encode
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from io import BytesIO
from urllib.parse import parse_qs, urlsplit

import pytest

from orchestrator.cluster.backup_policy import RETENTION_WARNING
from tests.cli.backup.harness import create_keys, original, podium  # noqa: F401
from tests.e2e.s3_credentials import isolate_sdk

pytestmark = pytest.mark.slow


class LockedUploadOnlyBucket(BaseHTTPRequestHandler):
    """Accepts only uploads with a correct Content-MD5 and without the newer checksums."""

    protocol_version = "HTTP/1.1"

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        has_newer_checksum = any(name.lower().startswith(("x-amz-checksum", "x-amz-trailer")) for name in self.headers)
        if has_newer_checksum or self.headers["Content-MD5"] != b64encode(hashlib.md5(body).digest()).decode():
            self.reply(400, b"<Error><Code>InvalidRequest</Code></Error>")
            return
        self.server.parts[int(parse_qs(urlsplit(self.path).query).get("partNumber", [0])[0])] = body
        self.reply(200, b"")

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(200, b"<Result><UploadId>1</UploadId></Result>")

    def do_GET(self):
        self.reply(403, b"<Error><Code>AccessDenied</Code></Error>")

    def do_DELETE(self):
        self.do_GET()

    def reply(self, code, body):
        self.send_response(code)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


@pytest.fixture
def uploaded_parts(monkeypatch):
    with ThreadingHTTPServer(("127.0.0.1", 0), LockedUploadOnlyBucket) as server:
        server.parts = {}
        isolate_sdk(monkeypatch, f"http://127.0.0.1:{server.server_port}")
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server.parts
        server.shutdown()
        thread.join()


@pytest.mark.parametrize(("size", "part_numbers"), [(100, [0]), (9 << 20, [1, 2])])
def test_a_locked_upload_only_bucket_gets_the_backup(uploaded_parts, podium, original, size, part_numbers):  # noqa: F811
    create_keys(original)
    content = os.urandom(size)
    (original / "claims/data/file").write_bytes(content)
    output = podium(
        "backup", "create", "s3://locked/home", "--unencrypted", "--volumes", "--keep", 2, "--data-dir", original
    )
    assert f"{RETENTION_WARNING}: cannot list s3://locked/home/" in output
    assert sorted(uploaded_parts) == part_numbers
    with tarfile.open(fileobj=BytesIO(b"".join(map(uploaded_parts.get, part_numbers)))) as archive:
        assert archive.extractfile("claims/data/file").read() == content


def test_keys_reach_a_bucket_only_encrypted(uploaded_parts, podium, original, tmp_path):  # noqa: F811
    create_keys(original)
    assert "--unencrypted" in podium("backup", "create", "s3://locked/home", "--data-dir", original, code=1)
    assert uploaded_parts == {}
    podium("backup", "create", "s3://locked/home", "--encryption-key", tmp_path / "key", "--data-dir", original)
    assert uploaded_parts[0].startswith(b"age-encryption.org/")


def test_an_archive_that_cannot_be_deleted_is_a_warning_and_older_archives_are_deleted(podium, original):  # noqa: F811
    create_keys(original)
    for _ in range(2):
        podium("backup", "create", "--keep", 2, "--data-dir", original)
    oldest, protected = sorted((original / "backups").iterdir())
    protected.unlink()
    protected.mkdir()
    assert RETENTION_WARNING in podium("backup", "create", "--keep", 1, "--data-dir", original)
    assert (oldest.exists(), len(os.listdir(original / "backups"))) == (False, 2)
