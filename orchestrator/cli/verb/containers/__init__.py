"""The verbs that connect to running containers.

In reading order: ``logs`` with ``daemon_log`` and ``export``, ``exec``, ``attach``, ``cp``, ``port_forward``.
"""
