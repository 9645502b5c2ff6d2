"""Decides which hostPaths below ``/var/log`` belong to a node. All others are the machine's. Blocking.

Earlier releases also gave the node every name that the machine's ``/var/log`` lacked. Those names are recorded once,
so that no directory that appears later, on the machine or in the node, moves a volume.
"""

import os
from pathlib import Path

import msgspec

from orchestrator.kubelet.logs.directory import CONTAINERS, PODS
from orchestrator.kubelet.state_file import load_state, save_state

MACHINE_LOGS = Path("/var/log")
RECORD_FILE = "log-paths.json"
"""Lies beside the node's log directory, to which pods can write."""


class LegacyNames(msgspec.Struct):
    names: list[str] = []


def is_pod_log_path(path: Path) -> bool:
    """Whether a hostPath shows logs of the node's pods."""
    return path == MACHINE_LOGS or _get_first_name(path) in (PODS.name, CONTAINERS.name)


def translate_host_path(path: Path, root: Path) -> Path | None:
    """The place of a hostPath in the node's log directory ``root``; None if the path is the machine's."""
    name = _get_first_name(path)
    if is_pod_log_path(path) or (name and name in _read_legacy_names(root)):
        return root / path.relative_to(MACHINE_LOGS)
    return None


def record_legacy_names(root: Path) -> None:
    """Record what an earlier release has put into ``root``, unless that has been done. Raises ``OSError``."""
    if not (file := root.with_name(RECORD_FILE)).exists():
        save_state(LegacyNames(_read_legacy_names(root)), file)


def _read_legacy_names(root: Path) -> list[str]:
    if (file := root.with_name(RECORD_FILE)).exists():
        return load_state(LegacyNames, file).names
    return sorted(entry.name for entry in root.glob("*") if _is_legacy_entry(entry))


def _is_legacy_entry(entry: Path) -> bool:
    """If the machine has the same name, its files win. An empty entry of the node is then only a mount point."""
    machine_path = MACHINE_LOGS / entry.name
    if is_pod_log_path(machine_path) or not entry.name.isprintable():
        return False
    return not os.path.lexists(machine_path) or (_is_empty(machine_path) and not _is_empty(entry))


def _is_empty(path: Path) -> bool:
    try:
        return not (any(path.iterdir()) if path.is_dir() else path.stat().st_size)
    except OSError:
        return False


def _get_first_name(path: Path) -> str:
    """The name that follows ``/var/log``; empty if the path is not below that directory."""
    return path.parts[len(MACHINE_LOGS.parts)] if MACHINE_LOGS in path.parents and ".." not in path.parts else ""
