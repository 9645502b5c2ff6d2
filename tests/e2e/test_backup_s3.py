"""Backups in a real S3 server: SeaweedFS, whose program ``weed`` must be on the PATH."""

import json
import os
import shutil
import subprocess
import tempfile

import pytest

from orchestrator.cluster.host.ports import find_free_ports
from tests.cli.backup.harness import SECRET, create_keys, original, podium, read_keys  # noqa: F401
from tests.e2e.binaries import skip_unavailable
from tests.e2e.s3_credentials import CREDENTIALS, isolate_sdk
from tests.support.polling import block_until

boto3 = pytest.importorskip("boto3")
botocore_errors = pytest.importorskip("botocore.exceptions")
pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

PORT_FLAGS = [f"-{server}.port{suffix}" for server in ("master", "volume", "filer", "s3") for suffix in ("", ".grpc")]


@pytest.fixture(scope="module")
def endpoint():
    """Start a server with the bucket ``backups``. The AWS SDK sees only this server and its credentials."""
    if shutil.which("weed") is None:
        skip_unavailable("needs SeaweedFS, such as the package seaweedfs of conda-forge")
    ports = dict(zip(PORT_FLAGS, find_free_ports(len(PORT_FLAGS)), strict=True))
    url = f"http://127.0.0.1:{ports['-s3.port']}"
    with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        isolate_sdk(patch, url)
        with open(f"{folder}/s3.json", "w") as file:
            json.dump({"identities": [{"name": "test", "credentials": [CREDENTIALS], "actions": ["Admin"]}]}, file)
        flags = ["-ip=127.0.0.1", f"-dir={folder}", "-s3", f"-s3.config={folder}/s3.json", "-s3.port.iceberg=0"]
        flags += ["-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32"]
        flags += [f"-{server}.localSocket={folder}/{server}.sock" for server in ("filer", "s3")]
        command = ["weed", "server", *flags, *(f"{flag}={port}" for flag, port in ports.items())]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
            try:
                create_bucket(url)
                yield url
            finally:
                server.kill()


def create_bucket(url):
    client = boto3.Session().client("s3", endpoint_url=url)
    errors = (botocore_errors.BotoCoreError, botocore_errors.ClientError)
    block_until(lambda: client.create_bucket(Bucket="backups"), timeout_seconds=120, description="S3", retry_on=errors)
    client.close()


def test_encrypted_backups_are_rotated_in_a_bucket_and_restored_from_it(endpoint, podium, original, tmp_path):  # noqa: F811
    create_keys(original)
    content = os.urandom(20 << 20)  # large enough for a multipart upload
    (original / "claims/data/large").write_bytes(content)
    server, key = ("--s3-endpoint", endpoint), ("--encryption-key", tmp_path / "key")
    for _ in range(3):
        podium("backup", "create", "s3://backups/home", "--volumes", "--keep", 2, *key, *server, "--data-dir", original)
    _, *rows = podium("backup", "list", "s3://backups/home/", "--data-dir", original).splitlines()
    assert len(rows) == 2
    podium("backup", "restore", rows[-1].split()[-1], *key, *server, "--data-dir", tmp_path / "copy")
    assert (read_keys(tmp_path / "copy"), (tmp_path / "copy/claims/data/large").read_bytes()) == ([SECRET], content)


def test_errors_of_the_server_get_one_sentence(endpoint, podium, original, tmp_path, monkeypatch):  # noqa: F811
    create_keys(original)

    def run_failing(*arguments, data_dir=original):
        (line,) = podium("backup", *arguments, "--data-dir", data_dir, code=1).splitlines()
        return line

    assert "cannot download s3://" in run_failing("restore", "s3://backups/absent.tar.gz", data_dir=tmp_path / "copy")
    assert "NoSuchBucket" in run_failing("list", "s3://absent")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    assert "SignatureDoesNotMatch" in run_failing("create", "s3://backups/one.tar.gz", "--unencrypted")
