"""A program's access to containers, on every runtime and without an HTTPS port.

In reading order: ``targets`` (which pod and port an object stands for), ``sessions`` (logs and commands),
``port_forward`` (a local port). Called by ``verbs``. Next: ``orchestrator.kubelet.streaming``.
"""
