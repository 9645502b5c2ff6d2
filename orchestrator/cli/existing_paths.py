"""Finds the files of an existing cluster that a relative ``dataDir`` or ``encryptionKeys`` no longer leads to.

These paths start at the configuration file. Earlier releases started them at the working directory.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path

from orchestrator.cli import last_start
from orchestrator.cluster.config import resolve_path
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon.datadir import DataDirContents, DataDirKind, inspect_data_dir
from orchestrator.daemon.encryption_key import read_key_record
from orchestrator.private_files import write_private_file

WORKING_DIR_SUFFIX = ".working-dir"
"""The file beside a configuration file with the directory at which an earlier release started its ``dataDir``."""


def find_data_dir(text: str, config_file: Path) -> Path:
    """The directory for the setting ``dataDir``. Tells the user if a relative path leads to no cluster."""
    expected = resolve_path(text, config_file.parent)
    if Path(text).expanduser().is_absolute():
        return expected
    is_new = inspect_data_dir(expected).kind is DataDirKind.EMPTY
    known_dirs = (Path.cwd(), *_read_working_dir(config_file))
    usual_dirs = (*config_file.resolve().parents, Path.home()) if is_new else ()
    for working_dir in (*known_dirs, *usual_dirs):
        earlier = resolve_path(text, working_dir)
        if earlier.resolve() == expected.resolve() or inspect_data_dir(earlier).kind is DataDirKind.EMPTY:
            continue
        if _was_started_with(earlier, config_file, default=working_dir in known_dirs):
            _remember_working_dir(config_file, working_dir)
            _warn_of_other_path("dataDir", earlier, expected)
            return earlier
    if is_new:
        _print_once(
            f"podium: dataDir means {expected}, which holds no cluster yet; if an earlier release has started this "
            "configuration in another working directory, write that cluster's absolute path into the setting"
        )
    return expected


def _read_working_dir(config_file: Path) -> list[Path]:
    """The working directory in which the configuration's cluster was found before, if any."""
    try:
        return [Path(os.fsdecode(Path(f"{config_file}{WORKING_DIR_SUFFIX}").read_bytes()))]
    except OSError:
        return []


def _remember_working_dir(config_file: Path, working_dir: Path) -> None:
    if _read_working_dir(config_file) != [working_dir]:
        with suppress(OSError):  # The warning asks for an absolute path anyway.
            write_private_file(Path(f"{config_file}{WORKING_DIR_SUFFIX}"), os.fsencode(working_dir))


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
        _warn_of_other_path("encryptionKeys", earlier, expected)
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


def _was_started_with(data_dir: Path, config_file: Path, *, default: bool) -> bool:
    if not os.path.exists(data_dir / last_start.FILE):
        return default  # The first release did not remember its options.
    last_file = last_start.load_absolute_options(data_dir).get("config")
    return last_file is not None and Path(last_file).resolve() == config_file.resolve()


def _has_same_content(first: Path, second: Path) -> bool:
    try:
        return first.samefile(second) or first.read_bytes() == second.read_bytes()
    except OSError:
        return False


def _warn_of_other_path(setting: str, used: Path, expected: Path) -> None:
    _print_once(
        f"podium: {setting} means {expected}, but the cluster keeps using {used}; write that path into the setting"
    )


@cache
def _print_once(message: str) -> None:
    print(message, file=sys.stderr)
