"""Scheduler plugins of installed distributions: found by entry point, imported when the profiles are built."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from importlib.metadata import entry_points
from typing import Any

ENTRY_POINTS = "podium.scheduler.plugins"

PluginLoaders = Mapping[str, Callable[[], Any]]
"""Plugin name -> function that loads its class."""


def find_installed_plugins() -> PluginLoaders:
    """All installed plugins, sorted by name. The entry point must have the name of its plugin."""
    entries = sorted(entry_points(group=ENTRY_POINTS), key=lambda entry: entry.name)
    return {entry.name: entry.load for entry in entries}
