"""Reproducible runs, and the replay of recorded objects and requests."""

from orchestrator.testing import Recording, recorded, run

__all__ = ["Recording", "recorded", "run"]
