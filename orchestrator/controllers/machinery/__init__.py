"""The paths from which controllers of earlier releases import what ``watches`` and ``reconcile`` return.

New code imports these names from ``orchestrator.controllers``.
"""
