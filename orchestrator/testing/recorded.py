"""Restores the dump of a real cluster in an embedded cluster, or replays its audit log.

This module is the public import path of ``orchestrator.embedding.forks.recorded``.
"""

from orchestrator.embedding.forks.recorded import AuditedWrite, Skipped, audited, load, replay, restore

__all__ = ["AuditedWrite", "Skipped", "audited", "load", "replay", "restore"]
