"""The benchmark of reconciliation: this process runs the cluster, and another one the client that uses it.

``podium bench reconcile`` calls ``measure``, which runs one ``cell`` (size and scenario) and records what it costs:
``cpu_profile`` splits the CPU time by component, ``memory_census`` the memory. ``client_process`` is the client:
``scenarios`` apply ``objects`` through its ``session``, ``pod_tracker`` follows each pod, and ``recount`` checks the
final state independently. Called by ``cli``.
"""
