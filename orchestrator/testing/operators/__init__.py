"""Runs a kopf operator in the process of a test, for ``beside.kopf``.

In reading order:

- ``loading`` (imports the operator anew for each test, and collects its handlers)
- ``imports`` (which modules belong to the operator), ``metrics`` (the global state of prometheus_client)
- ``running`` (its login, settings and event loop), ``exceptions`` (notices about its handlers)
"""
