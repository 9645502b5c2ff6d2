"""Restores the dump of a real cluster in an embedded cluster, or replays its audit log.

This module is the public import path of ``orchestrator.embedding.forks.recorded``.
"""

from actors.deprecation.modules import deprecate_names
from orchestrator.embedding.forks.recorded import AuditedWrite, Skipped, audited, load, replay, restore

deprecate_names(__name__, Act="AuditedWrite")

__all__ = ["Act", "AuditedWrite", "Skipped", "audited", "load", "replay", "restore"]  # noqa: F822
