"""Protects an existing cluster whose files a relative ``dataDir`` or ``encryptionKeys`` no longer leads to.

These paths start at the configuration file. Earlier releases started them at the working directory.
"""

import os
import sys
from functools import cache
from pathlib import Path

from orchestrator.cli import last_start
from orchestrator.cluster.config import resolve_path
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon.datadir import DataDirContents, DataDirKind, inspect_data_dir
from orchestrator.daemon.encryption_key import read_key_record

WORKING_DIR_SUFFIX = ".working-dir"
"""The file beside a configuration file with the directory at which an earlier release started its ``dataDir``."""


def resolve_data_dir(text: str, config_file: Path) -> Path:
    """The directory for the setting ``dataDir``. Raises ``ConfigError`` if the file's cluster is in another one."""
    expected, note = resolve_path(text, config_file.parent), Path(f"{config_file}{WORKING_DIR_SUFFIX}")
    earlier = resolve_path(text, Path(os.fsdecode(note.read_bytes())) if note.is_file() else Path.cwd())
    if earlier.resolve() != expected.resolve() and _was_started_with(earlier, config_file):
        raise ConfigError("dataDir", f"it means {expected}, but the cluster is in {earlier}; write that path instead")
    return expected


def find_key_file(text: str, folder: Path, contents: DataDirContents) -> Path:
    """The file for the setting ``encryptionKeys``, which may not exist yet.

    Raises ``ConfigError`` instead of returning a missing file for a cluster that may already have a key elsewhere.
    """
    setting, expected = Path(text).expanduser(), resolve_path(text, folder)
    if setting.is_absolute() or contents.kind is DataDirKind.EMPTY:
        return expected
    last_path = _read_last_key_path(contents)
    if last_path == "":
        return expected
    earlier = Path(last_path or setting).absolute()
    names = tuple(part for part in setting.parts if part != "..")
    if earlier.parts[-len(names) :] == names and os.path.isfile(earlier) and not _has_same_content(earlier, expected):
        _warn_of_other_key(earlier, expected)
        return earlier
    if not os.path.exists(expected):
        origin = f"has used {last_path}" if last_path else "may have its key in the directory of an earlier `podium up`"
        raise ConfigError(
            "encryptionKeys",
            f"{expected} does not exist, and the cluster {origin}; move the key file there or give its absolute path, "
            f"or create a first key with `podium store rotate {expected}`",
        )
    return expected


def _read_last_key_path(contents: DataDirContents) -> str | None:
    for record in contents.find_running_daemons().values():
        if record.settings:
            return str(record.settings.get("encryptionKeys", ""))
    return next((path for path in map(read_key_record, contents.daemon_dirs) if path is not None), None)


def _was_started_with(data_dir: Path, config_file: Path) -> bool:
    if not os.path.exists(data_dir / last_start.FILE):  # The first release did not remember its options.
        return inspect_data_dir(data_dir).kind is not DataDirKind.EMPTY
    last_file = last_start.load_absolute_options(data_dir).get("config")
    return last_file is not None and Path(last_file).resolve() == config_file.resolve()


def _has_same_content(first: Path, second: Path) -> bool:
    try:
        return first.samefile(second) or first.read_bytes() == second.read_bytes()
    except OSError:
        return False


@cache
def _warn_of_other_key(used: Path, expected: Path) -> None:
    advice = "write that path into the setting"
    print(f"podium: encryptionKeys means {expected}, but the cluster keeps using {used}; {advice}", file=sys.stderr)
