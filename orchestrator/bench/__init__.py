"""The benchmarks. Each runs the cluster in one process, and the client that uses the cluster in another process.

``podium bench run`` calls ``burner/``, and ``podium bench compare`` also ``comparison``. All benchmarks share
``served_cluster`` (the cluster), ``child_process`` (the other process), ``failure`` (their error), and ``machine`` and
``charts`` (parts of reports).

``podium bench reconcile`` calls ``measure``, which runs one ``cell`` (size and scenario) and records what it costs:
``cpu_profile`` splits the CPU time by component, ``memory_census`` the memory. ``client_process`` is the client:
``scenarios`` apply ``objects`` through its ``session``, ``pod_tracker`` follows each pod, and ``recount`` checks the
final state independently. Called by ``cli``.

``traces/`` plays a CSV file of pods in virtual time, for ``podium simulate --trace``.
"""
