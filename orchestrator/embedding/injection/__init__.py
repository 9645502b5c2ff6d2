"""Fault injection: puts the faults of ``embedding.faults`` into effect.

In reading order: ``injector`` (``cluster.faults``) with ``fault_validation`` and ``fault_delegation``,
``faulty_cluster`` (the cluster whose parts can fail), ``links`` (between clients and the API server) with
``active_faults``, ``client_faults`` and ``link_transport``, ``disk``, ``delayed_watcher``, ``control_routes`` (time and
faults as HTTPS routes), ``relay`` and ``worker_faults`` (the faults of worker processes).
"""
