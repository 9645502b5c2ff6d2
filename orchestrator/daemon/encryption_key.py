"""Remembers which file has a cluster's encryption keys, and which clusters use a key file that Podium has created.

Several clusters can share a key file, and their Secrets are lost with the file. ``FILE.clusters`` therefore lists their
data directories, one on each line. A key file without such a list belongs to the user and is never deleted.
"""

import os
from contextlib import suppress
from pathlib import Path

from orchestrator.private_files import create_private_directory, open_private_file, write_private_file

RECORD_FILE = "encryption-key-path"
"""The file in a data directory with the path of the key file of the last start. It is empty if there was none."""
USERS_SUFFIX = ".clusters"


def read_key_record(data_dir: Path) -> str | None:
    """The path of the last start's key file; "" if there was none, and None if no start has recorded that."""
    try:
        return os.fsdecode((data_dir / RECORD_FILE).read_bytes())
    except OSError:
        return None


def record_key_file(data_dir: Path, key_file: Path | None) -> None:
    if read_key_record(data_dir) != str(key_file or ""):
        with suppress(OSError):  # A full disk must not prevent the start.
            write_private_file(data_dir / RECORD_FILE, os.fsencode(key_file or ""))


def register_key_user(key_file: Path, data_dir: Path) -> None:
    """Add ``data_dir`` to the users of a key file that Podium has created or is about to create. Raises ``OSError``."""
    users, own_line = _read_users(key_file), os.fsencode(data_dir.resolve())
    if own_line not in users and (users or not key_file.exists()):
        create_private_directory(key_file.parent)
        with open(_get_users_path(key_file), "ab", opener=open_private_file) as file:
            file.write(own_line + b"\n")


def release_key_file(key_file: Path, data_dirs: list[Path]) -> str:
    """Delete the key file if Podium has created it and only ``data_dirs`` use it. Raises ``OSError``.

    Returns why the file is kept, or "" if the file is gone.
    """
    users, leaving = _read_users(key_file), {os.fsencode(data_dir.resolve()) for data_dir in data_dirs}
    if not users:
        return "Podium cannot tell who else uses the file" if key_file.exists() else ""
    if others := [user for user in users if user not in leaving]:
        write_private_file(_get_users_path(key_file), b"".join(user + b"\n" for user in others))
        return f"the cluster in {os.fsdecode(others[0])} has used the file too"
    key_file.unlink(missing_ok=True)
    _get_users_path(key_file).unlink()
    return ""


def _read_users(key_file: Path) -> list[bytes]:
    try:
        return _get_users_path(key_file).read_bytes().splitlines()
    except FileNotFoundError:
        return []


def _get_users_path(key_file: Path) -> Path:
    return key_file.with_name(key_file.name + USERS_SUFFIX)
