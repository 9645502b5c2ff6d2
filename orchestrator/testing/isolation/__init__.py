"""Keeps code under test away from every cluster but the test's.

In reading order:

- ``environment`` (the variables of a program under test)
- ``defaults`` (the default configuration of the client libraries in this process)
- ``blocking`` (those defaults for a test that has a cluster but no kubeconfig)
- ``patching`` (changes a library when it is imported, and hides the service account of a pod), which ``startup/``
  loads in Python subprocesses
- ``request_guard`` (refuses the requests of clients that were configured before the test), ``held_clients`` (finds
  such clients in an operator's modules)
"""
