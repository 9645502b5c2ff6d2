"""The verbs that connect to running containers.

In reading order: ``logs`` with ``daemon_log``, ``exec``, ``attach``, ``cp``, ``port_forward``.
"""
