"""Reads and changes a kubeconfig file that kubectl and other commands may change at the same time."""

import copy
import fcntl
import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from orchestrator.daemon.kubeconfig_entries import SECTIONS, Object
from orchestrator.private_files import create_private_directory, write_private_file

LOCK_SECONDS = 5.0
"""kubectl holds its lock for milliseconds, so a lock that stays this long was left by a killed process."""
POLL_SECONDS = 0.02


class KubeconfigFileError(Exception):
    """A kubeconfig cannot be read or written. The message names the file and the cause."""


def read_document(path: Path) -> Object:
    """The content of a kubeconfig; {} if the file is missing or empty. Raises ``KubeconfigFileError``."""
    try:
        document = _parse_document(path.read_text())
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise KubeconfigFileError(f"cannot read {path}: {error.strerror}") from error
    except ValueError as error:
        raise KubeconfigFileError(f"{path} is not a kubeconfig: {' '.join(str(error).split())}") from error
    if not isinstance(document, dict) or not all(_is_valid_section(document, section) for section in SECTIONS):
        raise KubeconfigFileError(f"{path} is not a kubeconfig: expected lists of named clusters, users and contexts")
    return document


@contextmanager
def edit_document(path: Path) -> Iterator[Object]:
    """Lock and read a kubeconfig, and write it atomically if the caller has changed it. Raises ``KubeconfigFileError``.

    The file keeps its format and its mode, and a symbolic link stays a link.
    """
    try:
        create_private_directory(path.resolve().parent)
        with _lock_file(path):
            original = read_document(path)
            document = copy.deepcopy(original)
            yield document
            if document != original:
                _write_document(path.resolve(), document, has_new_user=_count_users(document) > _count_users(original))
    except OSError as error:
        raise KubeconfigFileError(f"cannot write {path}: {error.strerror}") from error


def _count_users(document: Object) -> int:
    return len(document.get("users") or ())


def _write_document(path: Path, document: Object, *, has_new_user: bool) -> None:
    """Write the file. A file that gains a private key becomes readable only by its owner."""
    if path.exists() and not path.is_file():
        raise KubeconfigFileError(f"cannot write {path}: it is not a regular file")
    if path.exists() and path.read_bytes().startswith(b"{"):
        text = json.dumps(document, indent=2) + "\n"
    else:
        import yaml

        from orchestrator.api.codec.yamlwriter import KubernetesDumper

        text = yaml.dump(document, Dumper=KubernetesDumper, sort_keys=False, allow_unicode=True)
    mode = path.stat().st_mode & 0o777 if path.exists() and not has_new_user else 0o600
    write_private_file(path, text.encode(), mode=mode)


def _parse_document(text: str) -> Any:
    with suppress(ValueError):
        return json.loads(text)
    from orchestrator.api.files.manifests import parse_documents

    documents = [document for document in parse_documents(text) if document is not None]
    if len(documents) > 1:
        raise ValueError("it has several YAML documents, and kubectl reads only the first")
    return documents[0] if documents else {}


def _is_valid_section(document: Object, section: str) -> bool:
    entries = document.get(section) or []
    return isinstance(entries, list) and all(
        isinstance(entry, dict)
        and isinstance(entry.get("name"), str)
        and isinstance(entry.get(SECTIONS[section]) or {}, dict)
        for entry in entries
    )


@contextmanager
def _lock_file(path: Path) -> Iterator[None]:
    """Exclude other Podium processes by a lock on the directory, and kubectl by its lock file."""
    directory, lock_path = os.open(path.resolve().parent, os.O_RDONLY), Path(f"{path}.lock")
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        deadline = time.monotonic() + LOCK_SECONDS
        while not _create_lock_file(lock_path) and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
        try:
            yield
        finally:
            lock_path.unlink(missing_ok=True)
    finally:
        os.close(directory)


def _create_lock_file(path: Path) -> bool:
    try:
        path.touch(mode=0o600, exist_ok=False)
    except FileExistsError:
        return False
    return True
