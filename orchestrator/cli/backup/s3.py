"""Keeps archives in S3-compatible storage. Credentials and region come from the AWS SDK's usual sources."""

import hashlib
import tempfile
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

import boto3
from boto3.exceptions import Boto3Error
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.folder import StoredArchive
from orchestrator.cluster.backup_policy import S3_SCHEME

CLIENT_CONFIG = Config(
    connect_timeout=10,
    retries={"mode": "standard"},
    # Many S3-compatible servers reject the newer checksums, so uploads have Content-MD5 instead.
    request_checksum_calculation="when_required",
    response_checksum_validation="when_required",
)
UPLOAD_CONFIG = TransferConfig(preferred_transfer_client="classic")
"""The SDK's other client does not call the handlers of events."""
DIRECTORY_BUCKET_SUFFIX = "--x-s3"
"""The directory buckets of AWS support neither Object Lock nor Content-MD5."""
CHUNK_BYTES = 1 << 20


def add_content_md5(params: dict[str, Any], **_: Any) -> None:
    """Add the checksum without which a bucket with Object Lock refuses an object or a part of an object."""
    body, digest = params["body"], hashlib.md5(usedforsecurity=False)
    start = body.tell()
    while chunk := body.read(CHUNK_BYTES):
        digest.update(chunk)
    body.seek(start)
    params["headers"]["Content-MD5"] = b64encode(digest.digest()).decode()


class S3Folder:
    """The objects directly below ``s3://BUCKET/PREFIX``."""

    def __init__(self, url: str, endpoint: str) -> None:
        self._bucket, _, prefix = url.removeprefix(S3_SCHEME).partition("/")
        self._prefix = f"{prefix.strip('/')}/".lstrip("/")
        try:
            self._client = boto3.Session().client("s3", endpoint_url=endpoint or None, config=CLIENT_CONFIG)
        except (ValueError, BotoCoreError) as error:
            raise BackupError(f"cannot use {url}: {error}") from error
        if not self._bucket.endswith(DIRECTORY_BUCKET_SUFFIX):
            for operation in ("PutObject", "UploadPart"):
                self._client.meta.events.register(f"before-call.s3.{operation}", add_content_md5)

    def format_location(self, name: str) -> str:
        return f"{S3_SCHEME}{self._bucket}/{self._prefix}{name}"

    def list_files(self) -> list[StoredArchive]:
        paginator = self._client.get_paginator("list_objects_v2")
        with self._translate_errors("list", ""):
            return [
                StoredArchive(entry["LastModified"].timestamp(), entry["Key"].removeprefix(self._prefix), entry["Size"])
                for page in paginator.paginate(Bucket=self._bucket, Prefix=self._prefix, Delimiter="/")
                for entry in page.get("Contents", ())
            ]

    @contextmanager
    def open_reader(self, name: str, scratch: Path) -> Iterator[IO[bytes]]:
        with tempfile.TemporaryFile(dir=scratch) as file:
            with self._translate_errors("download", name):
                self._client.download_fileobj(self._bucket, self._prefix + name, file)
            file.seek(0)
            yield file

    @contextmanager
    def open_writer(self, name: str, data_dir: Path) -> Iterator[IO[bytes]]:
        with tempfile.TemporaryFile(dir=data_dir) as file:
            yield file
            file.seek(0)
            with self._translate_errors("upload", name):
                self._client.upload_fileobj(file, self._bucket, self._prefix + name, Config=UPLOAD_CONFIG)

    def delete_file(self, name: str) -> None:
        with self._translate_errors("delete", name):
            self._client.delete_object(Bucket=self._bucket, Key=self._prefix + name)

    @contextmanager
    def _translate_errors(self, verb: str, name: str) -> Iterator[None]:
        try:
            yield
        except (Boto3Error, BotoCoreError, ClientError) as error:
            raise BackupError(f"cannot {verb} {self.format_location(name)}: {' '.join(str(error).split())}") from error
