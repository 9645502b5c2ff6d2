"""Scheduler plugins of installed distributions: found by entry point, imported when the profiles are built."""

import os
import sys
from collections.abc import Callable, Hashable, Mapping
from functools import lru_cache
from importlib.metadata import EntryPoint, entry_points
from typing import Any

ENTRY_POINTS = "podium.scheduler.plugins"

PluginLoaders = Mapping[str, Callable[[], Any]]
"""Plugin name -> function that loads its class."""


def find_installed_plugins() -> PluginLoaders:
    """All installed plugins, sorted by name. The entry point must have the name of its plugin."""
    import_state = (*map(id, sys.meta_path), *map(_read_path_version, sys.path))
    return {entry.name: entry.load for entry in _scan_distributions(import_state)}


@lru_cache(maxsize=1)
def _scan_distributions(import_state: Hashable) -> list[EntryPoint]:
    """A scan reads a file of every distribution, so it is repeated only when ``import_state`` changes."""
    return sorted(entry_points(group=ENTRY_POINTS), key=lambda entry: entry.name)


def _read_path_version(path: str) -> Hashable:
    """A value that changes only when a distribution is installed in ``path`` or removed from it."""
    try:
        with os.scandir(os.path.abspath(path)) as entries:
            metadata_folders = [entry for entry in entries if entry.name.endswith((".dist-info", ".egg-info"))]
        return frozenset([(folder.path, folder.stat().st_mtime_ns) for folder in metadata_folders])
    except OSError:
        return path
