"""A factory of kubelets for each container runtime. ``cluster.nodes.factory`` chooses among them.

In reading order: ``services``, ``simulated``, ``host`` (what the real runtimes share), ``process``, ``docker``
and ``cri``.
"""
