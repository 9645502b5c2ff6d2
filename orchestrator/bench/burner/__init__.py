"""Runs kube-burner job files against any cluster, for ``podium bench run`` and ``podium bench compare``.

In reading order:

- ``job_file`` (reads and checks a file), ``templates`` (Go templates), ``plan`` (renders every object before the run)
- ``api`` (requests and discovery), ``readiness`` (when an object is ready), ``watcher`` (when each change arrived)
- ``job`` (sends the requests of one job and waits), ``churn`` (what to replace), ``cleanup`` (deletes objects),
  ``selected_objects`` (waits for an operator's children)
- ``latency`` (percentiles and thresholds), ``results`` (the records of the JSON report), ``report`` (text and HTML)
- ``processes`` (operators and their CPU time), ``own_cluster`` and ``cluster_process`` (the temporary cluster),
  ``actor_cpu`` (its CPU time by actor), ``operator_start`` (when the operators watch their kinds),
  ``operator_requests`` (what they send), ``operator_logs`` (what they print), ``operators`` (runs them all),
  ``operator_costs`` (at rest and in a restart), ``waste`` (what they should fix first)
- ``run`` (one whole run), ``metrics`` (the figures that can be compared)
"""
