"""``podium explore``: repeats a scenario with one fault at a time, and compares the results with those without faults.

In reading order:

- ``scenario`` (what the user gives), ``search`` (the good runs, then the plans), ``report`` and ``page`` (the results)
- the setup: ``sources`` (manifests, kustomizations and charts), ``installation``, ``deployment/``, and ``errors``
- pure: ``records`` (what a run is told and reports), ``masking`` (objects in a comparable form), ``reference`` (what
  the good runs agree on, and the comparison with it), ``plans``, ``upgrade`` (why pods were replaced)
- ``worker`` (a process for each run), ``run`` (a scenario in a ``testbed``) with ``observation`` (of the store and the
  operator's requests), ``processes`` (the operator and its isolation) and ``clock`` (skips the cluster's waits)
"""
