"""Finds the key directories in a data directory."""

from pathlib import Path

from orchestrator.daemon import datadir


def list_key_folders(contents: datadir.DataDirContents) -> list[Path]:
    """The key directories of all daemons, and that from which a group of members founds further members."""
    folders = dict.fromkeys(folder / "pki" for folder in (*contents.daemon_dirs, contents.path))
    return [folder for folder in folders if folder.is_dir()]
