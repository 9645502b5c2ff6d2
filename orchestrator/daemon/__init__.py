"""The long-lived process of a cluster, ``python -m orchestrator.daemon``; ``podium up`` starts it.

In reading order: ``process`` (runs the daemon from start to signal), ``datadir`` (the data directory, and the record by
which commands find a running daemon), ``lifecycle`` (steps of the start) with ``runtime_choice`` and ``systemd``,
``named_clusters``, ``api_port`` (keeps the port stable), ``kubeconfig_files`` (the
kubeconfig and its copies) with ``kubeconfig_entries`` and ``kubeconfig_editing``, ``progress``, ``backup_scheduler``,
``encryption_key`` (which clusters use which key file),
``member`` (the steps of a member), ``succession`` (stops a server that its cluster has left behind),
``predecessors`` (reports former members that still run),
``restarts`` (a new run while the pods keep running),
``worker`` (sets up a worker process), ``joining/`` (a
node of a cluster on another machine), ``memory/`` (the memory policy),
``manifests/`` (applies manifest files). Next: ``orchestrator.cluster``, which defines
the settings and creates the components.

``setting_changes`` and ``service_range_gate`` refuse settings that would break the existing cluster.
``joined_nodes`` tells whether other daemons rely on its Service range.
``start_failures`` explains a failed start, and ``health_publisher`` keeps the record's degradations current.

``log/`` decides what the daemon's log says, and ``logger`` writes the lines to ``log_file``.
"""
