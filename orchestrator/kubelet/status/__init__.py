"""Computes the status of pods and writes it to the API server.

In reading order: ``pod_status`` with ``phase``, ``container_status`` and ``conditions`` (all pure),
``writer``.
"""
