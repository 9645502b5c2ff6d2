"""Computes the status of pods and writes it to the API server.

In reading order: ``build_pod_status`` with ``phase``, ``build_container_status`` and ``conditions`` (all pure),
``writer``.
"""
