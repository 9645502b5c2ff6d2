"""Answers some system calls of a container in place of the kernel, to make up for namespaces that its pod lacks.

Runs in the shim, and may import only the modules that ``shim`` may import. In reading order:

- ``filters`` (selects the calls), ``calls`` (one waiting call), ``interceptor`` (passes each call to its handler)
- Without a network namespace: ``ports`` (keeps servers on the pod's address) with ``sockets``, and ``exposure`` (finds
  the servers that could not be kept there)
- Without a mount namespace: ``local_ipc`` (a ``/dev/shm`` and Unix sockets that belong to the pod), and
  ``attributes`` (protects the modes, owners and times of other files)
"""
