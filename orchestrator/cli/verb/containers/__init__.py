"""The verbs that connect to running containers.

In reading order: ``logs``, ``exec``, ``attach``, ``cp``, ``port_forward``.
"""
