"""The forms of a ``Cluster`` for code that does not run on its event loop. They are all derived from ``Cluster``.

In reading order: ``portal`` (runs a call on the cluster's loop), ``forwarding`` (a proxy for any object on that loop),
``members`` (generated: the members of ``Cluster`` and ``Faults`` with their blocking types).

Used by ``orchestrator.embedding.blocking`` and by the fixtures of ``orchestrator.testing``.
"""
