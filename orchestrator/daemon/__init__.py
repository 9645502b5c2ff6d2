"""The long-lived process of a cluster, ``python -m orchestrator.daemon``; ``podium up`` starts it.

In reading order: ``process`` (runs the daemon from start to signal), ``datadir`` (the data directory, and the record by
which commands find a running daemon), ``kubeconfig_files`` (the kubeconfig and its copies),
``logger``, ``progress``, ``worker`` (sets up a worker process), ``joining/`` (a
node of a cluster on another machine), ``memory/`` (the memory policy). Next: ``orchestrator.cluster``, which defines
the settings and creates the components.
"""
