"""Applies the setting ``hostPaths``, by which a path of a node stands for another path of the machine. Pure."""

from collections.abc import Sequence
from pathlib import Path

from orchestrator.kubelet.settings import PathMapping


def find_mapping(mappings: Sequence[PathMapping], path: str) -> PathMapping | None:
    """The mapping with the longest node path that contains ``path``."""
    matches = (mapping for mapping in mappings if Path(path).is_relative_to(mapping.node_path))
    return max(matches, key=lambda mapping: len(Path(mapping.node_path).parts), default=None)


def map_node_path(mappings: Sequence[PathMapping], path: str) -> str:
    """The place of a node's path on the machine."""
    mapping = find_mapping(mappings, path)
    return path if mapping is None else str(mapping.machine_path / Path(path).relative_to(mapping.node_path))
