"""Notices that the state of a cluster has gone back, and begins a new incarnation then.

In reading order:

- ``record``: what a data directory remembers about its cluster outside ``store`` and ``pki``
- ``gate``: begins a new incarnation in the store before the API server starts
- ``ownership``: refuses a daemon whose etcd holds another cluster
- ``fence``: keeps members of different incarnations from connecting
- ``machines``: remembers the nodes that the state may lose, and reports volume directories that it does not know

``docs/designs/0004-incarnations.md`` explains the design. Next: ``daemon.succession``.
"""
